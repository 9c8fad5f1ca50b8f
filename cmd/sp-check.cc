// sp-check: the cluster's health as a plugin for Icinga, and for cron.
//   sp-check [cluster | node N | disk N | care | sites | monitor] [--quiet]
//            [--mail ADDRESS --state PATH]
// Exit codes, unlike those of sp(7): 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN or wrong usage.
#include <cstdio>

#include "tools/check/run.h"
#include "tools/check/verdict.h"

using namespace sp;

int main(int argc, char** argv) {
  check::Values v;
  cli::Options options("sp-check", "Check the health of the cluster, for Icinga or cron.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  options.verb_optional()
      .flag("-q,--quiet", v.quiet, "Print nothing if the result is OK.")
      .text("--mail", "ADDRESS", v.mail,
            "Mail the result to this address when it changes. Needs --state.")
      .text("--state", "PATH", v.state,
            "File in which --mail records the last result that it sent.")
      .number("--attempts", 1, 1000, v.attempts,
              "Send mail only after N runs in a row have seen a change (default 1).")
      .text("--sendmail", "PATH", v.sendmail,
            "Program that sends the mail (default /usr/sbin/sendmail).")
      .check([&] { return check::check_mail(v); });
  options.verb("cluster", "Check everything that sp-status checks. This is the default.");
  options.verb("node", "Check one node, its services and its disks.")
      .argument("N", v.number, "Number of the node.")
      .check([&] { return check::check_number(v); });
  options.verb("disk", "Check one disk.").argument("N", v.number, "Number of the disk.").check([&] {
    return check::check_number(v);
  });
  options.verb("care",
               "Check that recovery points are created and deleted as the policies require.");
  options.verb("sites", "Check the replication lag of other sites, and the fail-over plans.");
  options.verb("monitor", "Check that the cluster, vmalert and Alertmanager respond.")
      .text("--vmalert", "ADDRESS", v.vmalert, "Also check vmalert, at this IP:PORT.")
      .text("--alertmanager", "ADDRESS", v.alertmanager,
            "Also check Alertmanager, at this IP:PORT.")
      .check([&] { return check::check_addresses(v); });
  if (const auto code = options.parse(argc, argv)) {
    if (*code == 0) return 0;
    std::puts("UNKNOWN - sp-check cannot run as it was called");
    return check::exit_unknown;
  }
  v.verb = options.chosen().empty() ? "cluster" : options.chosen();
  return check::run(remote, v);
}
