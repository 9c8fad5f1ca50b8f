#include "tools/cli/disks.h"

#include <fmt/format.h>

#include <cstdio>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

int change_disks(Remote& remote, const std::string& call, const std::vector<std::string>& disks,
                 const std::string& done) {
  std::vector<std::string> chosen = disks;
  if (chosen.empty()) {
    const auto all = remote.get("DisksList", {"id", "generationLeft"});
    if (!all.ok()) return remote.failed(all.error());
    for (const auto& [id, disk] : all->members())
      if (disk["generationLeft"].integer_or_zero() == -1) chosen.push_back(id);
    if (chosen.empty()) return remote.failed(Error(Code::not_found, "no disk is up"));
  }
  std::string answers;
  for (const std::string& disk : chosen) {
    const auto answer = remote.send(plain_post(call, disk));
    if (!answer.ok()) return remote.failed(Error(answer.error()).with("disk " + disk));
    answers += (answers.empty() ? "" : ",") + api::to_json(*answer);
    if (remote.output.format != Format::json)
      fmt::print("{}disk {}: {}\n", remote.dry_run ? "would do: " : "", disk, done);
  }
  if (remote.output.format == Format::json) fmt::print("[{}]\n", answers);
  return exit_done;
}

Status check_disk_numbers(const std::vector<std::string>& disks) {
  for (const std::string& disk : disks) {
    const auto number = parse_number(disk, limits::disks_max - 1);
    if (!number.ok()) return Error(number.error()).with("DISK");
  }
  return {};
}

}  // namespace sp::cli
