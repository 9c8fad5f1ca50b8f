#include "tools/backup/file_cache.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>

#include "platform/base/units.h"
#include "platform/os/os_linux.h"

namespace sp::backup {

namespace {

class FileCache final : public stores::PartCache {
 public:
  FileCache(os::Fd fd, uint64_t size_bytes) : fd_(std::move(fd)), size_bytes_(size_bytes) {}

  void put(uint64_t key, std::string_view content) override {
    if (content.size() > size_bytes_) return;
    if (written_ % size_bytes_ + content.size() > size_bytes_)
      written_ += size_bytes_ - written_ % size_bytes_;
    const Place place{std::exchange(written_, written_ + content.size()), content.size()};
    for (; !order_.empty() && order_.front().second + size_bytes_ < written_; order_.pop_front()) {
      const auto oldest = places_.find(order_.front().first);
      if (oldest != places_.end() && oldest->second.at == order_.front().second)
        places_.erase(oldest);
    }
    if (pwrite(fd_.number(), content.data(), content.size(), offset_of(place)) < 0) return;
    places_[key] = place;
    order_.emplace_back(key, place.at);
  }

  std::optional<std::string> get(uint64_t key) override {
    const auto place = places_.find(key);
    if (place == places_.end()) return std::nullopt;
    std::string content(place->second.size, '\0');
    if (pread(fd_.number(), content.data(), content.size(), offset_of(place->second)) < 0)
      return std::nullopt;
    return content;
  }

 private:
  struct Place {
    uint64_t at = 0;  // as `written_` counts
    size_t size = 0;
  };
  off_t offset_of(const Place& place) const { return static_cast<off_t>(place.at % size_bytes_); }

  os::Fd fd_;
  uint64_t size_bytes_;
  uint64_t written_ = 0;  // in all rounds
  std::map<uint64_t, Place> places_;
  std::deque<std::pair<uint64_t, uint64_t>> order_;  // keys and places, the oldest first
};

}  // namespace

Result<std::unique_ptr<stores::PartCache>> open_file_cache(const std::string& directory,
                                                           uint64_t size_bytes) {
  const auto failed = [&](int why) {
    const Error error = os::system_error(
        fmt::format("create a cache of {} in {}", format_size(size_bytes), directory), why);
    return Error(
        error.code(),
        error.message() + "; give another --cache-dir" +
            (size_bytes > 2 * stores::cache_bytes_min ? ", or a smaller --cache-size" : ""));
  };
  std::string path = directory + "/sp-backup." + std::string(6, 'X');
  os::Fd fd(mkostemp(path.data(), O_CLOEXEC));
  if (!fd) return failed(errno);
  unlink(path.c_str());
  if (fallocate(fd.number(), 0, 0, static_cast<off_t>(size_bytes)) != 0 && errno != EOPNOTSUPP)
    return failed(errno);
  return {std::make_unique<FileCache>(std::move(fd), size_bytes)};
}

}  // namespace sp::backup
