// A sparse raw image that a stored snapshot is replayed into. It has another name until it is
// complete and durable. Thread rule: one thread; its calls block.
#pragma once
#include "backup/stores/replay.h"
#include "platform/os/os_linux.h"

namespace sp::backup {

class ImageFile final : public stores::ReplayTarget {
 public:
  ImageFile(std::string path, uint64_t size_bytes);
  ImageFile(const ImageFile&) = delete;
  ~ImageFile() override;  // removes an image that was not published

  Status create();  // Code::exists: no file is ever replaced
  Task<Status> write(const stores::Record& record) override;
  Status publish();
  const std::string& path() const { return path_; }

 private:
  Status write_bytes(uint64_t offset, Bytes bytes);
  Status check_absent() const;

  std::string path_, partial_path_;
  uint64_t size_bytes_;
  os::Fd fd_;
};

}  // namespace sp::backup
