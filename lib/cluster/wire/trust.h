// Trust: the keys that one service shows, and which peers it accepts.
//
// A peer is accepted if it proves a key that the TrustList has for its node, and the node has the
// role of that service. The cluster key admits a peer too, unless node keys are required or the
// node is revoked. A node always accepts its own newest key, so services reach their beacon before
// the key is enrolled. A host that is no node must prove the key that the map has for it. Each open
// path asks again when the list changes. Thread rule: one reactor. The paths of a service share its
// Trust. Events never run inside a call.
#pragma once
#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "cluster/wire/connection.h"
#include "cluster/wire/key_store.h"

namespace sp::wire {

class TlsContext;

// The numbers are part of the protocol.
enum class Verdict : uint8_t { trusted, wrong_cluster_key, unknown_node_key, revoked, lacks_role };
Error refusal_of(Verdict verdict, ServiceId service);  // says what to do

class Trust : public std::enable_shared_from_this<Trust> {
 public:
  class Watcher {
   public:
    virtual void trust_changed() = 0;   // the list, or the node's own keys
    virtual void handshake_turn() = 0;  // see await_turn()

   protected:
    ~Watcher() = default;
  };
  // What a peer has proved.
  struct Evidence {
    bool knows_cluster_key = false;
    std::function<bool(const crypto::Key& signing)> owns{};  // null without TLS
  };

  Trust(io::Host& host, ClusterKey key, NodeId self);
  ~Trust();

  void follow(const map::Map& map);
  void reload();             // reads the KeyStore
  void prepare_handshake();  // reloads, unless that was done a moment ago

  const ClusterKey& cluster_key() const { return key_; }
  const TrustList& list() const { return list_; }
  const std::vector<crypto::KeyPair>& own_keys() const { return own_keys_; }  // newest first
  const TlsContext& tls();  // with the newest key, which must exist

  Verdict judge(ServiceId peer, const Evidence& evidence) const;
  // Whether the frames of a path stay encrypted after its TLS handshake.
  bool encrypts(ServiceKind one, ServiceKind other) const;

  uint64_t watch(Watcher& watcher);
  void unwatch(uint64_t id) { watchers_.erase(id); }
  // A step of a TLS handshake takes up to a millisecond. Only a few run in one turn of the reactor,
  // so that leases and I/O go on while hundreds of peers connect.
  void await_turn(uint64_t id);

 private:
  void follow_hosts(const map::Map& map);
  void reload_keys();
  void reload_list();
  void note_trouble(const Error& error, std::string& last);
  void tell_watchers();
  void give_turns();

  io::Host& host_;
  const ClusterKey key_;
  const NodeId self_;
  TrustList list_;
  TrustList stored_;  // as the KeyStore had it last
  std::map<NodeId, TrustedNode> hosts_;
  std::vector<crypto::KeyPair> own_keys_;
  std::unique_ptr<TlsContext> tls_;
  std::optional<io::Instant> loaded_;
  uint64_t map_version_ = 0;
  std::string key_trouble_, list_trouble_;  // already logged

  uint64_t last_watcher_ = 0;
  std::map<uint64_t, Watcher*> watchers_;
  std::deque<uint64_t> waiting_;
  io::Timer change_timer_, turn_timer_;
};

}  // namespace sp::wire
