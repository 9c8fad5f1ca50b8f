// The messages that carry a map, or changes of it, from a beacon to a service.
#pragma once
#include <vector>

#include "cluster/wire/message.h"
#include "platform/io/host.h"

namespace sp::beacon {

// `from_index` 0: the bytes are a whole map. There is at least one message.
std::vector<wire::Message> map_pieces(io::Host& host, uint64_t from_index, uint64_t index,
                                      Bytes bytes);

}  // namespace sp::beacon
