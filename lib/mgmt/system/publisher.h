// Publisher: keeps the keys of this cluster listed at their registrars (map/directory_rules.h).
//
// The keys are the names of all rows, the ids of rows that have moved, and the names that calls
// have *claimed* and are about to use. For each registrar the Publisher knows which keys may differ
// there, and sends these in batches. After any doubt it compares checksums, and then lists. So the
// directory can always be built again from the rows. A list takes a pass through all keys at both
// ends. It is not needed if the last change of members explains the difference of the checksums.
//
// A registrar also names the keys that another member has too. If that member really has the name,
// the Publisher records a shadow. Its job runs only in the active service.
// Thread rule: the reactor's. The Core shares it.
#pragma once
#include <array>
#include <map>
#include <set>
#include <vector>

#include "mgmt/requests/job.h"

namespace sp::mgmt {

class Publisher {
 public:
  explicit Publisher(Core& core) : core_(core) {}
  Task<Status> run(Job& job);

  // The name stays claimed as long as the result lives.
  io::AtExit claim(const std::string& name);
  bool is_claimed(std::string_view name) const { return claims_.contains(name); }
  // Yields true when a majority of registrars has each key. Yields false when that is impossible
  // now, or after `patience`.
  Task<bool> when_listed(std::vector<map::DirectoryKey> keys,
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
    io::Instant ask_at;
    map::DirectoryKey shared_from = 0;
  };
  // The keys that a registrar has gained or lost by the last change of members.
  struct Shift {
    uint64_t checksum = 0;  // what they add to its checksum
    std::vector<map::DirectoryKey> keys;
  };
  using RowKeys = std::array<map::DirectoryKey, 2>;  // 0: none

  const map::Map& map() const { return core_.map(); }
  void follow(const std::vector<map::Change>& changes);
  void start_over();
  void note_row(VolumeId id);
  void note_entry(map::DirectoryKey key);
  void want(map::DirectoryKey key, int count);
  bool is_listed(map::DirectoryKey key) const;
  bool can_be_listed(map::DirectoryKey key) const;
  Task<> finish_exchange(Job& job, Registrar& registrar, Task<Status> exchange);
  Task<Status> compare_share(Job& job, ClusterId id);
  void mark_differences(ClusterId id, const std::string& listed);
  bool apply_shift(ClusterId id, const map::DirectoryShare& share);
  void find_shifts();
  Task<Status> reset_if_restored(ClusterId id, map::DirectoryShare share);
  Task<Status> send_batch(ClusterId id);
  void check_shared(Job& job, const SharedKeys& keys);

  Core& core_;
  io::Wakeup wakeup_{core_.host.reactor};
  uint64_t epoch_ = 0;
  uint64_t transit_index_ = 0;
  std::vector<ClusterId> members_, former_members_;
  std::map<ClusterId, Shift> shifts_;  // by registrar; empty until a round needs them
  std::map<VolumeId, RowKeys> row_keys_;
  std::map<map::DirectoryKey, int> wanted_;  // by so many rows and claims
  std::multiset<std::string, std::less<>> claims_;
  std::map<ClusterId, Registrar> registrars_;
  std::set<map::DirectoryKey> shared_;  // of the entries here, those with several owners
  io::Conditions listings_{core_.host.reactor};
  size_t waiting_ = 0;                     // tasks in when_listed()
  std::map<ClusterId, Task<>> exchanges_;  // by registrar; they refer to `registrars_`
};

}  // namespace sp::mgmt
