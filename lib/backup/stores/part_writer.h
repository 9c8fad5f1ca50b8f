// Compresses the stream of a snapshot, cuts it into parts, and uploads these.
// Thread rule: one reactor; zstd has its own threads.
#pragma once
#include "backup/stores/object_store.h"
#include "backup/stores/part_packer.h"
#include "backup/stream/byte_stream.h"
#include "platform/io/host.h"

namespace sp::stores {

// Uploads of one stream. Only so many of its last parts can be incomplete after an interruption.
constexpr size_t puts_at_once = 2;

struct PartOptions {
  size_t part_bytes = 64U << 20;  // compressed; a part ends with the record that reaches this size
  size_t frame_bytes = frame_bytes_usual;
  int threads = 0;  // that compress; 0: the reactor does
};

// A sink for replicate::Sending, which writes one record at a time. It describes the stream in
// `snapshot`, and appends each part there. They are in the store when finish() has succeeded.
// `moved` gets the offset in the volume. The store and `snapshot` outlive the sink.
std::unique_ptr<replicate::ByteSink> make_part_writer(io::Host& host, ObjectStore& store,
                                                      std::string folder, PartOptions options,
                                                      StoredSnapshot& snapshot,
                                                      std::function<void(uint64_t)> moved);

}  // namespace sp::stores
