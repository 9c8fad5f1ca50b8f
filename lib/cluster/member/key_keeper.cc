#include "cluster/member/key_keeper.h"

#include "platform/base/planted.h"

namespace sp::member {

namespace {

// The services of the node prove the new key on their connections in this time. A service that is
// late loses its connections, and connects again.
constexpr auto both_keys_valid_for = std::chrono::seconds(3);
constexpr auto key_step_again_after = std::chrono::seconds(2);

}  // namespace

KeyKeeper::KeyKeeper(io::Host& host, wire::Trust& trust, Options options, Propose propose)
    : host_(host),
      trust_(trust),
      options_(std::move(options)),
      propose_(std::move(propose)),
      save_at_(host.clock.now()),
      propose_at_(save_at_) {}

void KeyKeeper::start() {
  if (!store_) return;
  // A file that cannot be read is never replaced.
  if (const auto seeds = store_->load_seeds(); seeds.ok() && seeds->empty()) {
    if (const Status saved = store_->save_seeds(with_new_seed()); !saved.ok())
      host_.log.error("this node has no key of its own", {{"why", saved.error().message()}});
  }
  trust_.reload();
  saved_ = trust_.list();
}

std::vector<crypto::Key> KeyKeeper::with_new_seed() {
  std::vector<crypto::Key> seeds(1);
  host_.random.fill(seeds.front());
  if (SP_PLANTED_BUG(earlier_keys_dropped)) return seeds;
  for (const crypto::KeyPair& key : trust_.own_keys()) {
    if (seeds.size() < wire::own_keys_max) seeds.push_back(key.seed());
  }
  return seeds;
}

void KeyKeeper::tick(const map::Map& map, const std::string& keyless, bool leads) {
  const io::Instant now = host_.clock.now();
  if (!trust_.own_keys().empty() && now >= save_at_) {
    const wire::TrustList& list = trust_.list();
    const bool is_current =
        map.cluster.incarnation == list.incarnation && map.cluster.trust_version == list.version;
    if (must_save(map))
      save([store = store_, list] { return store->save_trust(list); }, list);
    else if (is_current && now >= propose_at_)
      keep_own_key(map, keyless);
  }
  // This needs no file, so a leader with a full disk does it too.
  if (leads && now >= propose_at_) end_invitations(map);
}

// The version rises with the key of every host. A host needs it only to refuse its own old tickets.
bool KeyKeeper::must_save(const map::Map& map) {
  const wire::TrustList& list = trust_.list();
  const auto own = map.node_keys.find(options_.self);
  if (map::is_host(options_.self) && own != map.node_keys.end()) {
    if (list.version != map.cluster.trust_version) return false;  // the list follows in a moment
    if (std::exchange(saved_with_key_, own->second.key) == own->second.key)
      saved_.version = list.version;
  }
  return list != saved_;
}

void KeyKeeper::keep_own_key(const map::Map& map, const std::string& keyless) {
  const NodeId self = options_.self;
  const auto found = map.node_keys.find(self);
  const map::NodeKey row = found != map.node_keys.end() ? found->second : map::NodeKey();
  const bool belongs = map.nodes.contains(self) || map.client_hosts.contains(self);
  if (!belongs || (row.is_revoked && row.key.empty())) return;
  const std::string newest = trust_.own_keys().front().public_key().text();
  if (newest != row.next_key) finish_at_.reset();

  if ((newest != row.key && newest != row.next_key) || keyless != row.keyless) {
    propose(map::EnrolKey{self, newest, keyless, host_.clock.wall_ms()});
  } else if (newest == row.next_key) {
    if (!finish_at_) finish_at_ = host_.clock.now() + both_keys_valid_for;
    if (host_.clock.now() >= *finish_at_)
      propose(map::FinishRotation{self, newest, host_.clock.wall_ms()});
  } else if (row.is_rotating || !row.next_key.empty()) {
    // A next key that this node does not have must not stay valid.
    save([store = store_, seeds = with_new_seed()] { return store->save_seeds(seeds); },
         std::nullopt);
  }
}

void KeyKeeper::end_invitations(const map::Map& map) {
  for (const auto& [node, row] : map.node_keys) {
    if (row.invited_until_ms != 0 && row.next_key.empty() &&
        host_.clock.wall_ms() > row.invited_until_ms)
      return propose(map::EndInvitation{node, row.key});
  }
}

void KeyKeeper::save(std::function<Status()> work, std::optional<wire::TrustList> list) {
  save_at_ = io::Instant::never();
  if (list) saved_ = std::move(*list);
  auto done = lifetime_.guard([this](const Status& saved) {
    save_at_ = host_.clock.now();
    if (saved.ok()) return trust_.reload();
    host_.log.error("cannot store the keys of this node", {{"why", saved.error().message()}});
    saved_ = {};
    save_at_ = save_at_ + key_step_again_after;
  });
  if (options_.run_blocking)
    options_.run_blocking(std::move(work), std::move(done));
  else
    done(work());
}

void KeyKeeper::propose(const map::Command& command) {
  propose_at_ = io::Instant::never();
  propose_(
      command, lifetime_.guard([this, name = map::name(command)](const Result<uint64_t>& result) {
        propose_at_ = host_.clock.now();
        if (result.ok()) return;
        propose_at_ = propose_at_ + key_step_again_after;
        host_.log.warning("not agreed", {{"command", name}, {"why", result.error().message()}});
      }));
}

}  // namespace sp::member
