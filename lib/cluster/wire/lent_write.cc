#include "cluster/wire/lent_write.h"

namespace sp::wire {

namespace {
constexpr std::byte lent_mark{1};
}  // namespace

std::vector<std::byte> encode_lent(const WriteRequest& write) {
  std::vector<std::byte> body = encode(write);
  body.push_back(lent_mark);
  return body;
}

std::optional<WriteRequest> decode_lent(Bytes body) {
  if (body.empty() || body.back() != lent_mark) return std::nullopt;
  return decode<WriteRequest>(body.first(body.size() - 1));
}

}  // namespace sp::wire
