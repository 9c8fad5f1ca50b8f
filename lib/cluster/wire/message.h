// Message: one frame's content. Fixed header (type, request number), a small encoded body, and
// block data that is carried by reference, not copied into the body. The types of messages, and
// what is declared here for each of them, come from the rows of wire/messages.def.
#pragma once
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "platform/base/buffer.h"
#include "platform/base/bytes.h"
#include "platform/base/ids.h"
#include "platform/base/versions.h"

namespace sp::wire {

constexpr uint8_t protocol_newest = Versions().protocol_newest;

// Who may send a message to whom. The receiver checks it with the peer's authenticated role.
enum class Between : uint8_t {
  nobody,
  any,         // any two roles
  data,        // a server, and a client or another server
  servers,     // two servers
  member,      // a service and its beacon
  beacons,     // two beacons
  management,  // the management service and a server
};

enum class MessageType : uint8_t {
#define SP_MESSAGE(name, number, protocol, between, reply, body) name = (number),
#include "cluster/wire/messages.def"
#undef SP_MESSAGE
};

// The version of the protocol that brought a request: to a peer with an older one it is not sent.
// A number that two rows have does not compile here.
constexpr uint8_t protocol_of(MessageType type) {
  switch (type) {
#define SP_MESSAGE(name, number, protocol, between, reply, body) \
  case MessageType::name:                                        \
    return protocol;
#include "cluster/wire/messages.def"
#undef SP_MESSAGE
  }
  return 1;
}

// Whether it is a reply of the messages that only servers exchange (Between::servers).
bool is_reply(MessageType type);

// The name in sp-protocol(7). Empty for a number that no message has.
std::string_view name_of(MessageType type);

// Roles are kinds of services. May a peer of kind `sender` say `type` to a service of kind
// `receiver`?
bool may_say(ServiceKind sender, ServiceKind receiver, uint8_t type);

struct Message {
  MessageType type{};
  uint64_t request = 0;         // replies carry the request's number; 0 where there is no reply
  std::vector<std::byte> body;  // up to limits::message_body_bytes_max
  Buffer data;                  // up to limits::message_data_bytes_max; empty for most
  bool verified = false;        // by the receiver: each block of `data` fits its checksum
};

// Whether the bytes of the body T are the same in every version of the protocol. wire/codec.h
// refuses a field of a later version in such a body.
template <class T>
inline constexpr bool is_fixed = false;

// The message of type T that is exactly this body, or none. `protocol` is as for encode().
template <class T>
std::optional<T> decode(Bytes body, uint8_t protocol);

template <class T>
std::optional<T> decode(Bytes body) {
  static_assert(is_fixed<T>, "the bytes depend on the protocol: pass that of the connection");
  return decode<T>(body, protocol_newest);
}

// encode(message, protocol) returns the body. `protocol` is the version that the connection has
// (Connection::protocol). Only for a fixed body may it be left out.
#define SP_DECLARE_VERSIONED(Name)                                \
  struct Name;                                                    \
  template <>                                                     \
  std::optional<Name> decode<Name>(Bytes body, uint8_t protocol); \
  std::vector<std::byte> encode(const Name& message, uint8_t protocol);
#define SP_DECLARE_FIXED(Name)                                    \
  struct Name;                                                    \
  template <>                                                     \
  inline constexpr bool is_fixed<Name> = true;                    \
  template <>                                                     \
  std::optional<Name> decode<Name>(Bytes body, uint8_t protocol); \
  std::vector<std::byte> encode(const Name& message, uint8_t protocol = protocol_newest);
#define SP_DECLARE_SHARED(Name)
#define SP_DECLARE_OWN
#define SP_DECLARE_EMPTY
#define SP_MESSAGE(name, number, protocol, between, reply, body) SP_DECLARE_##body
#include "cluster/wire/messages.def"
#undef SP_MESSAGE

}  // namespace sp::wire
