// Message: one frame's content. Fixed header (type, request number), a small encoded body, and
// block data that is carried by reference, not copied into the body.
#pragma once
#include <cstdint>
#include <optional>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/bytes.h"
#include "platform/base/versions.h"

namespace sp::wire {

// Messages that have fields of a later version are encoded for the version that the connection has
// (Connection::protocol); for all others it does not matter.
constexpr uint8_t protocol_newest = Versions().protocol_newest;

// Ranges decide who may send what (checked by the receiver with the peer's authenticated role):
// 1-31 any role; 32-63 client or server to server; 64-95 server to server only; 96-127 service to
// beacon and back; 128-159 beacon to beacon only; 160-191 management and server.
enum class MessageType : uint8_t {
  ping = 1,
  pong = 2,  // no body; a ping is answered by a pong with its request number
  // streams of bytes through a server (wire/detour.h)
  detour_open = 3,
  detour_bytes = 4,  // no body
  detour_taken = 5,
  detour_closed = 6,
  // 32..: data requests (wire/data_messages.h)
  read = 32,
  read_reply = 33,
  write = 34,
  write_reply = 35,
  digest = 36,
  digest_reply = 37,
  ask_statistics = 38,
  statistics_reply = 39,
  ask_blocks = 40,
  ask_blocks_reply = 41,
  ask_objects = 42,
  ask_objects_reply = 43,
  check_column = 44,
  check_column_reply = 45,
  // 64..: between the copies of a set
  begin_epoch = 64,
  begin_epoch_reply = 65,
  prepare = 66,
  prepare_reply = 67,
  decided = 68,
  fetch_undecided = 69,
  fetch_undecided_reply = 70,
  recover_begin = 71,
  recover_begin_reply = 72,
  recover_object = 73,
  recover_object_reply = 74,
  fetch_block = 75,
  fetch_block_reply = 76,
  ask_space = 77,
  ask_space_reply = 78,
  speaks_here = 79,  // no body; see serve::Links::speak_over
  // 80..: of stripes (wire/stripe_messages.h)
  propose = 80,
  lend = 81,
  lend_reply = 82,
  seal = 83,
  look_at = 84,
  put_column = 85,
  put_column_reply = 86,
  fetch_column = 87,
  fetch_column_reply = 88,
  list_stripes = 89,
  list_stripes_reply = 90,
  ask_ages = 91,
  ages_reply = 92,
  // of block data that changed on its way (wire/garbled.h)
  send_again = 93,
  sent_again = 94,
  // 96..: services and their beacon (wire/member_messages.h)
  register_ = 96,
  map_full = 97,
  map_delta = 98,
  lease_request = 99,
  lease_grant = 100,
  command = 101,
  command_reply = 102,
  reports_query = 103,
  reports_reply = 104,
  confirmed = 105,
  register_refused = 106,
  // 128..: beacons among themselves (wire/beacon_messages.h)
  raft = 128,
  forward_command = 129,
  forward_reply = 130,
  node_lease_request = 131,
  node_lease_grant = 132,
  beacon_hello = 133,
  node_confirmed = 134,
  node_reports_query = 135,
  node_reports_reply = 136,
  node_refused = 137,  // as register_refused, to a second process of a node
  // 160..: management and servers (wire/usage_messages.h)
  ask_usage = 160,
  usage_reply = 161,
  retrim = 162,
  retrim_reply = 163,
};

// The version of the protocol that brought a request: to a peer with an older one it is not sent.
constexpr uint8_t protocol_of(MessageType type) {
  if (type >= MessageType::detour_open && type <= MessageType::detour_closed) return 9;
  if (type >= MessageType::propose && type <= MessageType::list_stripes_reply) return 9;
  if (type >= MessageType::ask_ages && type <= MessageType::sent_again) return 10;
  if (type == MessageType::retrim) return 10;
  if (type == MessageType::check_column) return 9;
  if (type == MessageType::ask_objects) return 7;
  if (type == MessageType::ask_usage) return 6;
  return type == MessageType::ask_blocks ? 4 : 1;
}

// Of those between the copies of a set.
constexpr bool is_reply(MessageType type) {
  switch (type) {
    case MessageType::begin_epoch_reply:
    case MessageType::prepare_reply:
    case MessageType::fetch_undecided_reply:
    case MessageType::recover_begin_reply:
    case MessageType::recover_object_reply:
    case MessageType::fetch_block_reply:
    case MessageType::lend_reply:
    case MessageType::put_column_reply:
    case MessageType::fetch_column_reply:
    case MessageType::list_stripes_reply:
    case MessageType::ages_reply:
    case MessageType::send_again:
    case MessageType::ask_space_reply: return true;
    default: return false;
  }
}

// From this version on a server takes requests of another one over each connection between the two,
// whoever has opened it, but over one at a time: the one that it was told last.
constexpr uint8_t protocol_of_links_for_both = 7;

// From this version on servers answer the pings of clients and management.
constexpr uint8_t protocol_of_pings = 9;

struct Message {
  MessageType type{};
  uint64_t request = 0;         // replies carry the request's number; 0 where there is no reply
  std::vector<std::byte> body;  // up to limits::message_body_bytes_max
  Buffer data;                  // up to limits::message_data_bytes_max; empty for most
  bool verified = false;        // by the receiver: each block of `data` fits its checksum
};

// The message of type T that is exactly this body, or none; beside encode() of each.
template <class T>
std::optional<T> decode(Bytes body, uint8_t protocol = protocol_newest);

}  // namespace sp::wire
