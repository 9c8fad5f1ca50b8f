// What hosts know an exported volume by: of cluster and volume, so the same at every owner, for
// ever. A UUID of version 8 (RFC 9562). Pure.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>

#include "platform/base/ids.h"

namespace sp::map {

// All bits of both ids are in it, around those of version and variant.
constexpr std::array<uint8_t, 16> target_uuid(ClusterId cluster, VolumeId volume) {
  std::array<uint8_t, 16> uuid{};
  constexpr std::array<size_t, 8> places{0, 1, 2, 3, 4, 5, 7, 9};
  for (size_t i = 0; i < 8; ++i) uuid[places[i]] = static_cast<uint8_t>(cluster >> (56 - 8 * i));
  for (size_t i = 0; i < 4; ++i) uuid[12 + i] = static_cast<uint8_t>(volume >> (24 - 8 * i));
  uuid[6] = uuid[8] = 0x80;
  return uuid;
}

}  // namespace sp::map
