// Loads for a LargeSystem, which outlives them.
#pragma once
#include "large_system.h"

namespace sp::sim {

// Several members look for random volumes at once. Each answer must name the right volume and
// member, or say that this member is unreachable if it is `down`.
class Lookups {
 public:
  struct Times {
    uint64_t count = 0;
    io::Duration longest{};
  };

  Lookups(LargeSystem& rig, uint64_t count, std::optional<size_t> down = std::nullopt)
      : rig_(rig), down_(down), draws_(count), left_(count) {
    for (size_t i = 0; i < rig.size() * open_per_member; ++i)
      if (i % rig.size() != down) ask(i % rig.size());
    while (open_ > 0) {
      rig.pass(std::chrono::milliseconds(10));
      requests += rig.take_requests();
    }
  }

  Times found, unreachable;
  uint64_t requests = 0;  // between members

 private:
  // More would exceed the limit of the requests that wait for one other member.
  static constexpr size_t open_per_member = 8;

  void ask(size_t asker) {
    if (left_ == 0) return;
    --left_;
    ++open_;
    const size_t owner = draws_.below(rig_.size());
    const std::string name = LargeSystem::volume_name(owner, draws_.below(rig_.volumes));
    rig_.member(asker).management.ask(
        0, Management::get("MultiCluster/Volume/" + name), std::chrono::seconds(10),
        [this, asker, owner, name, since = rig_.world().now()](const SystemRig::Answer& answer) {
          --open_;
          Times& times = answer.ok() ? found : unreachable;
          ++times.count;
          times.longest = std::max(times.longest, rig_.world().now() - since);
          if (is_right(answer, owner, name)) return ask(asker);
          FAIL_CHECK(name, ": ", answer.error, " ", answer.text, api::to_json(answer.data));
        });
  }

  bool is_right(const SystemRig::Answer& answer, size_t owner, const std::string& name) const {
    if (owner == down_) return answer.error == "clusterUnreachable";
    const auto& rows = answer.data.elements();
    return rows.size() == 1 && rows[0]["name"].text_or_empty() == name &&
           rows[0]["parentName"].text_or_empty() == name + "@s" &&
           rows[0]["clusterName"].text_or_empty() == SystemRig::name(owner);
  }

  LargeSystem& rig_;
  const std::optional<size_t> down_;
  io::SeededRandom draws_;
  uint64_t left_, open_ = 0;
};

// A host writes one block again and again, and notes how long that takes.
class TimedWrites {
 public:
  TimedWrites(LargeSystem& rig, size_t host, const std::string& id)
      : rig_(rig), timer_(rig.hosts[host].process) {
    SystemRig::ok(rig.reassign(host, id, "rw"));
    device_ = rig.hosts[host].at(id).device.get();
    write();
    rig.until([this] { return done_ > 0; });
    longest_ = {};  // the first write has connected
  }

  // Ends the writes. Call it before the destructor.
  io::Duration longest() {
    is_ending_ = true;
    rig_.until([this] { return has_ended_; });
    return longest_;
  }

 private:
  void write() {
    device_->write(0, block_.bytes(), [this, since = rig_.world().now()](const Status& status) {
      if (!status.ok()) FAIL_CHECK(status.error().message());
      ++done_;
      longest_ = std::max(longest_, rig_.world().now() - since);
      has_ended_ = is_ending_;
      if (!has_ended_) timer_.arm(std::chrono::milliseconds(5), [this] { write(); });
    });
  }

  LargeSystem& rig_;
  io::Timer timer_;
  const Buffer block_ = Buffer::zeroed(limits::block_bytes);
  client::BlockDevice* device_ = nullptr;
  uint64_t done_ = 0;
  io::Duration longest_{};
  bool is_ending_ = false, has_ended_ = false;
};

}  // namespace sp::sim
