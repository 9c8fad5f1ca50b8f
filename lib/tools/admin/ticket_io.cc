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
  return file == "-" ? read_piped_text(file, ticket_bytes_max) : read_text(file, Secrecy::secret);
}

}  // namespace

Result<Ticket> draw_ticket() {
  Ticket ticket;
  if (getentropy(ticket.seed.data(), ticket.seed.size()) != 0)
    return os::system_error("create a key", errno);
  return ticket;
}

Status print_ticket(const Remote& remote, Ticket ticket, const api::Value& answer) {
  if (remote.dry_run || (remote.exist_ok && !has_changed(answer))) {
    remote.told(answer, "a ticket is issued");
    return {};
  }
  SP_TRY(const auto invitation, api::decode<api::Invitation>(answer));
  ticket.node = invitation.id;
  ticket.name = invitation.name;
  ticket.until_s = invitation.valid_until_s;
  SP_TRY(ticket.trust, wire::TrustList::parse(invitation.trust));
  if (remote.output.format == Format::json)
    fmt::print("{{\"ticket\":{},\"changed\":true}}\n", json_quoted(ticket.text()));
  else
    fmt::print("{}", ticket.text());
  return {};
}

Result<Ticket> read_ticket(const std::string& file) {
  SP_TRY(const std::string text, read_ticket_text(file));
  return Ticket::parse(text);
}

}  // namespace sp::cli
