#include "tools/volume/damage_report.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "platform/base/units.h"
#include "tools/cli/exit_code.h"

namespace sp::replicate {

namespace {

// Also of pipes, and of files that are yet to be made. Everything may go to /dev/null.
bool is_same_place(const std::string& one, const std::string& other) {
  struct stat first {};
  struct stat second {};
  if (stat(one.c_str(), &first) == 0)
    return stat(other.c_str(), &second) == 0 && !S_ISCHR(first.st_mode) &&
           first.st_dev == second.st_dev && first.st_ino == second.st_ino;
  const auto whole = [](const std::string& path) {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
  };
  return whole(one) == whole(other);
}

}  // namespace

int print_damage(const std::string& program, const std::string& name, const DamageMap& damage) {
  using Kind = DamageMap::Kind;
  const uint64_t lost = damage.bytes(Kind::lost), unknown = damage.bytes(Kind::unknown);
  if (unknown > 0)
    fmt::print(stderr,
               "{}: {}: {} are written as zeros: no disk has anything there, and nothing tells "
               "whether there was\n",
               program, name, format_size(unknown));
  if (lost == 0) return cli::exit_done;
  fmt::print(stderr, "{}: {}: {} are intact, {} are lost and written as zeros\n", program, name,
             format_size(damage.bytes(Kind::there)), format_size(lost));
  return cli::fail(program, Error(Code::damaged, damage.lost_text()));
}

Status check_map_path(const std::string& path, const std::string& image) {
  namespace fs = std::filesystem;
  if (path.empty()) return {};
  const auto refuse = [&path](const char* what) {
    return Error(Code::refused, fmt::format("--map: {} is {}; name a new file", path, what));
  };
  std::error_code ignored;
  if (fs::is_block_file(path, ignored)) return refuse("a block device");
  if (is_same_place(path, image == "-" ? "/proc/self/fd/1" : image))
    return refuse("where the image goes");
  if (!fs::is_regular_file(path, ignored)) return {};
  std::string begin(4096, ' ');
  std::ifstream(path).read(begin.data(), std::ssize(begin));
  return begin.find('\0') == std::string::npos ? Status() : refuse("no text file");
}

Status write_damage_map(const std::string& path, const DamageMap& damage,
                        const std::string& program) {
  std::ofstream file(path, std::ios::trunc);
  file << damage.file(program);
  file.close();
  if (file) return {};
  return Error(Code::io, fmt::format("{}: {}", path, std::strerror(errno)));
}

}  // namespace sp::replicate
