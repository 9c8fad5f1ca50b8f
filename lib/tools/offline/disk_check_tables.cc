#include "tools/offline/disk_check_tables.h"

#include <fmt/format.h>

#include "cluster/stripe/names.h"

namespace sp {

namespace {
constexpr const char* severities[] = {"note", "warning", "damage"};

// The store knows nothing of stripes, and takes every block for one of several copies.
store::Finding with_stripes(store::Finding finding) {
  using stripe::Kind;
  const Kind kind = finding.object ? stripe::kind_of(*finding.object) : Kind::content;
  if (kind == Kind::content || kind == Kind::unknown) return finding;
  const char* const what = kind == Kind::holes    ? "holes"
                           : kind == Kind::notes  ? "notes"
                           : kind == Kind::data   ? "coded data"
                           : kind == Kind::parity ? "parity"
                                                  : "head of a stripe";
  finding.place +=
      fmt::format(" ({} of layer {})", what, map::layer_of_holes(finding.object->volume));
  if (kind != Kind::holes && kind != Kind::notes)
    finding.advice =
        "the cluster computes it from the other columns when it is read or scrubbed: start the "
        "server, and scrub the disk with sp-scrub";
  return finding;
}
}  // namespace

void print_report(const std::string& device, const store::Report& report, bool summary_only,
                  const cli::OutputOptions& output) {
  cli::Table findings({{"severity", "SEVERITY"},
                       {"place", "PLACE"},
                       {"explanation", "EXPLANATION"},
                       {"advice", "WHAT TO DO"}});
  for (const store::Finding& found : report.findings) {
    const store::Finding finding = with_stripes(found);
    findings.add({std::string(severities[static_cast<int>(finding.severity)]), finding.place,
                  finding.explanation, finding.advice});
  }
  const bool people = output.format == cli::Format::table;
  if (!summary_only && (!people || findings.rows() > 0)) findings.print(output);
  if (!summary_only && !people) return;
  cli::Table summary({{"device", "DEVICE"},
                      {"disk", "DISK"},
                      {"objects", "OBJECTS"},
                      {"blocks_verified", "BLOCKS VERIFIED"},
                      {"blocks_damaged", "DAMAGED"},
                      {"blocks_undecided", "UNDECIDED"},
                      {"findings", "FINDINGS"},
                      {"state", "STATE"}});
  const bool damaged = report.worst() == store::Severity::damage;
  summary.add({device, uint64_t{report.superblock.disk}, report.objects, report.blocks_verified,
               report.blocks_damaged, report.blocks_undecided,
               report.findings.size() + report.findings_omitted,
               std::string(damaged ? "damaged" : "clean")});
  summary.print(output);
}

void print_digests(const store::Report& report, const cli::OutputOptions& output) {
  cli::Table table({{"set", "SET"},
                    {"disk", "DISK"},
                    {"recovering", "RECOVERING"},
                    {"blocks", "BLOCKS"},
                    {"digest", "DIGEST"}});
  for (const store::SetDigest& digest : report.digests) {
    if (map::is_column(digest.set)) continue;  // it has no copies to be compared with
    table.add({fmt::format("{}.{}", digest.set.group, digest.set.index),
               uint64_t{report.superblock.disk}, digest.recovering, digest.blocks,
               fmt::format("{:016x}", digest.hash)});
  }
  table.print(output);
}

}  // namespace sp
