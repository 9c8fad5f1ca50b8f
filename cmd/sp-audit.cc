// sp-audit: who changed what, and who was refused.
//   sp-audit [list] [--since TIME] [--token NAME] [--volume NAME] ... | verify [--expect HASH]
// Exit codes: sp(7); 9 when a chain is not intact.
#include "tools/admin/audit_verbs.h"
#include "tools/cli/member_scope.h"

using namespace sp;

int main(int argc, char** argv) {
  auditctl::Values v;
  cli::Options options("sp-audit", "Read and verify the audit log of the cluster.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  const auto noted = [&](int code) {
    return v.directories.empty() ? cli::of_one_member(remote, code, cli::ask_on_its_node) : code;
  };
  const auto list = [&] { return noted(auditctl::list(remote, v)); };
  options
      .text("--since", "TIME", v.since,
            "List only records from this time on, like 2h or 2026-03-01T14:30 (UTC).")
      .text("--until", "TIME", v.until, "List only records before this time.")
      .text("--token", "NAME", v.query.token,
            "List only records of the token with this name or id.")
      .text("--tenant", "NAME", v.query.tenant, "List only records of the tokens of this tenant.")
      .text("--volume", "NAME", v.query.volume,
            "List only records about the volume or snapshot with this name or ~ID.")
      .text(
          "--call", "NAME", v.query.call,
          "List only records of this API call or command. Small letters select a part of its name.")
      .flag("--refused", v.query.refused, "List only what was refused or has failed.")
      .number("--limit", 0, UINT32_MAX, v.limit,
              "List only so many of the newest records; 0 means all. Default: 100 without --since.")
      .flag("--raw", v.raw, "List every line of every node, not one record for each change.")
      .list("--dir", "DIR", v.directories, "Read the files in this directory, not the cluster.")
      .check([&] { return auditctl::complete(v, options.chosen() == "verify"); })
      .verb_optional()
      .run(list);
  options.verb("list", "List records, the oldest first. This is the default.").run(list);
  options.verb("verify", "Check that no record was changed or removed.")
      .list("--expect", "HASH", v.expected, "Fail unless a record has this hash.")
      .run([&] { return noted(auditctl::verify(remote, v)); });
  return options.execute(argc, argv);
}
