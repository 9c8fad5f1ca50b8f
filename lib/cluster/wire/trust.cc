#include "cluster/wire/trust.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "cluster/map/node_roles.h"
#include "cluster/wire/handshake.h"
#include "cluster/wire/tls_session.h"

namespace sp::wire {

namespace {

constexpr auto reload_interval = std::chrono::milliseconds(500);
constexpr size_t handshake_steps_per_turn = 4;
constexpr auto handshake_pause = std::chrono::microseconds(200);

}  // namespace

Error refusal_of(Verdict verdict, ServiceId service) {
  const std::string who = service_text(service);
  const auto refusal = [](std::string text) {
    return Error(Code::not_authorised, std::move(text));
  };
  if (map::is_host(service.node))
    return refusal(
        fmt::format("{} has no key that the cluster trusts; see 'sp-host list', and "
                    "'sp-host invite {}'",
                    who, service.node));
  switch (verdict) {
    case Verdict::unknown_node_key:
      return refusal(
          fmt::format("{} has no node key that the cluster trusts; see 'sp-node keys', "
                      "and 'sp-node invite {}'",
                      who, service.node));
    case Verdict::revoked:
      return refusal(
          fmt::format("node {0} is revoked; 'sp-node invite {0}' admits it again", service.node));
    case Verdict::lacks_role:
      return refusal(fmt::format("node {} lacks the role {}; see 'sp-node roles'", service.node,
                                 role_name(service.kind)));
    default:
      return refusal(
          "who calls itself " + who +
          " does not know the cluster key; copy the key file of a node that works to the "
          "other one (key_file in sp.toml names it)");
  }
}

Trust::Trust(io::Host& host, ClusterKey key, NodeId self)
    : host_(host),
      key_(std::move(key)),
      self_(self),
      change_timer_(host.reactor),
      turn_timer_(host.reactor) {}

Trust::~Trust() = default;

void Trust::follow(const map::Map& map) {
  // The beacon stores a new key before it enrols the key.
  const bool is_new =
      std::exchange(map_version_, map.cluster.trust_version) != map.cluster.trust_version;
  if (is_new || !loaded_) reload();
  if (is_new) follow_hosts(map);
  if (!list_.is_outdated_by(map)) return;
  list_ = TrustList::of(map);
  tell_watchers();
}

// Only from the map. A host gets nothing from a service that has no map yet.
void Trust::follow_hosts(const map::Map& map) {
  std::map<NodeId, TrustedNode> hosts;
  for (auto row = map.node_keys.lower_bound(map::host_number_first); row != map.node_keys.end();
       ++row)
    hosts.emplace_hint(hosts.end(), row->first, TrustedNode::of(row->second));
  if (hosts == hosts_) return;
  hosts_ = std::move(hosts);
  tell_watchers();
}

void Trust::prepare_handshake() {
  if (!loaded_ || own_keys_.empty() || host_.clock.now() - *loaded_ >= reload_interval) reload();
}

void Trust::reload() {
  if (!key_.node_keys) return;
  loaded_ = host_.clock.now();
  reload_list();  // first, because it says whether node keys are required
  reload_keys();
}

// A file that has gone or is damaged takes nothing from a running service.
void Trust::reload_keys() {
  const auto seeds = key_.node_keys->load_seeds();
  if (!seeds.ok()) return note_trouble(seeds.error(), key_trouble_);
  if (seeds->empty() || std::ranges::equal(*seeds, own_keys_, {}, {}, &crypto::KeyPair::seed))
    return;
  own_keys_ = std::vector<crypto::KeyPair>(seeds->begin(), seeds->end());
  tls_.reset();
  tell_watchers();
}

void Trust::reload_list() {
  const auto stored = key_.node_keys->load_trust();
  if (!stored.ok()) return note_trouble(stored.error(), list_trouble_);
  if (std::exchange(stored_, *stored) == *stored ||
      std::tie(stored_.incarnation, stored_.version) <= std::tie(list_.incarnation, list_.version))
    return;
  list_ = stored_;
  tell_watchers();
}

void Trust::note_trouble(const Error& error, std::string& last) {
  if (std::exchange(last, error.message()) == error.message()) return;
  // A user who may read only the cluster key can work without them.
  const bool is_harmless = error.code() == Code::not_authorised && own_keys_.empty() &&
                           !key_.is_missing && !list_.node_keys_required;
  const char* const what = "cannot read the keys of this node";
  if (is_harmless) return host_.log.info(what, {{"why", error.message()}});
  host_.log.warning(what, {{"why", error.message()}});
}

const TlsContext& Trust::tls() {
  if (!tls_) tls_ = std::make_unique<TlsContext>(own_keys_.at(0));
  return *tls_;
}

Verdict Trust::judge(ServiceId peer, const Evidence& evidence) const {
  const auto owns = [&evidence](const crypto::PublicKey& key) {
    return evidence.owns && evidence.owns(key.signing);
  };
  if (map::is_host(peer.node)) {
    const auto row = hosts_.find(peer.node);
    const bool is_known = row != hosts_.end() && std::ranges::any_of(row->second.keys, owns);
    return is_known ? Verdict::trusted : Verdict::unknown_node_key;
  }
  if ((map::role_for(peer.kind) & ~list_.roles_of(peer.node)) != 0) return Verdict::lacks_role;
  if (peer.node == self_ && !own_keys_.empty() && owns(own_keys_.front().public_key()))
    return Verdict::trusted;
  if (const auto row = list_.nodes.find(peer.node); row != list_.nodes.end()) {
    if (std::ranges::any_of(row->second.keys, owns)) return Verdict::trusted;
    // A revoked node has no key, except that of a ticket.
    if (row->second.is_revoked) return Verdict::revoked;
  }
  // A list that cannot be read may be one that requires node keys.
  const bool is_unknown = list_.cluster == 0 && !own_keys_.empty() && !list_trouble_.empty();
  if (list_.node_keys_required || key_.is_missing || is_unknown) return Verdict::unknown_node_key;
  return evidence.knows_cluster_key ? Verdict::trusted : Verdict::wrong_cluster_key;
}

bool Trust::encrypts(ServiceKind one, ServiceKind other) const {
  return list_.cluster == 0 || list_.data_encrypted || one == ServiceKind::beacon ||
         other == ServiceKind::beacon;
}

uint64_t Trust::watch(Watcher& watcher) {
  watchers_[++last_watcher_] = &watcher;
  return last_watcher_;
}

void Trust::tell_watchers() {
  if (watchers_.empty() || (own_keys_.empty() && list_.nodes.empty())) return;
  change_timer_.arm({}, [this] {
    const auto alive =
        shared_from_this();  // watchers may end each other, and the last one ends this
    for (auto at = watchers_.begin(); at != watchers_.end();) {
      const auto [id, watcher] = *at;
      watcher->trust_changed();
      at = watchers_.upper_bound(id);
    }
  });
}

void Trust::await_turn(uint64_t id) {
  // The oldest path first: under overload some handshakes finish, instead of all timing out.
  waiting_.insert(std::ranges::upper_bound(waiting_, id), id);
  if (!turn_timer_.armed()) turn_timer_.arm({}, [this] { give_turns(); });
}

void Trust::give_turns() {
  const auto alive = shared_from_this();
  for (size_t steps = 0; steps < handshake_steps_per_turn && !waiting_.empty();) {
    const auto next = watchers_.find(waiting_.front());
    waiting_.pop_front();
    if (next == watchers_.end()) continue;
    ++steps;
    next->second->handshake_turn();
  }
  if (!waiting_.empty()) turn_timer_.arm(handshake_pause, [this] { give_turns(); });
}

}  // namespace sp::wire
