// Block data that changed on its way. A frame's checksum covers header and body; the checksums of
// the blocks are in the body, and the receiver compares them.
//
// Between servers, the receiver of a garbled request says send_again, with the request's number and
// the CRC-64 of all the data as it came. The sender answers sent_again: with the data, or with none
// when its own copy has that very checksum, so the wire is not to blame. The receiver holds later
// requests meanwhile (serve/links.h). A garbled reply is asked for again (serve/peers.h). Pure.
#pragma once
#include "cluster/wire/message.h"
#include "platform/base/result.h"

namespace sp::wire {

constexpr uint32_t garbled_tries_max = 8;

// Of a message between servers. One that is malformed is not garbled: its handler refuses it. Sets
// Message::verified where all blocks fit.
bool is_garbled(Message& message);

// The request changes nothing, and its reply carries block data.
constexpr bool fetches_data(MessageType type) {
  return type == MessageType::fetch_undecided || type == MessageType::fetch_block ||
         type == MessageType::fetch_column;
}

Message ask_to_send_again(const Message& garbled);
// The answer to that, of a sender that has this data.
Message send_again(const Message& asked, const Buffer& data);

// Whether a connection has ended because a frame failed its checks.
bool is_bad_frame(const Error& why);

}  // namespace sp::wire
