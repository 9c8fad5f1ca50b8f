// Fuzz target of a connection over real TLS, on a network that changes bytes. Whatever arrives must
// be what was sent, and an end without a trusted key must never be accepted.
//
// Input: one byte (bit 0: the dialling end has an unknown key; bit 1: the cluster key still admits,
// and a stranger has a wrong one; bit 2: the accepting end has rotated its key), then changes:
// the offset in the stream (two bytes, of which the lowest bit is the direction), and the bits.
#include "unit/cluster/wire/tls_rig.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace sp;
  Reader in(std::as_bytes(std::span(data, size)));
  const auto flags = in.number<uint8_t>();
  const bool is_stranger = (flags & 1) != 0;
  test::TlsRig rig;
  if (is_stranger) rig.dialler.store->seeds = {test::node_seed(7)};
  if (is_stranger) rig.dialler.key.bytes = test::node_seed(98);
  rig.map.cluster.node_keys_required = (flags & 2) == 0;
  if ((flags & 4) != 0) rig.acceptor.store->seeds = {test::node_seed(3), test::node_seed(2)};
  const bool is_unchanged = in.rest().size() < 3;
  while (in.rest().size() >= 3) {
    const auto place = in.number<uint16_t>();
    (place % 2 == 0 ? rig.dialler : rig.acceptor).tap.flips[place / 2] = in.number<uint8_t>();
  }

  const std::string block(30'000, 'b');
  rig.connect();
  const bool has_carried = rig.carries(block);
  rig.world.run_for(std::chrono::seconds(2));
  SP_ASSERT(!is_stranger || !rig.acceptor.was_ready);
  SP_ASSERT(has_carried || is_stranger || !is_unchanged);
  SP_ASSERT(!rig.tap_has(block.substr(0, 32)));
  for (const test::TlsEnd* const end : {&rig.dialler, &rig.acceptor}) {
    SP_ASSERT(end->received.empty() || end->received == std::vector{block});
    SP_ASSERT(end->was_ready || !end->closed.empty());
  }
  return 0;
}
