// Fuzz target of erasure coding: notes and heads as they come from a disk, and the messages about
// stripes. The first byte picks the parser. What is accepted has to come out as the same bytes, and
// to be safe for what readers do with it.
#include "cluster/stripe/head.h"
#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "cluster/wire/absent_messages.h"
#include "cluster/wire/beacon_messages.h"
#include "cluster/wire/charge_messages.h"
#include "cluster/wire/check_messages.h"
#include "cluster/wire/copy_note.h"
#include "cluster/wire/copy_read_messages.h"
#include "cluster/wire/drive_state_messages.h"
#include "cluster/wire/log_messages.h"
#include "cluster/wire/stripe_messages.h"
#include "cluster/wire/usage_messages.h"
#include "fuzz/message_lists.h"
#include "fuzz/parsers.h"

namespace {

using namespace sp;
using namespace sp::wire;
using test::require;

// Most of such a block is zeros, which an input need not bring.
Buffer as_block(Bytes input) {
  Buffer block = Buffer::zeroed(limits::block_bytes);
  std::copy_n(input.begin(), std::min(input.size(), block.size()), block.data());
  return block;
}

bool note(Bytes input) {
  const Buffer block = as_block(input);
  auto note = stripe::decode_note(block.bytes());
  if (!note) return false;
  test::require_same(block.bytes(), encode(*note).bytes());
  size_t blocks = 0;
  for (const stripe::Part& part : note->parts) blocks += part.blocks.count();
  require(blocks == note->blocks().count());
  note->remove(stripe::BlockSet(0x5555));
  require(stripe::decode_note(encode(*note).bytes()) == note);
  return true;
}

bool head(Bytes input) {
  const Buffer block = as_block(input);
  const auto head = stripe::decode_head(block.bytes());
  if (!head) return false;
  const Buffer again = encode(*head, std::vector<uint64_t>(head->all()));
  const size_t crcs = head->crc_at(0, 0);
  test::require_same(block.bytes().first(crcs), again.bytes().first(crcs));
  for (uint32_t position = 0; position < head->members.size(); ++position) {
    const stripe::BlockSet& member = head->members[position];
    if (member.none()) continue;
    const uint32_t row = stripe::row_of(member, stripe::numbers_of(member).back());
    require(row < head->rows() && head->crc_at(position, row) + sizeof(uint64_t) <= again.size());
  }
  return true;
}

template <class T>
bool codec(Bytes input) {
  return test::same_again(input, decode<T>(input, protocol_newest),
                          [](const T& value) { return encode(value, protocol_newest); });
}

#define X(Name) codec<Name>,
constexpr test::Parser parsers[] = {note, head, SP_STRIPE_FUZZ_BODIES(X)};
#undef X

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  return sp::test::run_one(parsers, data, size);
}
// Of replay.cc.
extern int (*fuzz_unreached)();
int (*fuzz_unreached)() = [] { return sp::test::first_unreached(parsers); };
