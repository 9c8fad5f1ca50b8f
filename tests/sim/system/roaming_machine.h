// A virtual machine that a cloud takes from host to host, while its volume moves between members.
// The cloud also changes the volume, and restarts sp-block. This class checks that:
//  - a host that was detached by force neither writes nor reads old content;
//  - a device is there when an attach has succeeded, and stays until a detach;
//  - no move loses a change that has succeeded.
// The rig and the hosts outlive it.
#pragma once
#include "cloud_script.h"

namespace sp::sim {

class RoamingMachine {
 public:
  // `hosts` are of the first members, at least two, and have no other volumes.
  RoamingMachine(SystemRig& rig, std::deque<BlockHost>& hosts, uint64_t seed, Tally& tally)
      : id(rig.create(seed % rig.size(), "roaming")),
        rig_(rig),
        tally_(tally),
        draws_(seed ^ 0x20a3U),
        hosts_(hosts) {
    fail_over(0);
  }

  CloudScript& script() { return script_; }

  // After the faults.
  void finish() {
    script_.suspend();
    if (work() != nullptr) {
      script_.await([this, enough = work()->completed() + 20] {
        return work() == nullptr || work()->completed() >= enough;
      });
    }
    script_.run([this] { check_device(); });
    fail_over(other_host());
    stop_work();
    script_.suspend();
    Linearizability& history = rig_.member(0).history;
    const uint64_t asked = history.next();
    for (const auto& [key, stamp] : hosts_[at_].content(id, book))
      history.read(key, stamp, asked, history.next());
    REQUIRE_EQ(history.check().value_or(""), "");
    for (size_t i = 0; i < hosts_.size(); ++i)
      rig_.until([&] { return i == at_ || hosts_[i].devices.empty(); });
    for (size_t i = 0; i < rig_.size(); ++i) {
      if (const map::Volume* const owned = rig_.row_in(i, id))
        tally_["moves of the roaming machine"] += owned->moves;
    }
    const api::Value row = SystemRig::ok(rig_.get(0, "MultiCluster/Volume/" + id)).elements().at(0);
    for (const std::string& tag : tags_)
      CHECK_MESSAGE(row["tags"][tag].text_or_empty() == "1", tag);
  }

  const std::string id;

 private:
  using Answer = SystemRig::Answer;
  static constexpr VolumeId book = 2000;

  size_t any_member() { return draws_.below(rig_.size()); }
  size_t other_host() { return (at_ + 1 + draws_.below(hosts_.size() - 1)) % hosts_.size(); }
  Workload* work() {
    BlockHost::Device* const device = hosts_[at_].find(id);
    return device != nullptr ? device->work.get() : nullptr;
  }
  static bool has_succeeded(const Answer& answer) {
    REQUIRE_NE(answer.error, "objectDoesNotExist");
    return answer.ok();
  }
  void check_device() {
    if (work() != nullptr)
      REQUIRE_EQ(work()->failure(), "");
    else
      REQUIRE_MESSAGE(may_lack_device_, "the device is gone after ", script_.last_call());
  }

  void plan() {
    check_device();
    if (work() == nullptr) return fail_over(other_host());
    script_.pause(std::chrono::milliseconds(draws_.below(2000)));
    if (draws_.below(3) != 0) reach_phase_of_move();
    script_.run([this] { check_device(); });
    switch (draws_.below(8)) {
      case 0: return migrate(other_host());
      case 1: return stop_and_start(other_host());
      case 2: return restart_host();
      case 3: return change_volume();
      case 4:
      case 5: hang_host(); [[fallthrough]];
      default: return fail_over(other_host());
    }
  }

