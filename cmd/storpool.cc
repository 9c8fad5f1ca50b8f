// storpool: the control API in the grammar that drivers of clouds use.
//   storpool [-B] [-j] [-M] OBJECT [NAME] [VERB] [KEY VALUE]...
// Exit codes: sp(7).
#include "tools/compat/front.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("storpool", "The control API in the grammar that drivers of clouds use.");
  compat::FrontOptions front;
  bool as_json = false;
  front.add(options);
  options.flag("-j,--json", as_json, "Print answers and errors as the API gives them.");
  options.optional_arguments("WORD", front.words, "As in: volume web1 size 10G template fast");
  options.run([&] { return compat::run_line(front, as_json); });
  return options.execute(argc, argv);
}
