// Sectors: in which logical sectors the device of a volume counts. 512 bytes, as nearly all images
// and drives do, so that their partition tables and file systems work; but 4096 where the partition
// table on the volume was written on a device with such sectors, since it can be read only there.
// The physical sector, in which I/O costs nothing extra, is the block of 4096 bytes in any case.
// Thread rule: the reactor's.
#pragma once
#include <cstdint>
#include <map>
#include <string>

#include "access/client/block_device.h"
#include "platform/base/callback.h"

namespace sp::map {
struct Map;
struct Volume;
}  // namespace sp::map

namespace sp::attach {

constexpr uint32_t small_sector_bytes = 512, large_sector_bytes = 4096;

// By the tag `sector-size` of a volume. 0: there is none, or it has no such value.
uint32_t sector_bytes_of(const std::map<std::string, std::string>& tags);

// A volume from before feature level 8 had large sectors. It keeps them unless its content needs
// small ones, or may need them inside LVM, LUKS or MD.
constexpr uint32_t large_sectors_if_possible = 1;
// What its tag says; else that value for such a volume; else 0.
uint32_t sector_bytes_of(const map::Map& map, const map::Volume& volume);

// `wanted` if it is one of the two. Else reads the partition table, and for an old one (MBR), which
// does not say it, what its partitions begin with. What cannot be read counts as empty.
// `found` runs inside the call or later, or never when the device goes before.
void find_sector_bytes(client::BlockDevice& device, uint32_t wanted,
                       Callback<void(uint32_t)> found);

}  // namespace sp::attach
