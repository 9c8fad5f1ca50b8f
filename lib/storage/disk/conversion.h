// Conversion: encrypts a disk in place while it is in use, one zone after the other.
//
// Before a zone is overwritten, the checksums of its encrypted sectors are made durable. A sector
// is written atomically, so after a crash its checksum tells whether it is encrypted. The zone is
// used again only when the new boundary is durable in two places. The formats are in
// sp-disk-format(5).
//
// Each disk outlives a call, or drops its completions. One call at a time for a disk.
// Thread rule: one reactor.
#pragma once
#include <functional>
#include <vector>

#include "storage/disk/cipher_disk.h"
#include "storage/disk/superblock.h"

namespace sp::disk {

// The records of the conversion lie here, before the log. They are not encrypted.
constexpr uint64_t conversion_records_begin = 16 << 10, conversion_records_end = 64 << 10;
constexpr uint64_t zone_bytes_max = 2 << 20;

// The boundary of a disk that has nothing encrypted, and of one that has everything.
constexpr uint64_t first_boundary = superblock_bytes;
inline uint64_t last_boundary(const Layout& layout) {
  return layout.device_bytes - superblock_bytes;
}

using ConversionDone = std::function<void(Status)>;

// Writes the first records, and then `superblock`, which has keys and is marked as converting.
// Nothing is encrypted yet, so `device` may be any view of the disk.
void begin_conversion(io::Disk& device, const Superblock& superblock, ConversionDone done);

// Gives a converting disk its key, with the boundary and the zone that its records name.
// Code::damaged: they name no boundary. `repairs`: a record that is behind or broken is rewritten.
void resume_conversion(CipherDisk& disk, const Superblock& superblock, const crypto::Key& key,
                       bool repairs, ConversionDone done);

// Moves the boundary by one zone. A zone that cannot be read stays as it is. Any other error makes
// the disk fail, and the next opening completes the zone.
void convert_zone(CipherDisk& disk, const Superblock& superblock, uint64_t zone_bytes,
                  ConversionDone done);

}  // namespace sp::disk
