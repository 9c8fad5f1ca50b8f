// sp-host: hosts that use volumes, and are no nodes.
//   sp-host list | add NAME | join FILE | invite HOST | rotate-key HOST | remove HOST HOST
//   | room HOST ROOM | kubernetes TENANT
// Exit codes: sp(7).
#include "tools/admin/host_verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("sp-host", "List, add and remove hosts that use volumes and are no nodes.");
  cli::Remote remote(options);
  cli::HostValues values;
  cli::add_host_verbs(options, remote, values);
  return options.execute(argc, argv);
}
