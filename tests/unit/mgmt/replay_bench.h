// ReplayBench: runs each request in a new Api, on the same state, and describes all that it did.
// The description depends on no other request, background job, random draw or time of day.
#pragma once
#include <fmt/format.h>

#include "audit/store.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/command_text.h"
#include "cluster/wire/memory_key_store.h"
#include "mgmt/system/links.h"
#include "platform/base/checksum.h"
#include "target_rules.h"
#include "token_bench.h"

namespace sp::mgmt::test {

class ReplayBench {
 public:
  struct State {
    map::Map map;
    bool services_respond = true;  // clients, target services and sp-replicate
  };
  struct Outcome {
    Response response;    // status 0: there was none
    std::string effects;  // commands, confirmations and audit records
  };

  ReplayBench() {
    for (const NodeId node : {1, 2, 3, 4})
      bench_.agree(map::EnrolKey{node, key_of(node).public_key().text(), "", 1});
    bench_.api.reset();
    state_.map = bench_.member.row;
    state_.map.services.at(self).address = "10.0.0.1:81";
    for (const auto protocol : {map::Protocol::nvmf, map::Protocol::iscsi, map::Protocol::nfs})
      for (const NodeId node : {1, 2}) start_target(state_.map, protocol, node);
    REQUIRE(keys_->save_seeds({key_of(self.node).seed()}).ok());
    member_.changed = [this] { announce_map(); };
  }

  static crypto::KeyPair key_of(NodeId node) {
    return crypto::KeyPair(crypto::Key{static_cast<std::byte>(node)});
  }

  Outcome run(const Request& request) {
    if (std::exchange(is_stale_, false) || member_.row.index != state_.map.index) {
      member_.row = state_.map;
      report();
    }
    start_api();
    Outcome outcome{{.status = 0}};
    api_->handle(request, [&outcome](Response given) { outcome.response = std::move(given); });
    const auto is_answered = [&outcome] { return outcome.response.status != 0; };
    for (io::Duration wait = std::chrono::milliseconds(10);
         wait < std::chrono::hours(1) && !bench_.world.run_until(is_answered, wait); wait *= 2)
      let_services_respond();
    outcome.effects = effects_;
    api_.reset();
    bench_.settle();
    return outcome;
  }
  const map::Map& map() const { return member_.row; }  // as the last request has left it

  // Later requests start from what the last one has left.
  void keep_changes() {
    let_services_respond();
    state_.map = member_.row;
  }
  State& change_state() {
    is_stale_ = true;
    return state_;
  }

 private:
  static constexpr ServiceId self{ServiceKind::mgmt, 1, 1};

  struct FixedDate : io::Clock {
    explicit FixedDate(io::Clock& clock) : clock(clock) {}
    io::Instant now() const override { return clock.now(); }
    int64_t wall_ms() const override { return 1'800'000'000'000; }
    io::Clock& clock;
  };
  struct FixedRandom : io::Random {
    void fill(MutableBytes out) override { std::ranges::fill(out, std::byte{0x5a}); }
  };

  // Only the commands of requests have an author. Those of jobs are never answered.
  struct RecordingMember : FakeMember {
    RecordingMember(io::Host& host, std::string& effects) : FakeMember(host), effects(effects) {}
    void command(const map::Command& command, Callback<void(Result<uint64_t>)> done) override {
      if (command.author() == nullptr) return unanswered.push_back(std::move(done));
      // The text is cut, and has no secrets.
      effects += fmt::format("\t{} {} #{:x}", map::name(command), map::describe(command).arguments,
                             crc32c(map::encode(command)));
      FakeMember::command(command, std::move(done));
    }
    void confirm(uint64_t index, io::Duration timeout, Callback<void(Status)> done) override {
      effects += fmt::format("\tconfirm {}", index);
      FakeMember::confirm(index, timeout, std::move(done));
    }
    std::string& effects;
    std::vector<Callback<void(Result<uint64_t>)>> unanswered;
  };

