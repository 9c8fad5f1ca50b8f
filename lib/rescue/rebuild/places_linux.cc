// Files and folders as the commands name them.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>

#include "platform/io/linux/file_lock.h"
#include "rescue/rebuild/apply.h"
#include "rescue/rebuild/items.h"

namespace sp::rescue {

namespace fs = std::filesystem;

std::vector<Place> places_of(const std::vector<std::string>& paths) {
  std::vector<Place> places;
  std::error_code ignored;
  for (const std::string& path : paths) {
    if (!fs::is_directory(path, ignored)) {
      places.push_back({path});
      continue;
    }
    const fs::path log = fs::path(path) / "beacon.log";
    if (fs::exists(log, ignored)) {
      places.push_back({log.string()});
      continue;
    }
    std::vector<std::string> files;
    for (const auto& entry : fs::directory_iterator(path, ignored))
      if (entry.is_regular_file(ignored) || entry.is_block_file(ignored))
        files.push_back(entry.path().string());
    std::sort(files.begin(), files.end());
    for (std::string& file : files) places.push_back({std::move(file), false});
  }
  // A link and its device are one disk, not a disk and its copy.
  std::set<fs::path> seen;
  std::erase_if(places, [&](const Place& place) {
    const fs::path real = fs::canonical(place.path, ignored);
    return !real.empty() && !seen.insert(real).second;
  });
  return places;
}

void name_open_disks(std::vector<Seen>& seen) {
  for (Seen& one : seen) {
    if (one.superblock || one.found.ok() || one.found.error().code() != Code::refused) continue;
    std::array<char, disk::superblock_bytes> page{};
    std::ifstream(one.path, std::ios::binary).read(page.data(), page.size());
    if (auto superblock = disk::decode_superblock(std::as_bytes(std::span(page))); superblock.ok())
      one.superblock = std::move(superblock).value();
  }
}

Result<StateFile> read_plan(const std::string& path) {
  std::ifstream in(path, std::ios::binary);
  if (!in) return io::system_error(path, "open", errno);
  const std::string text{std::istreambuf_iterator<char>(in), {}};
  auto plan = decode_state_file(as_bytes(text));
  if (!plan.ok()) return std::move(plan).error().with(path);
  if (plan->voter != 0 && plan->evidence.state) return plan;
  return Error(Code::invalid, path + " is a saved state; 'sp-state rebuild' makes a plan of it");
}

void remove_unfinished(const std::string& state_dir) {
  std::error_code ignored;
  for (const char* name : {"beacon.log.new", "beacon.snapshot.new"})
    fs::remove(fs::path(state_dir) / name, ignored);
}

// First the old log goes, last the new one comes: whenever this is interrupted, there is none, and
// a beacon that starts waits for others.
Result<std::vector<Remark>> put_in_place(const std::string& state_dir, int64_t now_ms) {
  std::string ending = ".before-" + date_text(now_ms);
  std::erase(ending, ':');
  const fs::path folder(state_dir);
  std::vector<Remark> kept;
  std::error_code error;
  for (const char* name :
       {"beacon.log", "beacon.snapshot", "state.db", "state.db-wal", "state.db-shm"}) {
    if (!fs::exists(folder / name, error)) continue;
    fs::rename(folder / name, folder / (name + ending), error);
    if (error) return Error(Code::io, (folder / name).string() + ": " + error.message());
    kept.push_back({"kept", (folder / (name + ending)).string()});
  }
  for (const char* name : {"beacon.snapshot", "beacon.log"}) {
    fs::rename(folder / (std::string(name) + ".new"), folder / name, error);
    if (error) return Error(Code::io, (folder / name).string() + ": " + error.message());
  }
  const io::OwnedFd opened(open(state_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (opened.get() < 0 || fsync(opened.get()) != 0)
    return io::system_error(state_dir, "fsync", errno);
  return kept;
}

}  // namespace sp::rescue
