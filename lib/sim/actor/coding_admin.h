// CodingAdmin: the administrator who turns erasure coding on while volumes are in use, pauses it,
// undoes it, takes it up again and changes its scheme, on every template there is.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "platform/io/random.h"
#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class CodingAdmin final : public Actor {
 public:
  struct Options {
    uint32_t data = 0;  // k at first; 0: there is no such administrator
    uint64_t after_ms = 0;
    uint64_t pause_ms = 0;  // between two changes, mean; 0: it is turned on at once, and stays
    bool ends_on = false;   // else it is undone at the end, at times
  };
  CodingAdmin(Cluster& cluster, const Options& options);

  void start() override;
  // The last change: afterwards no request is under way, and it is paused only on small disks.
  void clear() override;
  bool cleared() const override { return options_.data == 0 || cleared_; }
  std::string waits_for() const override { return waits_for_; }

 private:
  using Next = void (CodingAdmin::*)();
  void later(uint64_t ms, Next next);
  void act();
  void change(const map::AllocationGroup& group, const map::Coding& coding);
  void finish();
  uint32_t any_scheme(const map::AllocationGroup& group);
  uint64_t any_rate();
  // Without `data` the scheme stays.
  void send(const map::AllocationGroup& group, std::optional<uint32_t> data, uint64_t rate);

  Cluster& cluster_;
  Options options_;
  io::SeededRandom random_;
  uint32_t open_ = 0;
  io::Instant unknown_until_;  // a request that nobody answered may take effect
  bool was_on_ = false, clearing_ = false, cleared_ = false, ends_on_ = true;
  uint32_t refusals_ = 0;  // for good, since clear()
  std::string waits_for_;
};

}  // namespace sp::sim
