#include "tools/admin/ticket_io.h"

#include <fmt/format.h>
#include <sys/random.h>

#include <cstdio>

#include "platform/os/os_linux.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr size_t ticket_bytes_max = size_t{64} << 10;

Result<std::string> read_ticket_text(const std::string& file) {
  if (file != "-") return read_text(file, Secrecy::secret);
  std::string bytes(ticket_bytes_max, '\0');
  bytes.resize(std::fread(bytes.data(), 1, bytes.size(), stdin));
  return text_of(bytes);
}

}  // namespace

Status print_new_ticket(Remote& remote, const std::string& call, api::Json& json,
                        std::chrono::milliseconds valid_for) {
  Ticket ticket;
  if (getentropy(ticket.seed.data(), ticket.seed.size()) != 0)
    return os::system_error("create a key", errno);
  json.put("publicKey", crypto::KeyPair(ticket.seed).public_key().text());
  json.put_number("validSeconds", static_cast<uint64_t>(valid_for / std::chrono::seconds(1)));
  SP_TRY(const api::Value answer, remote.post(call, json.end_object().take()));
  ticket.node = static_cast<NodeId>(answer["id"].integer_or_zero());
  ticket.name = answer["name"].text_or_empty();
  ticket.until_s = answer["validUntil"].integer_or_zero();
  SP_TRY(ticket.trust, wire::TrustList::parse(answer["trust"].text_or_empty()));
  if (remote.output.format == Format::json)
    fmt::print("{{\"ticket\":{}}}\n", json_quoted(ticket.text()));
  else
    fmt::print("{}", ticket.text());
  return {};
}

Result<Ticket> read_ticket(const std::string& file) {
  SP_TRY(const std::string text, read_ticket_text(file));
  return Ticket::parse(text);
}

}  // namespace sp::cli
