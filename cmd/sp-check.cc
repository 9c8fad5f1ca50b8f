// sp-check: the cluster's health as a plugin for Icinga, and for cron.
//   sp-check [cluster | node N | disk N | care | sites | monitor] [--quiet]
//            [--mail ADDRESS --state PATH]
// Exit codes, unlike those of sp(7): 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN or wrong usage.
#include <cstdio>

#include "check/run.h"
#include "check/verdict.h"

using namespace sp;

int main(int argc, char** argv) {
  check::Values v;
  cli::Options options("sp-check", "The cluster's health as a plugin for Icinga, and for cron.");
  cli::Remote remote(options);
  options.verb_optional()
      .flag("-q,--quiet", v.quiet, "Print nothing when all is well.")
      .text("--mail", "ADDRESS", v.mail, "Mail the result there when it changes.")
      .text("--state", "PATH", v.state, "For --mail: the file that keeps what was mailed.")
      .number("--attempts", 1, 1000, v.attempts,
              "Mail a change when so many runs in a row have seen one (default 1).")
      .text("--sendmail", "PATH", v.sendmail, "The mail program (default /usr/sbin/sendmail).")
      .check([&] { return check::check_mail(v); });
  options.verb("cluster", "All that sp-status finds; the default.");
  options.verb("node", "One node, its services and its disks.")
      .argument("N", v.number, "Number of the node.")
      .check([&] { return check::check_number(v); });
  options.verb("disk", "One disk.").argument("N", v.number, "Number of the disk.").check([&] {
    return check::check_number(v);
  });
  options.verb("care", "Recovery points: late, misconfigured, braked.");
  options.verb("sites", "Other sites: their lag, and plans.");
  options.verb("monitor", "Whether the cluster, vmalert and Alertmanager can be asked.")
      .text("--vmalert", "ADDRESS", v.vmalert, "Ask vmalert at this IP:PORT.")
      .text("--alertmanager", "ADDRESS", v.alertmanager, "Ask Alertmanager at this IP:PORT.")
      .check([&] { return check::check_addresses(v); });
  if (const auto code = options.parse(argc, argv)) {
    if (*code == 0) return 0;
    std::puts("UNKNOWN - sp-check cannot run as it was called");
    return check::exit_unknown;
  }
  v.verb = options.chosen().empty() ? "cluster" : options.chosen();
  return check::run(remote, v);
}
