// sp-iscsi: a target service. It serves exported volumes to hosts over iSCSI.
//   sp-iscsi [--instance K] [--home-after DURATION] [--node N] [--config PATH]
// Exit codes: 0 ended by a signal; 5 this instance runs already; others: sp(7).
#include "access/iscsi/server.h"
#include "tools/exports/target_service.h"

int main(int argc, char** argv) {
  sp::cli::Options options("sp-iscsi", "Serve exported volumes to hosts over iSCSI.");
  return sp::cli::run_target_service(options, sp::map::Protocol::iscsi, sp::iscsi::make_server,
                                     argc, argv);
}
