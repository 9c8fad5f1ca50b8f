#include "consensus/beacon/map_pieces.h"

#include <algorithm>

#include "cluster/wire/member_messages.h"

namespace sp::beacon {

std::vector<wire::Message> map_pieces(io::Host& host, uint64_t from_index, uint64_t index,
                                      Bytes bytes) {
  const auto type = from_index == 0 ? wire::MessageType::map_full : wire::MessageType::map_delta;
  const uint32_t draw = SP_BUGGIFY(beacon_map_in_small_pieces, host);
  const uint64_t piece_max = draw != 0 ? 64 + draw % 1000 : wire::map_piece_bytes;
  std::vector<wire::Message> pieces;
  uint64_t offset = 0;
  do {
    const Bytes part = bytes.subspan(offset, std::min(piece_max, bytes.size() - offset));
    const wire::MapPiece piece{from_index, index, offset, bytes.size(), {part.begin(), part.end()}};
    pieces.push_back({type, 0, encode(piece), {}});
    offset += part.size();
  } while (offset < bytes.size());
  return pieces;
}

}  // namespace sp::beacon
