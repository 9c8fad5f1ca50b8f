#include "cluster/wire/garbled.h"

#include <algorithm>

#include "cluster/wire/data_messages.h"
#include "cluster/wire/stripe_messages.h"
#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "platform/base/reason.h"

namespace sp::wire {

namespace {

using BlockCrcs = std::vector<uint64_t>;

template <class Body>
BlockCrcs listed_crcs(const Message& message) {
  auto body = decode<Body>(message.body);
  return body ? std::move(body->crcs) : BlockCrcs();
}

BlockCrcs carried_crcs(const Message& message) {
  BlockCrcs crcs;
  const auto body = decode<RecoverObject>(message.body, protocol_newest);
  if (!body) return crcs;
  for (const uint16_t block : body->carried) {
    if ((block & carried_lost) != 0) continue;
    const auto listed = std::ranges::lower_bound(body->blocks, block, {}, &RecoverBlock::block);
    if (listed == body->blocks.end() || listed->block != block) return {};
    crcs.push_back(listed->crc);
  }
  return crcs;
}

// One for each block of the data, unless the message is malformed.
BlockCrcs crcs_of_data(const Message& message) {
  switch (message.type) {
    case MessageType::prepare: return listed_crcs<Prepare>(message);
    case MessageType::recover_object: return carried_crcs(message);
    case MessageType::put_column: return listed_crcs<PutColumn>(message);
    case MessageType::fetch_undecided_reply: return listed_crcs<FetchUndecidedReply>(message);
    case MessageType::fetch_column_reply: return listed_crcs<FetchColumnReply>(message);
    case MessageType::fetch_block_reply: {
      const auto body = decode<FetchBlockReply>(message.body);
      return body ? BlockCrcs{body->crc} : BlockCrcs();
    }
    default: return {};
  }
}

std::vector<std::byte> checksum_body(const Buffer& data) {
  Writer writer;
  writer.number(crc64(data.bytes()));
  return std::move(writer).take();
}

}  // namespace

bool is_garbled(Message& message) {
  if (!message.data) return false;
  const BlockCrcs crcs = crcs_of_data(message);
  if (crcs.size() * limits::block_bytes != message.data.size()) return false;
  bool all = true;
  for (size_t i = 0; i < crcs.size(); ++i) {
    // A column gives no checksum for a block that it could not read.
    if (crcs[i] == 0 && message.type == MessageType::fetch_column_reply) {
      all = false;
      continue;
    }
    const Bytes block = message.data.bytes().subspan(i * limits::block_bytes, limits::block_bytes);
    if (crc64(block) != crcs[i]) return true;
  }
  message.verified = all;
  return false;
}

Message ask_to_send_again(const Message& garbled) {
  return {MessageType::send_again, garbled.request, checksum_body(garbled.data), {}};
}

Message send_again(const Message& asked, const Buffer& data) {
  const bool arrived = asked.body == checksum_body(data);
  return {MessageType::sent_again, asked.request, {}, arrived ? Buffer() : data};
}

bool is_bad_frame(const Error& why) { return why.reason() == Reason::bad_frame; }

}  // namespace sp::wire
