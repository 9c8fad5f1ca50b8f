// sp-nvmf: a target service. It serves exported volumes to hosts over NVMe/TCP.
//   sp-nvmf [--instance K] [--home-after DURATION] [--node N] [--config PATH]
// Exit codes: 0 ended by a signal; 5 this instance runs already; others: sp(7).
#include "access/nvmf/server.h"
#include "tools/exports/target_service.h"

int main(int argc, char** argv) {
  sp::cli::Options options("sp-nvmf", "Serve exported volumes to hosts over NVMe/TCP.");
  return sp::cli::run_target_service(options, sp::map::Protocol::nvmf, sp::nvmf::make_server, argc,
                                     argv);
}
