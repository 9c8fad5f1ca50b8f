#include "cluster/wire/message.h"

#include <array>

namespace sp::wire {

namespace {

// What the column `reply` of a row can say.
enum class ReplyColumn : uint16_t {
#define SP_MESSAGE(name, number, protocol, between, reply, body) name = (number),
#include "cluster/wire/messages.def"
#undef SP_MESSAGE
  none = 256,
  answers = 257,
};

struct MessageRow {
  std::string_view name;
  Between between = Between::nobody;
  ReplyColumn reply = ReplyColumn::none;
};

constexpr Between between_of_range(size_t number) {
  if (number == 0) return Between::nobody;
  if (number <= 31) return Between::any;
  if (number <= 63) return Between::data;
  if (number <= 95) return Between::servers;
  if (number <= 127) return Between::member;
  if (number <= 159) return Between::beacons;
  if (number <= 191) return Between::management;
  if (number <= 223) return Between::servers;
  return Between::nobody;
}

// By number. A number without a message has the roles of its range: a newer peer may send it.
constexpr std::array<MessageRow, 256> message_rows = [] {
  std::array<MessageRow, 256> rows{};
  for (size_t number = 0; number < rows.size(); ++number)
    rows[number] = {"", between_of_range(number), ReplyColumn::none};
#define SP_MESSAGE(name, number, protocol, between, reply, body) \
  rows[number] = {#name, Between::between, ReplyColumn::reply};
#include "cluster/wire/messages.def"
#undef SP_MESSAGE
  return rows;
}();

constexpr bool has_fitting_reply(const MessageRow& row) {
  if (row.reply == ReplyColumn::none || row.reply == ReplyColumn::answers) return true;
  const MessageRow& reply = message_rows[static_cast<size_t>(row.reply)];
  return reply.reply == ReplyColumn::answers && reply.between == row.between;
}

#define SP_MESSAGE(name, number, protocol, between, reply, body)                               \
  static_assert(between_of_range(number) == Between::between,                                  \
                #name ": its number is in the range of other roles");                          \
  static_assert((protocol) >= 1 && (protocol) <= protocol_newest, #name ": no such protocol"); \
  static_assert(has_fitting_reply(message_rows[number]),                                       \
                #name ": the row of its reply must say `answers`, and have the same roles");
#include "cluster/wire/messages.def"
#undef SP_MESSAGE

}  // namespace

bool is_reply(MessageType type) {
  const MessageRow& row = message_rows[static_cast<uint8_t>(type)];
  return row.between == Between::servers && row.reply == ReplyColumn::answers;
}

std::string_view name_of(MessageType type) {
  std::string_view name = message_rows[static_cast<uint8_t>(type)].name;
  if (name.ends_with('_')) name.remove_suffix(1);  // `register` is a keyword
  return name;
}

bool may_say(ServiceKind sender, ServiceKind receiver, uint8_t type) {
  const auto are = [&](ServiceKind one, ServiceKind other) {
    return (sender == one && receiver == other) || (sender == other && receiver == one);
  };
  switch (message_rows[type].between) {
    case Between::nobody: return false;
    case Between::any: return true;
    case Between::data:
      return are(ServiceKind::server, ServiceKind::client) ||
             are(ServiceKind::server, ServiceKind::server);
    case Between::servers: return are(ServiceKind::server, ServiceKind::server);
    case Between::member:
      return (sender == ServiceKind::beacon) != (receiver == ServiceKind::beacon);
    case Between::beacons: return are(ServiceKind::beacon, ServiceKind::beacon);
    case Between::management: return are(ServiceKind::mgmt, ServiceKind::server);
  }
  return false;
}

}  // namespace sp::wire
