// The part "drives" of a proof. The servers time the durable writes of their disks while sp-bench
// writes, so the figures include encryption, journals and the direct driver.
#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/output.h"
#include "tools/setup/proof_volumes.h"

namespace sp::setup {

namespace {

constexpr double drive_factor_max = 3;
constexpr double drive_slack_us = 200;
constexpr double protected_flash_us_max = 1000;
constexpr int drive_seconds = 5;

struct DriveFigures {
  double write_us = 0, mib_per_second = 0;  // 0: not measured
};

std::string drive_file(const char* size, size_t volume, int attempt) {
  return fmt::format("{}.{}.{}", size, volume, attempt);
}

std::string drive_kind(const ProofFacts::Disk& disk) {
  if (disk.is_flash) return "flash";
  return disk.has_journal ? "hard disk with journal" : "hard disk";
}

std::map<DiskId, DriveFigures> best_drive_figures(const ProofFacts& facts) {
  std::map<DiskId, DriveFigures> best;
  for (const auto& [name, text] : facts.results) {
    const bool is_small = name.starts_with("small.");
    if (!is_small && !name.starts_with("large.")) continue;
    const api::Value result = result_json(facts, name);
    for (const api::Value& row : result["disks"].elements()) {
      DriveFigures& figures = best[static_cast<DiskId>(row["disk"].integer_or_zero())];
      const double us = number_in(row["durable_us"]);
      if (is_small && us > 0 && (figures.write_us == 0 || us < figures.write_us))
        figures.write_us = us;
      if (!is_small)
        figures.mib_per_second =
            std::max(figures.mib_per_second, number_in(row["durable_mib_per_second"]));
    }
  }
  return best;
}

// Disks of one kind in the same placement groups take the same writes, which wait for the slowest.
std::string drive_fault(const ProofFacts& facts, const ProofFacts::Disk& disk,
                        std::map<DiskId, DriveFigures>& best) {
  const DriveFigures own = best[disk.id];
  std::vector<double> times{own.write_us}, rates{own.mib_per_second};
  for (const ProofFacts::Disk& other : facts.disks) {
    if (other.id == disk.id || drive_kind(other) != drive_kind(disk) || other.groups != disk.groups)
      continue;
    times.push_back(best[other.id].write_us);
    rates.push_back(best[other.id].mib_per_second);
  }
  const double usual_us = reference_of(times, 0, true), usual_rate = reference_of(rates, 0, false);
  if (usual_us > 0 &&
      own.write_us > std::max(usual_us * drive_factor_max, usual_us + drive_slack_us))
    return fmt::format(
        "is slow: a small durable write takes {:.0f} us, and {:.0f} us on similar disks",
        own.write_us, usual_us);
  if (own.mib_per_second > 0 && own.mib_per_second * drive_factor_max < usual_rate)
    return fmt::format("is slow: it writes {:.0f} MiB/s, and similar disks {:.0f} MiB/s",
                       own.mib_per_second, usual_rate);
  if (!disk.is_up) return "is not in service: see sp-status";
  if (own.write_us == 0 || own.mib_per_second == 0) return "could not be measured";
  return "";
}

}  // namespace

std::string drive_steps(const ProofFacts& facts) {
  const std::vector<ProofFacts::Template> templates = proof_templates(facts);
  std::map<DiskId, DriveFigures> best = best_drive_figures(facts);
  for (int attempt = 1; attempt <= proof_tries_max; ++attempt) {
    for (size_t i = 0; i < templates.size(); ++i) {
      size_t count = 0;
      bool is_wanted = attempt == 1;
      for (const ProofFacts::Disk& disk : facts.disks) {
        if (!is_in_template(disk, templates[i])) continue;
        ++count;
        is_wanted = is_wanted || !drive_fault(facts, disk, best).empty();
      }
      if (!is_wanted || facts.result(drive_file("large", i, attempt)) != nullptr) continue;
      // About one write is open at each disk, so none waits in a queue.
      const size_t depth = std::clamp<size_t>(count / 3, 1, 128);
      return fmt::format("{0} {2} 4K {3} {4}\n{1} {2} 1M {3} {4}\n",
                         drive_file("small", i, attempt), drive_file("large", i, attempt),
                         volume_of_drives(i), depth, drive_seconds);
    }
  }
  return "";
}

ProofPart judge_drives(const ProofFacts& facts) {
  ProofPart part{"drives"};
  std::map<DiskId, DriveFigures> best = best_drive_figures(facts);
  cli::Table table({{"disk", "DISK"},
                    {"node", "NODE"},
                    {"kind", "KIND"},
                    {"write_us", "4 KiB WRITE us"},
                    {"mib_per_second", "MIB/S"}});
  std::vector<DiskId> slow_flash;
  for (const ProofFacts::Disk& disk : facts.disks) {
    const std::string name = fmt::format("disk {} of node {}", disk.id, disk.node);
    if (std::ranges::none_of(facts.templates,
                             [&](const auto& row) { return is_in_template(disk, row); })) {
      part.notes.push_back(name + " was not measured, because no template uses it");
      continue;
    }
    if (const std::string fault = drive_fault(facts, disk, best); !fault.empty())
      part.faults.push_back(fmt::format("{} {}", name, fault));
    const DriveFigures& figures = best[disk.id];
    if (disk.is_flash && figures.write_us > protected_flash_us_max) slow_flash.push_back(disk.id);
    table.add({uint64_t{disk.id}, uint64_t{disk.node}, drive_kind(disk), figures.write_us,
               figures.mib_per_second});
  }
  if (!slow_flash.empty())
    part.notes.push_back(
        fmt::format("flash that needs over 1 ms often lacks power-loss protection: "
                    "disks {}",
                    fmt::join(slow_flash, ", ")));
  part.table = table.format({});
  return part;
}

}  // namespace sp::setup
