#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <fstream>

#include "backup/sites/dr_hook_file.h"
#include "backup/sites/dr_plan.h"

namespace sp::sites {

namespace {

constexpr size_t hook_head_bytes = 4096;

std::string head_of_hook(const std::string& path) {
  std::string head(hook_head_bytes, '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(head.data(), static_cast<std::streamsize>(head.size()));
  head.resize(static_cast<size_t>(file.gcount()));
  return head;
}

// Of a script, as the kernel reads it; empty: none.
std::string interpreter_of(const std::string& path) {
  const std::string head = head_of_hook(path);
  const size_t begin = head.find_first_not_of(" \t", 2);
  if (!head.starts_with("#!") || begin == std::string::npos) return "";
  return head.substr(begin, head.find_first_of(" \t\n", begin) - begin);
}

}  // namespace

Status check_hook_file(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code unknown;
  const fs::file_status file = fs::status(path, unknown);
  if (!fs::status_known(file)) return {};
  if (!fs::exists(file))
    return Error(Code::not_found, fmt::format("the hook {} is not there, or cannot be run", path));
  const auto broken = [&](const std::string& why) {
    return Error(Code::invalid, fmt::format("the hook {} cannot be run: {}", path, why));
  };
  constexpr fs::perms any_exec =
      fs::perms::owner_exec | fs::perms::group_exec | fs::perms::others_exec;
  if (!fs::is_regular_file(file)) return broken("it is not a file");
  if ((file.permissions() & any_exec) == fs::perms::none)
    return broken("make it executable with 'chmod +x'");
  const std::string interpreter = interpreter_of(path);
  if (interpreter.ends_with('\r')) return broken("convert the ends of its lines from CRLF to LF");
  if (!interpreter.empty() && !fs::exists(interpreter, unknown) && !unknown)
    return broken("install " + interpreter + ", which its first line names");
  return {};
}

Status check_hook_interface(const std::string& path) {
  const std::string head = head_of_hook(path);
  if (head.empty() || head.find("sp-dr-hook: 2") != std::string::npos) return {};
  return Error(
      Code::invalid,
      fmt::format("the hook {} does not declare its interface: give it the action 'ready', "
                  "exit code 90 and the comment 'sp-dr-hook: 2', as HOOKS in sp-dr(8) says",
                  path));
}

size_t at_once_of_hook(const std::string& path) {
  constexpr std::string_view words = "sp-dr-at-once: ";
  const std::string head = head_of_hook(path);
  size_t count = 1;
  if (const size_t at = head.find(words); at != std::string::npos)
    std::from_chars(head.data() + at + words.size(), head.data() + head.size(), count);
  return std::clamp<size_t>(count, 1, hook_calls_max);
}

}  // namespace sp::sites