  void reach_phase_of_move() {
    using enum map::DeparturePhase;
    const std::string json = fmt::format(R"({{"to":"{}"}})", SystemRig::name(any_member()));
    script_.call(
        any_member(), Management::post("SpVolumeMove/" + id, json), [this](const Answer& answer) {
          phase_due_ = rig_.world().now() + std::chrono::seconds(has_succeeded(answer) ? 3 : 0);
          return true;
        });
    const auto phase = std::array{copying, settling, held, handed_over}.at(draws_.below(4));
    script_.await(
        [this, phase] { return rig_.is_any_in_phase(phase) || rig_.world().now() >= phase_due_; });
    script_.pause(std::chrono::milliseconds(draws_.below(draws_.below(4) == 0 ? 300 : 15)));
  }

  void reassign(size_t host, const char* what, const std::string& more = "") {
    const std::string json =
        fmt::format(R"({{"attachTimeout":5,"reassign":[{{"volume":"{}","{}":[{}]{}}}]}})", id, what,
                    hosts_[host].client, more);
    script_.call(host, Management::post("VolumesReassignWait", json), has_succeeded);
  }

  void start_work(size_t host, const char* event) {
    script_.run([this, host, event] {
      ++tally_[event];
      at_ = host;
      may_lack_device_ = may_lack_device_ || script_.may_have_late_calls();
      if (hosts_[at_].find(id) == nullptr) return check_device();
      REQUIRE_MESSAGE(work() == nullptr, "a fenced device serves the new attachment");
      hosts_[at_].run(id, book, session_);
    });
  }
  void stop_work() {
    script_.await([this] {
      check_device();
      if (work() == nullptr) return true;
      work()->stop();
      if (!work()->idle()) return false;
      hosts_[at_].at(id).work.reset();
      return true;
    });
  }

  // The work at the former host goes on until that host loses its device.
  void fail_over(size_t host) {
    reassign(host, "rw",
             draws_.below(2) == 0 ? R"(,"detach":"all","force":true)"
                                  : R"(,"onRemoteAttached":"detachForce")");
    script_.run([this] {
      Linearizability& history = rig_.member(0).history;
      history.session_fenced(session_++, history.next());
      may_lack_device_ = false;
    });
    start_work(host, "failovers of a virtual machine");
  }

  // A late call would leave a second host attached, and only force helps against that.
  void stop_and_start(size_t host) {
    if (may_lack_device_) return fail_over(host);
    stop_work();
    reassign(at_, "detach");
    reassign(host, "rw");
    start_work(host, "starts at another host");
  }

  void migrate(size_t host) {
    if (may_lack_device_) return fail_over(host);
    reassign(host, "rw", R"(,"shared":true)");
    stop_work();
    start_work(host, "live migrations");
    reassign(at_, "detach");
    script_.run([this] { may_lack_device_ = may_lack_device_ || script_.may_have_late_calls(); });
  }

  void hang_host() {
    script_.run(
        [this] { hosts_[at_].process.pause(std::chrono::milliseconds(draws_.below(6000))); });
  }

  void restart_host() {
    script_.run([this] { hosts_[at_].kill(); });
    script_.pause(std::chrono::milliseconds(draws_.below(3000)));
    script_.run([this] { hosts_[at_].start(); });
    script_.await([this] { return may_lack_device_ || hosts_[at_].find(id) != nullptr; });
    start_work(at_, "restarts of sp-block");
  }

  void change_volume() {
    const std::string name = tags_.emplace_back(fmt::format("roaming{}", tags_.size()));
    const std::string json = fmt::format(R"({{"rename":"{0}","tags":{{"{0}":"1"}}}})", name);
    script_.call(any_member(), Management::post("VolumeUpdate/" + id, json), has_succeeded);
    script_.call(any_member(), Management::get("Volume/" + name), [this](const Answer& answer) {
      return script_.may_have_late_calls() || has_succeeded(answer);
    });
  }

  SystemRig& rig_;
  Tally& tally_;
  io::SeededRandom draws_;
  std::deque<BlockHost>& hosts_;
  size_t at_ = 0;
  uint64_t session_ = uint64_t{book} << 32;
  bool may_lack_device_ = false;  // because of a late call
  io::Instant phase_due_;
  std::vector<std::string> tags_;
  CloudScript script_{rig_, "the roaming machine", [this] { plan(); }};
};

}  // namespace sp::sim
