// How sp-node and sp-host create, print and read tickets.
#pragma once
#include <chrono>
#include <string>

#include "api/calls/security.h"
#include "tools/admin/ticket.h"
#include "tools/cli/remote.h"

namespace sp::cli {

Result<Ticket> draw_ticket();  // has only its temporary key
// `answer` is an api::Invitation. After a dry run, or if the host exists already, there is no
// ticket.
Status print_ticket(const Remote& remote, Ticket ticket, const api::Value& answer);

// Creates a temporary key, and sends its public half with `request`.
template <class Request>
Status print_new_ticket(Remote& remote, Request request, std::chrono::milliseconds valid_for) {
  SP_TRY(const Ticket ticket, draw_ticket());
  request.public_key = crypto::KeyPair(ticket.seed).public_key().text();
  request.valid_s = valid_for / std::chrono::seconds(1);
  SP_TRY(const api::Value answer, remote.send(std::move(request)));
  return print_ticket(remote, ticket, answer);
}

Result<Ticket> read_ticket(const std::string& file);  // "-": standard input

}  // namespace sp::cli
