#include "tools/setup/facts.h"

#include <fmt/format.h>

#include <iterator>
#include <sstream>

#include "platform/base/units.h"
#include "tools/cli/text_file.h"

namespace sp::setup {

namespace {

constexpr uint64_t drive_parts_max = 99, drive_bytes_max = uint64_t{1} << 56;

Status add_drive(const std::vector<std::string>& words, Computer& computer) {
  SP_TRY(const uint64_t parts, parse_number(words[3], drive_parts_max));
  if (parts == 0) return Error(Code::invalid, "a drive has at least one part");
  const std::string& medium = words[4];
  if (medium != "hdd" && medium != "ssd" && medium != "nvme")
    return Error(Code::invalid, "the medium must be hdd, ssd or nvme");
  if (computer.is_witness) return Error(Code::invalid, "a witness has no drives");
  computer.drives.push_back({words[1], words[2], static_cast<uint32_t>(parts),
                             medium == "hdd"   ? Medium::hdd
                             : medium == "ssd" ? Medium::ssd
                                               : Medium::nvme,
                             words.size() == 6 ? words[5] : ""});
  return {};
}

Status add_fact_of(Computer& computer, const std::vector<std::string>& words) {
  if (words[0] == "drive" && (words.size() == 5 || words.size() == 6))
    return add_drive(words, computer);
  if (words[0] == "capacity" && words.size() == 2 && !computer.drives.empty()) {
    SP_TRY(computer.drives.back().capacity_bytes, parse_number(words[1], drive_bytes_max));
  } else if (words[0] == "journal" && words.size() >= 2) {
    computer.journal_drive = words[1];
    for (size_t index = 2; index < words.size(); ++index) {
      std::optional<DiskId>& holder = computer.journal_holders.emplace_back();
      if (words[index] == "-") continue;
      SP_TRY(const uint64_t disk, parse_number(words[index], UINT16_MAX));
      holder = static_cast<DiskId>(disk);
    }
  } else if (words[0] == "found" && words.size() == 3) {
    SP_TRY(const uint64_t disk, parse_number(words[1], UINT16_MAX));
    computer.found.emplace(static_cast<DiskId>(disk), words[2]);
  } else if (words[0] == "room" && words.size() == 2 && !computer.is_witness) {
    computer.room = words[1];
  } else if (words[0] == "witness" && words.size() == 1 && computer.drives.empty() &&
             computer.room.empty()) {
    computer.is_witness = true;
  } else {
    return Error(Code::invalid, "it is neither a node nor a fact of one. See sp-setup-plan(8)");
  }
  return {};
}

Status add_fact(const std::vector<std::string>& words, std::vector<Computer>& computers) {
  if (words[0] == "node" && (words.size() == 4 || words.size() == 5)) {
    SP_TRY(const uint64_t cores, parse_number(words[3], UINT32_MAX));
    if (words[2][0] == '+') return Error(Code::invalid, "it has no address");
    computers.push_back({words[1],
                         split_at('+', words[2]),
                         static_cast<uint32_t>(cores),
                         words.size() == 5 ? words[4] : "",
                         {}});
    return {};
  }
  if (computers.empty())
    return Error(Code::invalid, "the first line must be a node. See sp-setup-plan(8)");
  return add_fact_of(computers.back(), words);
}

}  // namespace

std::vector<std::string> Drive::disk_paths() const {
  if (part_count == 1) return {path};
  const bool ends_in_digit = path.back() >= '0' && path.back() <= '9';
  const char* const joint = path.starts_with("nvme:")        ? "/"
                            : path.starts_with("/dev/disk/") ? "-part"
                            : ends_in_digit                  ? "p"
                                                             : "";
  std::vector<std::string> paths;
  for (uint32_t part = 1; part <= part_count; ++part)
    paths.push_back(fmt::format("{}{}{}", path, joint, part));
  return paths;
}

Result<std::vector<Computer>> parse_facts(const std::string& text) {
  std::vector<Computer> computers;
  for (const cli::Line& line : cli::filled_lines(text)) {
    if (cli::is_comment(line.text)) continue;
    std::istringstream in(cli::without_trailing_comment(line.text));
    const std::vector<std::string> words(std::istream_iterator<std::string>(in), {});
    if (Status added = add_fact(words, computers); !added.ok())
      return std::move(added).error().with(fmt::format("the line '{}'", line.text));
  }
  if (computers.empty()) return Error(Code::invalid, "the facts name no node");
  return computers;
}

std::vector<std::string> split_at(char separator, const std::string& text) {
  std::vector<std::string> parts;
  std::istringstream in(text);
  for (std::string part; std::getline(in, part, separator);) parts.push_back(part);
  return parts;
}

}  // namespace sp::setup
