// Fuzz target of iSCSI's text: the input is the data of a login request. Whatever is offered, the
// answers are well-formed text, and what is agreed lies within the bounds that sessions rely on.
#include <cstdlib>

#include "access/iscsi/chap.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace sp;
  using namespace sp::iscsi;
  const auto keys = parse_keys({reinterpret_cast<const char*>(data), size});
  if (!keys) return 0;
  Parameters agreed;
  if (!parse_keys(negotiate(*keys, agreed)) || !parse_keys(renegotiate(*keys, agreed)))
    std::abort();
  if (std::min({agreed.segment_bytes, agreed.first_burst_bytes, agreed.burst_bytes}) < 512 ||
      agreed.first_burst_bytes > first_burst_bytes_max || agreed.burst_bytes > burst_bytes_max)
    std::abort();
  for (const Key& key : *keys)
    if (const auto bytes = parse_binary(key.value); bytes && bytes->size() > binary_bytes_max)
      std::abort();

  io::SeededRandom random(1);
  const target::KnownHost host{{}, "user", "secret", "array", "another"};
  Chap chap;
  if (chap.take(*keys, host, random).ok() && chap.take(*keys, host, random).ok()) std::abort();
  return 0;
}
