// The links between the management services of simulated clusters, in the place of HTTPS. They
// follow the simulated network. On request they also lose messages, or deliver them late.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "mgmt/system/links.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

struct MemberNet {
  std::vector<Cluster*> clusters;
  bool is_lossy = false;
  std::set<std::string> lost_steps;            // no request of these names arrives
  std::map<std::string, io::Duration> delays;  // requests of these names take so much longer
  std::map<std::string, uint64_t> counts;      // of requests, by the last part of their path
};

class SimLinks final : public mgmt::MemberLinks {
 public:
  SimLinks(MemberNet& net, io::SimHost& own)
      : net_(net), own_(own), world_(net.clusters[0]->world) {}
  ~SimLinks() override {
    for (const auto& [number, call] : open_) call->links = nullptr;
  }

  uint64_t ask(mgmt::MemberQuestion question,
               std::function<void(mgmt::MemberAnswer)> done) override {
    const std::string& path = question.request.path;
    const std::string step = path.substr(path.rfind('/') + 1);
    ++net_.counts[step];
    const auto call =
        std::make_shared<Call>(Call{this, ++last_, std::move(question), std::move(done)});
    open_[last_] = call;
    call->question.request.from = own_.ip();
    if (auto& claim = call->question.request.member) claim->is_proven = true;
    call->target = process_at(call->question.address);
    const bool is_late = net_.is_lossy && world_.random().below(40) == 0;
    if (is_late) end(*call, {Outcome::lost, 0, "the connection broke"});
    const io::Duration delay = net_.delays.contains(step) ? net_.delays.at(step) : io::Duration();
    if (net_.lost_steps.contains(step))
      world_.at(std::chrono::seconds(1), [call] {
        end(*call, {Outcome::lost, 0, "the connection broke"});
      });
    else
      world_.at(
          is_late ? std::chrono::milliseconds(world_.random().below(3000)) : way(world_) + delay,
          [&net = net_, &own = own_, call] { arrive(net, own, call); });
    if (call->question.is_brief)
      world_.at(std::chrono::seconds(2), [call] { end(*call, {Outcome::lost, 0, "no answer"}); });
    return last_;
  }

  void stop(uint64_t number) override {
    if (const auto found = open_.find(number); found != open_.end())
      end(*std::shared_ptr(found->second), {Outcome::lost, 0, "stopped"});
  }

 private:
  using Outcome = mgmt::MemberAnswer::Outcome;
  struct Call {
    SimLinks* links = nullptr;  // null: the caller waits no more
    uint64_t number = 0;
    mgmt::MemberQuestion question;
    std::function<void(mgmt::MemberAnswer)> done;
    Management::Process* target = nullptr;
  };
  // Destroyed unanswered with the service that dies, which resets the connection.
  struct Connection {
    Connection(io::SimWorld& in, std::shared_ptr<Call> of) : world(in), call(std::move(of)) {}
    io::SimWorld& world;
    std::shared_ptr<Call> call;
    bool is_answered = false;
    ~Connection() {
      if (!is_answered) end(*call, {Outcome::lost, 0, "the connection broke"});
    }
  };

  static io::Duration way(io::SimWorld& world) {
    return std::chrono::microseconds(300 + world.random().below(2000));
  }

  Management::Process* process_at(const std::string& address) const {
    for (Cluster* const cluster : net_.clusters) {
      for (Management::Process& process : cluster->management.processes())
        if (address.starts_with(process.host->ip() + ":")) return &process;
    }
    return nullptr;
  }

  static void end(Call& call, mgmt::MemberAnswer answer) {
    SimLinks* const links = std::exchange(call.links, nullptr);
    if (links == nullptr) return;
    const auto both = std::make_shared<std::pair<decltype(call.done), mgmt::MemberAnswer>>(
        std::move(call.done), std::move(answer));
    if (links->own_.alive())
      links->own_.post(links->lifetime_.guard([both] { both->first(std::move(both->second)); }));
    links->open_.erase(call.number);
  }

  static void arrive(MemberNet& net, io::SimHost& own, const std::shared_ptr<Call>& call) {
    io::SimWorld& world = net.clusters[0]->world;
    Management::Process* const target = call->target;
    if (target == nullptr || !world.net().is_up(own.ip(), target->host->ip()))
      return world.at(std::chrono::seconds(1), [call] { end(*call, {.text = "no route"}); });
    if (!target->up) return end(*call, {.text = "connection refused"});
    const auto connection = std::make_shared<Connection>(world, call);
    const bool is_lost = net.is_lossy && world.random().below(40) == 0;
    target->service->api().handle(call->question.request, [connection, is_lost,
                                                           &own](api::Response response) {
      const std::shared_ptr<Call> asked = connection->call;
      if (is_lost || !connection->world.net().is_up(asked->target->host->ip(), own.ip())) return;
      connection->is_answered = true;
      connection->world.at(way(connection->world),
                           [asked, kept = std::make_shared<api::Response>(std::move(response))] {
                             end(*asked, {Outcome::answered, kept->status, kept->body});
                           });
    });
  }

  MemberNet& net_;
  io::SimHost& own_;
  io::SimWorld& world_;
  std::map<uint64_t, std::shared_ptr<Call>> open_;
  uint64_t last_ = 0;
  Lifetime lifetime_;
};

}  // namespace sp::sim
