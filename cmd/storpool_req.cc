// storpool_req: any call of the control API; prints the data of its answer.
//   storpool_req [-P] [--json JSON] CALL [ARGUMENT]...
// Exit codes: sp(7).
#include "tools/compat/front.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("storpool_req", "Make any call of the control API.");
  compat::FrontOptions front;
  bool post = false;
  std::string json;
  front.add(options);
  options.flag("-P,--post", post, "A POST, instead of a GET.");
  options.text("--json", "JSON", json, "The request.");
  options.optional_arguments("CALL", front.words, "A call of sp-api(7), and its arguments.");
  options.run([&] { return compat::run_request(front, json, post); });
  return options.execute(argc, argv);
}
