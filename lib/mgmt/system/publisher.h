// Publisher: keeps the keys of this cluster listed at their registrars (map/directory_rules.h).
//
// The keys are the names of all rows, the ids of rows that have moved, and the names that calls
// have *claimed* and are about to use. For each registrar the Publisher knows which keys may differ
// there, and sends these in batches. After any doubt it compares checksums, and then lists. So the
// directory can always be built again from the rows. A list takes a pass through all keys at both
// ends. It is not needed if the last change of members explains the difference of the checksums.
//
// A registrar also names the keys that another member has too. If that member really has the name,
// the Publisher records a shadow. Only the active service sends anything.
// Thread rule: the reactor's. Core::publisher points to it.
#pragma once
#include <array>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "api/value.h"
#include "mgmt/core.h"
#include "platform/base/lifetime.h"

namespace sp::api {

class Publisher {
 public:
  explicit Publisher(std::shared_ptr<Core> core);
  void follow(const std::vector<map::Change>& changes);  // none: the map came whole

  // The name stays claimed as long as the result lives.
  std::shared_ptr<void> claim(const std::string& name);
  bool is_claimed(std::string_view name) const { return claims_.contains(name); }
  // Runs `done(true)` when a majority of registrars has each key. It runs `done(false)` when that
  // is impossible now, or after `patience`. `done` runs in a later turn.
  void when_listed(std::vector<map::DirectoryKey> keys, std::function<void(bool)> done,
                   io::Duration patience = std::chrono::seconds(5));

  // As a registrar: some keys from `first` on that `owner` shares with another member.
  using SharedKeys = std::vector<std::pair<map::DirectoryKey, ClusterId>>;
  SharedKeys shared_with(ClusterId owner, map::DirectoryKey first) const;
  // No volume has left or arrived after this index.
  uint64_t transit_index() const { return transit_index_; }

 private:
  struct Registrar {
    uint64_t checksum = 0;              // of the keys that it is to have
    std::set<map::DirectoryKey> dirty;  // it may differ in these
    std::set<map::DirectoryKey> sent;   // in the request that is open
    std::optional<uint64_t> revision;   // of its share; nothing: it may differ in all keys
    bool is_written = false;            // since the revision was read, so no older message counts
    bool is_filled = false;
    bool is_asked = false;
    io::Instant ask_at;
    map::DirectoryKey shared_from = 0;
  };
  struct Wait {
    std::vector<map::DirectoryKey> keys;
    std::function<void(bool)> done;
    io::Instant until;
  };
  // The keys that a registrar has gained or lost by the last change of members.
  struct Shift {
    uint64_t checksum = 0;  // what they add to its checksum
    std::vector<map::DirectoryKey> keys;
  };
  using RowKeys = std::array<map::DirectoryKey, 2>;  // 0: none

  const map::Map& map() const { return core_->member.map(); }
  void start_over();
  void note_row(VolumeId id);
  void note_entry(map::DirectoryKey key);
  void want(map::DirectoryKey key, int count);
  void tick();
  void look();
  void end_waits();
  void ask(ClusterId id, std::string json, void (Publisher::*then)(ClusterId, const Value&),
           bool is_periodic = false);
  void take_share(ClusterId id, const Value& share);
  bool apply_shift(ClusterId id, const map::DirectoryShare& share);
  void find_shifts();
  void reset_if_restored(ClusterId id, const map::DirectoryShare& share);
  void share_reset(ClusterId id, const Value& share);
  void send_batch(ClusterId id, Registrar& registrar);
  void batch_sent(ClusterId id, const Value& share);
  void check_shared(const SharedKeys& keys);

  std::shared_ptr<Core> core_;
  io::Timer timer_, soon_;
  uint64_t epoch_ = 0, round_ = 0;  // answers of an earlier round are dropped
  bool was_active_ = false;
  uint64_t transit_index_ = 0;
  std::vector<ClusterId> members_, former_members_;
  std::map<ClusterId, Shift> shifts_;  // by registrar; empty until a round needs them
  std::map<VolumeId, RowKeys> row_keys_;
  std::map<map::DirectoryKey, int> wanted_;  // by so many rows and claims
  std::multiset<std::string, std::less<>> claims_;
  std::map<ClusterId, Registrar> registrars_;
  std::set<map::DirectoryKey> shared_;  // of the entries here, those with several owners
  std::list<Wait> waits_;
  Lifetime lifetime_;
};

}  // namespace sp::api
