// The administrators of sp-sim, in each member of a SystemRig. They code and split the template,
// rotate keys, and let the cluster heal itself. The seed says which of them a run has.
#pragma once
#include "platform/base/checksum.h"
#include "sim/actor/coding_admin.h"
#include "sim/actor/healing_admin.h"
#include "sim/actor/key_admin.h"
#include "sim/actor/split_admin.h"
#include "sim/fault/network_faults.h"
#include "system_rig.h"

namespace sp::sim {

struct UpkeepChoices {
  explicit UpkeepChoices(uint64_t of_run) : seed(of_run) {}

  ClusterSetup setup() const {
    ClusterSetup setup = SystemRig::setup_of(3);
    if (codes || heals) setup.storage_nodes = 4;
    if (breaks_networks) setup.networks = 2;
    if (has_small_windows) setup.tuning = small_tuning(seed);
    setup.formats_encrypted = encrypts_disks;
    if (codes) {
      setup.coding = 2;
      tune_coding(seed, setup.tuning.serve);
      setup.work.quiet_for = std::chrono::seconds(2);
    }
    return setup;
  }
  bool one_in(uint64_t count, std::string_view name) const {
    return mix64(seed ^ crc64(as_bytes(name))) % count == 0;
  }

  uint64_t seed;
  bool codes = one_in(5, "coding");
  bool heals = one_in(8, "healing");
  bool splits = one_in(4, "splits");
  bool rotates_keys = one_in(4, "keys");
  bool breaks_networks = one_in(8, "networks");
  bool has_small_windows = one_in(4, "tuning");
  bool encrypts_disks = one_in(8, "disks");
  bool encrypts_traffic = one_in(3, "traffic");
};

class MemberUpkeep {
 public:
  // The rig has `choices.setup()`, and its world does not run after this object is destroyed.
  MemberUpkeep(SystemRig& rig, const UpkeepChoices& choices)
      : rig_(rig), networks_(rig.member(mix64(choices.seed) % rig.size()), choices.seed) {
    for (size_t i = 0; i < rig.size(); ++i) {
      if (!choices.encrypts_traffic)
        SystemRig::ok(rig.post(i, "SpSecuritySet", R"({"dataEncrypted":false})"));
    }
    for (size_t i = 0; i < rig.size(); ++i) members_.emplace_back(rig.member(i), choices);
    if (choices.breaks_networks) networks_.start(false);
  }

  // They begin nothing new.
  void stop() {
    networks_.heal();
    for (Admins& admins : members_) admins.stop();
  }
  // After stop(), and after the faults.
  void until_over() {
    for (size_t i = 0; i < members_.size(); ++i) {
      const Admins& admins = members_[i];
      rig_.within(SystemRig::patience, [&admins] { return admins.waits_for().empty(); });
      REQUIRE_MESSAGE(admins.waits_for().empty(), SystemRig::name(i), admins.waits_for());
    }
  }

 private:
  struct Admins {
    // The periods differ, because all members draw the same numbers.
    Admins(Cluster& cluster, const UpkeepChoices& choices)
        : coding(cluster, {cluster.setup.coding, 300, uint64_t{cluster.place % 3} * 3000}),
          healing(cluster, choices.heals ? 1 + cluster.place : 0, 0),
          splits(cluster, choices.splits ? 2 : 0, std::chrono::seconds(30 + 7 * cluster.place)),
          keys(cluster, cluster.place % 2 == 1) {
      coding.start();
      healing.start();
      splits.start();
      if (choices.rotates_keys) keys.start();
    }
    void stop() {
      coding.clear();
      healing.clear();
      splits.clear();
      keys.clear();
    }
    std::string waits_for() const {
      return splits.waits_for() + keys.waits_for() +
             (healing.cleared() ? "" : "; healing is not turned off") +
             (coding.cleared() ? "" : "; the coding waits for " + coding.waits_for());
    }

    CodingAdmin coding;
    HealingAdmin healing;
    SplitAdmin splits;
    KeyAdmin keys;
  };

  SystemRig& rig_;
  NetworkFaults networks_;
  std::deque<Admins> members_;
};

}  // namespace sp::sim
