// The target services of the first member of a SystemRig, with one export and a host that works on
// it.
#pragma once
#include "access/target/service.h"
#include "cluster/map/remote_export_rules.h"
#include "cluster/map/target_rules.h"
#include "sim/cluster/target_services.h"
#include "sim/workload/target_host.h"
#include "system_rig.h"

namespace sp::sim {

class Exporter {
 public:
  Exporter(SystemRig& rig, map::Protocol protocol)
      : services(rig.member(0), {{protocol}, 3, 1}), rig_(rig), protocol_(protocol) {
    REQUIRE_EQ(services.set_up(), "");
    const auto made = services.add_export(protocol, "exported");
    REQUIRE(made.ok());
    key = *made;
    born_ = map::born_of(rig.map(0), key);
    id = "~" + api::global_id(rig.map(0), key);
    host.emplace(services.host(0).host(), TargetHost::Options{protocol, services.paths(key, 0)});
    rig.each_turn["exporter"] = [this] {
      services.tend();
      check_one_writer();
    };
    rig.until([this] { return host->size_bytes() != 0; });
    Cluster& books = rig.member(0);
    work_.emplace(services.host(0).host(), *host, books.history, books.last_stamp,
                  WorkloadOptions{.volume = book,
                                  .blocks = 16,
                                  .stride = 200,
                                  .think_mean = std::chrono::milliseconds(60)});
    work_->start();
  }
  ~Exporter() { rig_.each_turn.erase("exporter"); }
  Exporter(const Exporter&) = delete;
  Exporter& operator=(const Exporter&) = delete;

  uint64_t completed() const { return work_->completed(); }
  void goes_on() {
    const uint64_t enough = completed() + 20;
    rig_.until([&] { return completed() >= enough; });
    REQUIRE_EQ(work_->failure(), "");
  }
  HostPath::Answer ask(HostPath::Command command) {
    std::optional<HostPath::Answer> answer;
    host->submit(std::move(command), [&](const HostPath::Answer& given, bool) { answer = given; });
    rig_.until([&] { return answer.has_value(); });
    return answer.value_or(HostPath::Answer());
  }
  // Ends the work, reads the volume back, and judges all reads and writes.
  void verify() {
    work_->stop();
    rig_.until([this] { return work_->idle(); });
    CHECK_EQ(work_->failure(), "");
    CHECK_EQ(host->failure(), "");
    Linearizability& history = rig_.member(0).history;
    for (const uint64_t block : history.blocks(book)) {
      const uint64_t asked = history.next();
      const HostPath::Answer read =
          ask({HostPath::Command::Kind::read, block * limits::block_bytes, limits::block_bytes});
      const auto stamp = decode_stamp(read.data.bytes(), {book, block});
      REQUIRE(stamp.has_value());
      history.read({book, block}, stamp.value_or(0), asked, history.next());
    }
    REQUIRE_EQ(history.check().value_or(""), "");
  }
  TargetServices::Process& owner() {
    rig_.until([this] { return services.owner_of(key) != nullptr; });
    return *services.owner_of(key);
  }

  static constexpr VolumeId book = 1000;
  TargetServices services;
  VolumeId key = 0;
  std::string id;  // "~GLOBALID"
  std::optional<TargetHost> host;

 private:
  // 0: it serves no host.
  uint32_t generation_served(const TargetServices::Process& process) const {
    if (!process.service) return 0;
    for (const auto& [name, group] : process.service->view().groups) {
      for (const auto& [number, exported] : group.exports)
        if (exported.device)
          return map::generation_of_export(process.service->member().map(), key,
                                           map::target_client(protocol_, process.node));
    }
    return 0;
  }

  // While a service answers hosts, no server takes the writes of one before it.
  void check_one_writer() {
    uint32_t newest = 0;
    for (const TargetServices::Process& process : services.processes())
      newest = std::max(newest, generation_served(process));
    for (size_t i = 0; i < rig_.size(); ++i) {
      rig_.member(i).each_serving([&](const std::string& server, const map::Map& known) {
        for (const auto& [at, row] : known.attachments) {
          if (row.generation_of_device() < newest && row.device != map::mover_device &&
              map::born_of(known, row.volume) == born_ && !map::is_in_doubt(known, row.volume))
            FAIL(server, " takes the writes of a former service");
        }
      });
    }
  }

  SystemRig& rig_;
  const map::Protocol protocol_;
  map::GlobalId born_;
  std::optional<Workload> work_;
};

}  // namespace sp::sim
