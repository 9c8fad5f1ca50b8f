// The messages that carry a map, or changes of it, from a beacon to a service.
#pragma once
#include <vector>

#include "cluster/wire/message.h"
#include "platform/io/host.h"

namespace sp::beacon {

// A service takes a delta in one turn, while its requests wait. So the changes of many commands
// travel as several deltas. The first `change_count` changes lead to the map of `index`.
struct MapStep {
  uint64_t index = 0;
  size_t change_count = 0;
};
// Notes one more command. It joins the last step if that stays small.
void add_step(io::Host& host, std::vector<MapStep>& steps, MapStep command);

// `from_index` 0: the bytes are a whole map. There is at least one message.
std::vector<wire::Message> map_pieces(io::Host& host, uint64_t from_index, uint64_t index,
                                      Bytes bytes);

}  // namespace sp::beacon
