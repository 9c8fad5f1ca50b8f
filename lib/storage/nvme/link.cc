#include "storage/nvme/link.h"

namespace sp::nvme {

namespace {

constexpr uint8_t message_version = 1;
constexpr size_t message_text_bytes_max = 1024;

}  // namespace

std::vector<std::byte> encode(const Message& message) {
  Writer writer;
  writer.number(message_version).number(message.verb).number(message.code);
  writer.text(message.name.serial).number(message.name.space).number(message.name.partition);
  writer.raw(struct_bytes(message.grant)).number(message.generation);
  writer.text(std::string_view(message.text).substr(0, message_text_bytes_max));
  return std::move(writer).take();
}

Result<Message> decode_message(Bytes bytes) {
  Reader reader(bytes);
  if (const auto version = reader.number<uint8_t>(); version != message_version)
    return Error(Code::invalid, "a message has version " + std::to_string(version) + ", not " +
                                    std::to_string(message_version) +
                                    ": restart sp-drive and the servers of this node");
  Message message;
  message.verb = reader.number<Verb>();
  message.code = reader.number<Code>();
  message.name.serial = reader.text(serial_bytes_max);
  message.name.space = reader.number<uint32_t>();
  message.name.partition = reader.number<uint32_t>();
  if (const Bytes grant = reader.raw(sizeof(Grant)); !grant.empty())
    message.grant = load<Grant>(grant);
  message.generation = reader.number<uint32_t>();
  message.text = reader.text(message_text_bytes_max);
  if (!reader.finished() || message.verb < Verb::open || message.verb > Verb::gone ||
      message.code > Code::interrupted)
    return Error(Code::invalid, "a message is malformed");
  return message;
}

}  // namespace sp::nvme
