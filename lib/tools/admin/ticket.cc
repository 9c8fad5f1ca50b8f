#include "tools/admin/ticket.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <tuple>

namespace sp::cli {

std::string Ticket::text() const {
  return fmt::format("sp-ticket-1 {} {} {}\n{}", node, until_s, to_hex(seed), trust.text());
}

Result<Ticket> Ticket::parse(const std::string& text) {
  std::istringstream in(text);
  std::string format, seed, rest;
  Ticket ticket;
  in >> format >> ticket.node >> ticket.until_s >> seed;
  std::getline(in, rest, '\0');
  const auto trust = wire::TrustList::parse(rest);
  if (format != "sp-ticket-1" || !from_hex(seed, ticket.seed) || !trust.ok() ||
      !trust->has_key(ticket.node, crypto::KeyPair(ticket.seed).public_key().signing))
    return Error(Code::invalid,
                 "this is not a complete ticket. Give the whole output of 'sp-node invite'");
  ticket.trust = *trust;
  return ticket;
}

Status redeem(const Ticket& ticket, wire::KeyStore& store, int64_t now_s) {
  const std::string advice = fmt::format("'sp-node invite {}' creates a new ticket", ticket.node);
  if (const auto known = store.load_trust();
      known.ok() && known->era_id == ticket.trust.era_id &&
      std::tie(known->incarnation, known->version) >
          std::tie(ticket.trust.incarnation, ticket.trust.version))
    return Error(Code::refused,
                 "this node has been in the cluster since the ticket was created, "
                 "and nothing was changed. " +
                     advice);
  if (now_s > ticket.until_s) return Error(Code::refused, "the ticket has expired. " + advice);
  if (const auto seeds = store.load_seeds();
      !seeds.ok() || std::ranges::count(*seeds, ticket.seed) == 0)
    SP_CHECK(store.save_seeds({ticket.seed}));
  return store.save_trust(ticket.trust);
}

}  // namespace sp::cli
