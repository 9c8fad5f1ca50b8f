// storpool_vcctl: `sp-vcctl status` under the name that tools for disaster recovery call.
//   storpool_vcctl status [-M] [--json]
// Exit codes: those of sp-vcctl(8).
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "tools/cli/exit_code.h"
#include "tools/cli/options.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("storpool_vcctl", "The recovery points of volumes and machines.");
  bool as_json = false, multi_cluster = false;
  options.flag("--json", as_json, "For programs.");
  options.flag("-M,--multi-cluster", multi_cluster, "Changes nothing: a site is one cluster.");
  options.verb("status", "What sp-vcctl status prints.").run([&] {
    std::error_code unknown;  // then it is looked for in PATH
    const std::string program =
        std::filesystem::read_symlink("/proc/self/exe", unknown).replace_filename("sp-vcctl");
    execlp(program.c_str(), "sp-vcctl", "status", as_json ? "--json" : nullptr, nullptr);
    return cli::fail("storpool_vcctl",
                     Error(Code::failed, "cannot run " + program + ": " + std::strerror(errno)));
  });
  return options.execute(argc, argv);
}
