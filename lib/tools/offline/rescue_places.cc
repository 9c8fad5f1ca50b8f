#include "tools/offline/rescue_places.h"

#include <sys/stat.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "platform/io/linux/real_host.h"
#include "storage/nvme/offline_linux.h"
#include "tools/cli/whole_file.h"
#include "tools/volume/cluster_disk_linux.h"

namespace sp {

Result<std::vector<rescue::Seen>> look_at_places(const std::string& program,
                                                 const std::vector<std::string>& paths,
                                                 const disk::Keyring& keys) {
  SP_TRY(const auto real, io::RealHost::create({.name = program, .log_least = LogLevel::error}));
  std::vector<std::string> devices = paths;
  SP_CHECK(nvme::use_offline_paths(devices));
  std::optional<std::vector<rescue::Seen>> seen;
  rescue::look_at(
      real->host(), rescue::places_of(devices),
      [&seen](std::vector<rescue::Seen> found) { seen = std::move(found); }, keys);
  real->run_until([&seen] { return seen.has_value(); }, std::chrono::hours(24 * 365));
  // Under the names that were given: those go into sp.toml.
  for (rescue::Seen& one : *seen)
    if (const auto at = std::find(devices.begin(), devices.end(), one.path); at != devices.end())
      one.path = paths[static_cast<size_t>(at - devices.begin())];
  return std::move(*seen);
}

Result<rescue::Evidence> evidence_of(const std::string& program,
                                     const std::vector<std::string>& paths,
                                     const disk::Keyring& keys) {
  SP_TRY(auto seen, look_at_places(program, paths, keys));
  return rescue::together(std::move(seen));
}

int64_t now_ms() {
  using namespace std::chrono;
  return duration_cast<milliseconds>(system_clock::now().time_since_epoch()).count();
}

Status write_state_file(const std::string& path, bool overwrite, const rescue::StateFile& file) {
  SP_CHECK(replicate::check_no_cluster_disk(path));
  if (std::error_code ignored;
      std::filesystem::is_block_file(path == "-" ? "/proc/self/fd/1" : path, ignored))
    return Error(Code::refused, (path == "-" ? "standard output" : path) +
                                    " is a block device: name a file for the output, and give "
                                    "each disk to read with its own --from");
  SP_TRY(const auto target, replicate::WholeFile::of(path, overwrite));
  if (target.path() == "-") replicate::keep_output_private();
  const std::vector<std::byte> bytes = rescue::encode(file);
  std::ofstream named;
  const mode_t mask = umask(S_IRWXG | S_IRWXO);  // the secrets of hosts are in it
  if (target.path() != "-") named.open(target.path(), std::ios::binary);
  umask(mask);
  // A default ACL of the folder overrides the mask.
  if (std::error_code ignored;
      named.is_open() && std::filesystem::is_regular_file(target.path(), ignored))
    std::filesystem::permissions(target.path(), std::filesystem::perms::others_all,
                                 std::filesystem::perm_options::remove, ignored);
  std::ostream& out = target.path() == "-" ? std::cout : named;
  out.write(as_text(bytes).data(), static_cast<std::streamsize>(bytes.size())).flush();
  if (named.is_open()) named.close();
  const bool written = out.good();
  SP_CHECK(target.end(written));
  return written ? Status() : Error(Code::io, path + ": not all of it could be written");
}

}  // namespace sp