  struct RecordingAudit : audit::Store {
    RecordingAudit(io::Reactor& reactor, std::string& effects)
        : reactor(reactor), effects(effects) {}
    void append(audit::Chain, audit::Record record) override {
      effects += "\taudit " + record.kind + " " + record.outcome;
      for (const auto& volume : record.volumes) effects += " " + volume.name + "~" + volume.id;
    }
    void tally(audit::Chain chain, audit::Record record) override { append(chain, record); }
    audit::Health health() const override { return {}; }
    uint64_t last_index(audit::Chain) const override { return 0; }
    void read(audit::Query query, std::function<void(Result<audit::Page>)> done) override {
      effects += fmt::format("\tread {},{},{},{},{},{},{},{},{},{}", query.since_ms, query.until_ms,
                             query.token, query.tenant, query.volume, query.call, query.refused,
                             query.limit, query.is_folded, query.cursor);
      reactor.post([done] { done(audit::Page{{{.kind = "start"}}, "next", 1, 2}); });
    }
    void verify(std::vector<std::string> expected,
                std::function<void(Result<std::vector<audit::Verdict>>)> done) override {
      for (const std::string& hash : expected) effects += "\tverify " + hash;
      reactor.post([done] { done(std::vector<audit::Verdict>(1)); });
    }
    io::Reactor& reactor;
    std::string& effects;
  };

  struct DownLinks : MemberLinks {
    explicit DownLinks(io::Reactor& reactor) : reactor(reactor) {}
    uint64_t ask(MemberQuestion, std::function<void(MemberAnswer)> done) override {
      timers.emplace_back(reactor).arm(std::chrono::milliseconds(1),
                                       [done] { done({.text = "it is down"}); });
      return timers.size();
    }
    void stop(uint64_t) override {}
    io::Reactor& reactor;
    std::deque<io::Timer> timers;
  };

  void start_api() {
    effects_.clear();
    member_.commands.clear();
    member_.unanswered.clear();
    ApiOptions options{self, bench_.first, 7, bench_.stored, std::chrono::hours(1)};
    options.access.audit = std::make_shared<RecordingAudit>(host_.reactor, effects_);
    options.access.node_keys = keys_;
    options.access.links = std::make_shared<DownLinks>(host_.reactor);
    api_ = Api::make(host_, member_, std::move(options));
    announce_map();
  }

  void announce_map() {
    if (!api_) return;
    api_->follow_names({});
    api_->map_changed();
  }

  void let_services_respond() {
    if (!state_.services_respond) return;
    map::Map& map = member_.row;
    std::erase_if(map.attachments, [](const auto& row) {
      return row.second.state == map::AttachmentState::detaching ||
             row.second.state == map::AttachmentState::offered;
    });
    for (auto& [key, row] : map.attachments) row.state = map::AttachmentState::ready;
    for (auto& [id, set] : map.sets) set.activated = true;
    map.buckets.erase(wishes_bucket);
    is_stale_ = true;
    report();
    announce_map();
  }

  void report() {
    const map::Map& map = member_.row;
    member_.report_list.clear();
    for (const auto& [id, service] : map.services) {
      if (!service.up) continue;
      member::Report& report = member_.report_list.emplace_back(member::ServiceReport{id}).report;
      report.fenced_index = map.index;
      report.news.requests.is_told = true;
      for (const auto& [number, disk] : map.disks)
        if (disk.server == id) report.disks.push_back({number, 1U << 28, 1U << 20, 1U << 20, 10});
      for (const auto& [volume, row] : map.exports)
        if (service_of_client(row.owner) == id) report.news.target.serving.push_back(volume);
    }
    Usage& usage = bench_.stored->usage = {};
    for (const auto& [id, volume] : map.volumes) usage.held[id] = usage.alone[id] = id * 4096;
  }

  TokenBench bench_;
  State state_;
  bool is_stale_ = true;  // the map of `member_` may differ from it, even at the same index
  std::string effects_;
  io::Host& simulated_ = bench_.host.host();
  FixedDate clock_{simulated_.clock};
  FixedRandom random_;
  io::Host host_{clock_,           simulated_.reactor, random_,
                 simulated_.disks, simulated_.net,     simulated_.log};
  RecordingMember member_{host_, effects_};
  std::shared_ptr<wire::KeyStore> keys_ = std::make_shared<wire::MemoryKeyStore>();
  std::unique_ptr<Api> api_;
};

}  // namespace sp::mgmt::test
