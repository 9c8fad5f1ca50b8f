#include "tools/admin/ticket.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <tuple>

namespace sp::cli {

std::string Ticket::text() const {
  // The list of trust has no hosts, so the public key shows that the seed is intact.
  if (map::is_host(node))
    return fmt::format("sp-host-ticket-1 {} {} {} {} {}\n{}", node, until_s, to_hex(seed), name,
                       crypto::KeyPair(seed).public_key().text(), trust.text());
  return fmt::format("sp-ticket-1 {} {} {}\n{}", node, until_s, to_hex(seed), trust.text());
}

Result<Ticket> Ticket::parse(const std::string& text) {
  std::istringstream in(text);
  std::string format, seed, key, rest;
  Ticket ticket;
  in >> format >> ticket.node >> ticket.until_s >> seed;
  const bool is_of_host = map::is_host(ticket.node);
  if (is_of_host) in >> ticket.name >> key;
  std::getline(in, rest, '\0');
  const auto trust = wire::TrustList::parse(rest);
  const auto has_its_key = [&] {
    const crypto::PublicKey own = crypto::KeyPair(ticket.seed).public_key();
    return is_of_host ? own.text() == key : trust->has_key(ticket.node, own.signing);
  };
  if (format != (is_of_host ? "sp-host-ticket-1" : "sp-ticket-1") || !from_hex(seed, ticket.seed) ||
      !trust.ok() || !has_its_key())
    return Error(Code::invalid,
                 "this is not a complete ticket. Give the whole output of 'sp-node invite', "
                 "'sp-host add' or 'sp-host invite'");
  ticket.trust = *trust;
  return ticket;
}

Status redeem(const Ticket& ticket, wire::KeyStore& store, int64_t now_s) {
  const char* const kind = map::is_host(ticket.node) ? "host" : "node";
  const std::string advice =
      fmt::format("'sp-{} invite {}' creates a new ticket", kind, ticket.node);
  if (const auto known = store.load_trust();
      known.ok() && known->era_id == ticket.trust.era_id &&
      std::tie(known->incarnation, known->version) >
          std::tie(ticket.trust.incarnation, ticket.trust.version))
    return Error(Code::refused,
                 fmt::format("this {} has been in the cluster since the ticket was created, "
                             "and nothing was changed. {}",
                             kind, advice));
  if (now_s > ticket.until_s) return Error(Code::refused, "the ticket has expired. " + advice);
  if (const auto seeds = store.load_seeds();
      !seeds.ok() || std::ranges::count(*seeds, ticket.seed) == 0)
    SP_CHECK(store.save_seeds({ticket.seed}));
  return store.save_trust(ticket.trust);
}

}  // namespace sp::cli
