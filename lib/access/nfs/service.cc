#include "access/nfs/service.h"

#include <algorithm>

#include "access/client/servers.h"
#include "cluster/map/target_rules.h"

namespace sp::share {

namespace {

constexpr auto tick_interval = std::chrono::milliseconds(25);
// A share that fails on every node goes round ever more slowly.
constexpr uint32_t tries_first = 3, doublings_max = 5;

member::Options as_file_service(member::Options options) {
  options.registration.address = name_of(map::Protocol::nfs);
  return options;
}

}  // namespace

Service::Service(io::Host& host, member::Options options, MakeSteps make_steps)
    : host_(host),
      identity_(options.self),
      self_(client_of(identity_.service.node, identity_.service.instance)),
      make_steps_(std::move(make_steps)),
      servers_(client::make_servers(host, options.key, identity_)),
      member_(member::Member::start(host, as_file_service(std::move(options)),
                                    {[this](const std::vector<map::Change>&) { map_changed(); },
                                     [this] { return report(); }})),
      timer_(host.reactor) {
  timer_.arm(tick_interval, [this] { tick(); });
}

// Volumes go before the Member, though their devices may stay.
Service::~Service() {
  for (const auto& [id, kept] : kept_) {
    kept.keeper->steps().kill_server();
    kept.keeper->steps().abandon();
  }
}

bool Service::is_registered() const {
  const auto& services = member_->map().services;
  const auto row = services.find(identity_.service);
  return row != services.end() && row->second.up && row->second.start_id == identity_.start_id;
}

// Of a share that is this process's.
const map::Attachment* Service::attachment_of(VolumeId volume) const {
  const map::Map& map = member_->map();
  const auto share = map.shares.find(volume);
  if (share == map.shares.end() || share->second.owner != self_ || !is_registered()) return nullptr;
  return map.attachment(volume, self_);
}

// What is lost is silent when this returns: the next report says that the map is in force.
void Service::map_changed() {
  follow();
  for (const auto& [id, kept] : kept_) kept.keeper->steps().map_changed();
  std::erase_if(handed_on_,
                [this](const auto& entry) { return !member_->map().shares.contains(entry.first); });
  take_new();
}

void Service::follow() {
  const map::Map& map = member_->map();
  for (const auto& [id, kept] : kept_) {
    const map::Attachment* const row = attachment_of(id);
    if (row == nullptr || row->generation != kept.generation)
      kept.keeper->leave(true);
    else
      kept.keeper->follow(map.shares.at(id), map.volumes.at(id).size_bytes, member_->lease_until());
  }
}

void Service::take_new() {
  if (stopping_) return;
  const map::Map& map = member_->map();
  for (const auto& [id, share] : map.shares) {
    const map::Attachment* const row = share.owner == self_ ? attachment_of(id) : nullptr;
    if (row == nullptr || kept_.contains(id)) continue;
    const auto before = handed_on_.find(id);
    const uint32_t tries = tries_first << (before == handed_on_.end() ? 0 : before->second);
    auto steps = make_steps_({*member_, servers_, self_, id, row->generation, map.index});
    Kept& kept = kept_[id];
    kept = {row->generation, std::make_unique<Keeper>(host_, std::move(steps), share, tries)};
    kept.keeper->follow(share, map.volumes.at(id).size_bytes, member_->lease_until());
  }
}

void Service::tick() {
  timer_.arm(tick_interval, [this] { tick(); });
  follow();
  const size_t gone = std::erase_if(kept_, [this](const auto& entry) {
    const Keeper& keeper = *entry.second.keeper;
    if (!keeper.gone()) return false;
    uint32_t& count = handed_on_[entry.first];
    count = keeper.handed_on() ? std::min(count + 1, doublings_max) : 0;
    return true;
  });
  if (gone > 0) take_new();
  if (stopped_ && kept_.empty()) stopped_.call_once();
}

void Service::stop(Callback<void()> done) {
  stopping_ = true;
  stopped_ = std::move(done);
  for (const auto& [id, kept] : kept_) kept.keeper->leave(false);
}

void Service::describe(meter::Snapshot& snapshot) const {
  servers_->meters().describe(member_->map(), snapshot);
  snapshot.service.exports = kept_.size();
}

member::Report Service::report() const {
  member::Report report;
  report.fenced_index = member_->map().index;
  report.unreachable = servers_->unreachable();
  report.news.requests = servers_->meters().requests();
  wire::TargetNews& news = report.news.target;
  for (const auto& [id, kept] : kept_) {
    if (kept.keeper->serving()) news.serving.push_back(id);
    if (std::string text = kept.keeper->trouble(); !text.empty())
      news.troubles.push_back({std::move(text)});
    if (const uint64_t age_ms = kept.keeper->steps().health().oldest_request_ms; age_ms > 0)
      report.requests_waiting.emplace_back(id, age_ms);
  }
  return report;
}

}  // namespace sp::share
