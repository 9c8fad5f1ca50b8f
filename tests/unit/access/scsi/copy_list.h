// EXTENDED COPY as an Initiator sends it.
#pragma once
#include "unit/access/scsi/initiator.h"

namespace sp::scsi::test {

struct Piece {
  VolumeId from, to;
  uint64_t from_block, to_block;
  uint16_t count;
};

// Its targets are volumes 1 to 5, its list identifier is 9.
inline Told& start_copy(Initiator& host, const std::vector<Piece>& pieces) {
  std::string list = fmt::format("09 00 00a0 00000000 {:08x} 00000000", pieces.size() * 28);
  for (int volume = 1; volume <= 5; ++volume)
    list += fmt::format("e4 00 0000 01030010 60253500 0123456789abcdef {:08x} 00000000 00000200",
                        volume);
  for (const Piece& piece : pieces)
    list += fmt::format("02 00 0018 {:04x} {:04x} 0000 {:04x} {:016x} {:016x}", piece.from - 1,
                        piece.to - 1, piece.count, piece.from_block, piece.to_block);
  const Buffer data = of_hex(list);
  return host.run(block_cdb("8300", 0, static_cast<uint32_t>(data.size())), data);
}

inline std::string copy(Initiator& host, const std::vector<Piece>& pieces) {
  return start_copy(host, pieces).how();
}

}  // namespace sp::scsi::test
