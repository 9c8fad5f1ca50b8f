// storpool_confget: prints what storpool.conf(5) says for a host.
//   storpool_confget [-s HOST] [-S]
// Exit codes: sp(7).
#include <cstdio>

#include "tools/cli/exit_code.h"
#include "tools/cli/options.h"
#include "tools/compat/conf_files.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("storpool_confget", "Print what storpool.conf says for a host.");
  std::string host = compat::host_name();
  bool for_shell = false;
  options.text("-s,--section", "HOST", host, "For this host, instead of the one that it runs on.");
  options.flag("-S,--shell", for_shell, "Quote values, for eval of a shell.");
  options.run([&]() -> int {
    const auto settings = compat::load_settings(host);
    if (!settings.ok()) return cli::fail("storpool_confget", settings.error());
    std::fputs(compat::settings_text(*settings, for_shell).c_str(), stdout);
    return cli::exit_done;
  });
  return options.execute(argc, argv);
}
