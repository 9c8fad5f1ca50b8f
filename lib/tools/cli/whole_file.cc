#include "tools/cli/whole_file.h"

#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>

#include "platform/base/units.h"

namespace sp::replicate {

namespace {

namespace fs = std::filesystem;
constexpr const char* ending = ".part.";  // and the process, so that two of them do not meet

// Of commands that were killed: nothing writes to them, here or on another host of a shared folder.
void remove_remains(const fs::path& file) {
  std::error_code ignored;
  const std::string begin = file.filename().string() + ending;
  const fs::path folder = file.has_parent_path() ? file.parent_path() : fs::path(".");
  for (const auto& entry : fs::directory_iterator(folder, ignored)) {
    const std::string name = entry.path().filename().string();
    if (!name.starts_with(begin)) continue;
    const auto process = parse_number(name.substr(begin.size()), INT32_MAX);
    if (!process.ok() || kill(static_cast<pid_t>(*process), 0) == 0 || errno != ESRCH) continue;
    const auto written = entry.last_write_time(ignored);
    if (!ignored && fs::file_time_type::clock::now() - written > std::chrono::hours(1))
      fs::remove(entry.path(), ignored);
  }
}

}  // namespace

Result<WholeFile> WholeFile::of(const std::string& file, bool replace) {
  std::error_code ignored;
  const fs::file_type type = fs::status(file, ignored).type();
  WholeFile target;
  target.file_ = file;
  if (file.empty() || file == "-") return target;
  if (type != fs::file_type::not_found && !replace)
    return Error(Code::exists, fmt::format("{} exists: give --overwrite, or another name", file));
  if (type != fs::file_type::not_found && type != fs::file_type::regular) return target;
  if (type == fs::file_type::regular) target.file_ = fs::canonical(file, ignored).string();
  target.part_ = fmt::format("{}{}{}", target.file_, ending, getpid());
  remove_remains(target.file_);
  return target;
}

Status WholeFile::end(bool whole) const {
  std::error_code error;
  if (part_.empty()) return {};
  if (whole)
    fs::rename(part_, file_, error);
  else
    fs::remove(part_, error);
  if (!error) return {};
  return Error(Code::io, fmt::format("{}: {}", part_, error.message()));
}

}  // namespace sp::replicate
