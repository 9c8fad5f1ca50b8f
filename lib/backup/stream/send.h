// Sending: a snapshot, or what of it differs from an earlier one, as a stream into a ByteSink.
// Thread rule: one reactor; `done` runs in a later turn, once. Destroying it gives up.
#pragma once
#include "backup/stream/byte_stream.h"
#include "backup/stream/scan.h"
#include "backup/stream/stream_format.h"

namespace sp::replicate {

class Sending {
 public:
  // `head` says what is sent and where it begins; `since` is its base as this cluster knows it, or
  // 0. Device and inventory outlive this.
  Sending(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
          std::unique_ptr<ByteSink> sink, const Head& head, VolumeId since,
          Callback<void(Status)> done);
  uint64_t position() const { return position_; }  // in the volume
  uint64_t bytes() const { return bytes_; }        // written
  // Rises while the snapshot can be read. Nothing: it waits for the sink.
  std::optional<uint64_t> read_steps() const {
    return is_reading_ ? std::optional(scan_.steps()) : std::nullopt;
  }

 private:
  void write(Bytes head, Bytes body);
  void step();
  void have(std::optional<Range> range);

  std::unique_ptr<ByteSink> sink_;
  Scan scan_;
  Encoder encoder_;
  Callback<void(Status)> done_;
  std::vector<std::byte> text_;  // being written
  RecordHeader header_{};
  Range range_;
  bool over_ = false, is_reading_ = false;
  uint64_t position_ = 0, bytes_ = 0;
};

}  // namespace sp::replicate
