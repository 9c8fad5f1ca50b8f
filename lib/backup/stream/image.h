// Raw images: what a volume or snapshot holds from its first byte to its last, as qemu-img calls
// "raw". Exporting writes one to a ByteSink, importing makes one from a ByteSource the content of
// an empty volume. Neither reads or writes what is known to be zeros. Thread rule: one reactor;
// `done` runs in a later turn, once.
#pragma once
#include <functional>

#include "backup/stream/byte_stream.h"
#include "backup/stream/fill.h"
#include "backup/stream/scan.h"

namespace sp::replicate {

class Exporting {
 public:
  // Device and inventory outlive this.
  Exporting(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
            std::unique_ptr<ByteSink> sink, Callback<void(Status)> done);
  uint64_t position() const { return position_; }

 private:
  void step();
  void have(std::optional<Range> range);
  void write();
  const uint64_t size_;
  std::unique_ptr<ByteSink> sink_;
  Scan scan_;
  Range range_;
  uint64_t position_ = 0;
  Callback<void(Status)> done_;
};

class Importing {
 public:
  // Makes the volume at least as large, or says why not.
  using Grow = std::function<void(uint64_t size_bytes, Callback<void(Status)> done)>;
  Importing(io::Host& host, client::BlockDevice& device, std::unique_ptr<ByteSource> source,
            Grow grow, Callback<void(Status)> done);
  uint64_t position() const { return position_; }      // in the end: the size of the image
  uint64_t read_bytes() const { return read_bytes_; }  // with holes, and not rounded to blocks

 private:
  void step();
  void have(size_t size);
  void write();
  void end(Status outcome);
  client::BlockDevice& device_;
  std::unique_ptr<ByteSource> source_;
  Grow grow_;
  Fill fill_;
  Buffer piece_;
  size_t filled_ = 0;
  uint64_t position_ = 0;
  uint64_t read_bytes_ = 0;
  Status outcome_;
  Callback<void(Status)> done_;
};

}  // namespace sp::replicate
