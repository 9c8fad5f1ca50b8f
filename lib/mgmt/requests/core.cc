#include "mgmt/requests/core.h"

#include <algorithm>

#include "mgmt/planning/volume_index.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

Core::Core(io::Host& host_in, member::Member& member_in, ApiOptions options_in)
    : host(host_in), member(member_in), options(std::move(options_in)) {}

Core::~Core() {
  tasks.cancel();
  while (!shared_.empty()) {
    const std::shared_ptr<void> newest = std::move(shared_.back().second);
    shared_.pop_back();
  }
}

const VolumeIndex& Core::index() {
  if (!index_)
    index_ = std::make_unique<VolumeIndex>(map());
  else if (!is_followed_)
    *index_ = VolumeIndex(map());
  return *index_;
}

bool Core::active() const {
  if (SP_PLANTED_BUG(api_answers_while_not_active)) return member.map().index != 0;
  return in_place() && has_lease();
}

// The lease is for this start of the service: what an older map says of an earlier one is over.
bool Core::in_place() const {
  const map::Map& map = member.map();
  const auto& active = map.cluster.active_mgmt;
  if (!active || *active != options.self) return false;
  const auto row = map.services.find(*active);
  return row != map.services.end() && row->second.start_id == options.start_id;
}

int64_t Core::time_ms() const {
  const int64_t now_ms = member.time().now_ms;
  if (now_ms > 0) return now_ms;
  // A new leader does not know the time yet, and the clock of this host may be far behind.
  const auto& agreed = member.map().clocks;
  return std::max(host.clock.wall_ms(), agreed.empty() ? 0 : agreed.begin()->second.known_ms);
}

Task<Result<uint64_t>> Core::propose(const map::Command& command) {
  return Task<Result<uint64_t>>::from_callback([&](auto done) { member.command(command, done); });
}

Task<Status> Core::create_bucket(std::string name) {
  if (map().buckets.contains(name)) co_return {};
  SP_AWAIT_VALUE(const Result<uint64_t> created, propose(map::CreateBucket{name}));
  if (!created.ok() && created.error().code() != Code::exists) co_return created.error();
  co_return {};
}

Task<Status> Core::confirm(uint64_t index, io::Duration timeout) {
  return Task<Status>::from_callback([&](auto done) { member.confirm(index, timeout, done); });
}

Task<Result<Reports>> Core::reports() {
  return Task<Result<Reports>>::from_callback([&](auto done) { member.reports(done); });
}

Task<Usage> Core::count_usage() {
  if (!options.usage) return Usage{};
  return Task<Usage>::from_callback([&](auto done) { options.usage->ask(done); });
}

Task<bool> Core::until(std::function<bool()> holds, io::Timeout timeout) {
  return conditions_.until(std::move(holds), timeout);
}

Task<> Core::map_change() {
  return io::best_effort(until([checks = 0]() mutable { return checks++ > 0; }));
}

io::AtExit Core::follow(Follower follower) {
  const auto at = followers_.insert(followers_.end(), std::move(follower));
  return io::AtExit([this, at] { followers_.erase(at); });
}

void Core::tell_followers(const std::vector<map::Change>& changes) {
  names.follow(map(), changes);
  if (!std::exchange(is_followed_, true) || changes.empty()) index_.reset();
  if (index_) index_->follow(map(), changes);
  for (const Follower& follower : followers_) follower(changes);
}

}  // namespace sp::mgmt
