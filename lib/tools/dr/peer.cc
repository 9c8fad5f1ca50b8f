#include "tools/dr/peer.h"

#include <algorithm>

#include "backup/sites/dr_talk.h"
#include "tools/replicate/station.h"

namespace sp::dr {

namespace {

constexpr auto hello_patience = std::chrono::seconds(20);

class StationPeer final : public Peer {
 public:
  StationPeer(vcctl::Cluster& cluster, std::unique_ptr<station::Station> station,
              std::unique_ptr<sites::Caller> caller, io::Duration timeout)
      : cluster_(cluster),
        station_(std::move(station)),
        caller_(std::move(caller)),
        timeout_(timeout) {}

  Status talk_of_terms() override {
    caller_->link().set_patience(timeout_);
    const auto talked = station_->wait(sites::talk_of_terms(*caller_));
    caller_->link().set_patience(sites::link_patience);
    if (!talked.ok()) return talked.error();
    return {};
  }
  Result<sites::Objections> ask_obstacles(
      const std::string& plan, const std::vector<const care::Entity*>& machines) override {
    return station_->wait(sites::ask_obstacles(*caller_, plan, machines));
  }

  sites::Report send(sites::RunOptions options) override {
    Task<sites::Report> report = sites::send_backlog(*caller_, std::move(options));
    // A transfer may take hours. If the lock of the plan is lost, the next change says so.
    const io::Clock& clock = station_->home().host().clock;
    while (report.is_pending()) {
      const io::Instant next = clock.now() + std::chrono::seconds(1);
      station_->run_until([&] { return report.is_done() || clock.now() >= next; });
      if (report.is_pending()) (void)cluster_.keep_lock();
    }
    return report.take();
  }
  Result<std::vector<care::Row>> list(const sites::Listing& listing) override {
    return station_->wait(caller_->list(listing));
  }

 private:
  vcctl::Cluster& cluster_;
  std::unique_ptr<station::Station> station_;
  std::unique_ptr<sites::Caller> caller_;  // goes before the Station
  io::Duration timeout_;
};

}  // namespace

Result<std::unique_ptr<Peer>> dial_by_station(vcctl::Cluster& cluster, const std::string& site) {
  const io::Duration timeout = cluster.remote().timeout;
  SP_TRY(auto station, station::Station::open(cluster.remote(), "sp-dr"));
  SP_TRY(auto caller, station->connect(site, std::min<io::Duration>(timeout, hello_patience)));
  return std::unique_ptr<Peer>(
      std::make_unique<StationPeer>(cluster, std::move(station), std::move(caller), timeout));
}

}  // namespace sp::dr
