// A sparse raw image that a stored snapshot is replayed into. It has another name until it is
// complete and durable. A hidden file beside it says how far it has come, so that a repeated
// command continues. Thread rule: one thread; its calls block. The chain outlives it.
#pragma once
#include "backup/stores/replay.h"
#include "backup/stream/stream_format.h"
#include "platform/os/os_linux.h"

namespace sp::backup {

class ImageFile final : public stores::ReplayTarget {
 public:
  // `stem`: its path without ".raw". `point_id`: a snapshot can be stored in several chains.
  ImageFile(std::string stem, const stores::Chain& chain, std::string point_id, bool skips_damage);
  ImageFile(const ImageFile&) = delete;
  ~ImageFile() override;  // removes an image that was not published and cannot be continued

  Status create();  // Code::exists: no file is ever replaced
  bool is_published() const { return is_published_; }
  stores::ReplayStart start() const { return start_; }

  Task<Status> write(const stores::Record& record) override;
  Task<Status> reached(const stores::StoredSnapshot& snapshot, uint64_t offset) override;
  Status lost(const stores::Extents& ranges, const Error& error) override;

  // With lost ranges it gets another name, and a map file beside it.
  Status publish();
  void discard_progress();
  std::string path() const;
  Status damage() const;  // says what is lost

 private:
  Status write_bytes(uint64_t offset, Bytes bytes);
  std::optional<replicate::Token> read_progress() const;
  Status write_progress(const std::string& base, uint64_t offset);
  Status write_map() const;

  std::string stem_, partial_path_, progress_path_;
  const stores::Chain& chain_;
  std::string point_id_;
  bool skips_damage_;
  uint64_t size_bytes_;
  os::Fd fd_;
  stores::ReplayStart start_;
  bool is_published_ = false, has_progress_ = false;
  uint64_t bytes_since_progress_ = 0;
  stores::Extents lost_;  // in no order
  std::string why_lost_;
};

}  // namespace sp::backup
