#include "consensus/beacon/map_pieces.h"

#include <algorithm>

#include "cluster/wire/member_messages.h"

namespace sp::beacon {

void add_step(io::Host& host, std::vector<MapStep>& steps, MapStep command) {
  constexpr size_t step_changes_max = 512;
  const size_t before = steps.size() < 2 ? 0 : steps[steps.size() - 2].change_count;
  if (steps.empty() || command.change_count - before > step_changes_max ||
      SP_BUGGIFY(beacon_map_in_small_pieces, host) != 0)
    steps.emplace_back();
  steps.back() = command;
}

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
