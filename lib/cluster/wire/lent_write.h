// A lent write: the client sends blocks from memory that a virtual machine may change meanwhile. If
// they do not fit their checksums, the server answers `garbled`, and blames no network. The body is
// that of a write, followed by a mark. Pure.
#pragma once
#include <optional>
#include <vector>

#include "cluster/wire/data_messages.h"

namespace sp::wire {

constexpr uint8_t protocol_of_lent_writes = 10;

std::vector<std::byte> encode_lent(const WriteRequest& write);
// Nothing for the body of an ordinary write.
std::optional<WriteRequest> decode_lent(Bytes body);

}  // namespace sp::wire
