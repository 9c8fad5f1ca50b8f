// How sp-node and sp-host create, print and read tickets.
#pragma once
#include <chrono>
#include <string>

#include "api/calls/security.h"
#include "tools/admin/ticket.h"
#include "tools/cli/remote.h"

namespace sp::cli {

Result<Ticket> draw_ticket();  // has only its temporary key
Status print_ticket(const Remote& remote, Ticket ticket, const api::Invitation& invitation);

// Creates a temporary key, and sends its public half with `request`.
template <class Request>
Status print_new_ticket(Remote& remote, Request request, std::chrono::milliseconds valid_for) {
  SP_TRY(const Ticket ticket, draw_ticket());
  request.public_key = crypto::KeyPair(ticket.seed).public_key().text();
  request.valid_s = valid_for / std::chrono::seconds(1);
  SP_TRY(const api::Invitation invitation, remote.call(std::move(request)));
  return print_ticket(remote, ticket, invitation);
}

Result<Ticket> read_ticket(const std::string& file);  // "-": standard input

}  // namespace sp::cli
