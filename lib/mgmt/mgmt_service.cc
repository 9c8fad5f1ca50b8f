#include "mgmt/mgmt_service.h"

#include "access/client/servers.h"
#include "access/client/volume.h"
#include "mgmt/forecast.h"
#include "mgmt/usage.h"

namespace sp::api {

MgmtService::MgmtService(io::Host& host, member::Options options, std::string token,
                         std::chrono::milliseconds keep_deleted, SeriesPlaces series, Access access)
    : clock_(host.clock), self_(options.self) {
  options.with_buckets = true;
  const ServiceId self = options.self.service;
  const uint64_t start_id = options.self.start_id;
  auto servers = client::make_servers(host, options.key, options.self);
  member::Member::Events events;
  events.map_changed = [this](const std::vector<map::Change>& changes) {
    api_->follow_names(changes);
    api_->map_changed();
    if (on_map_changed) on_map_changed();
  };
  // Nothing here acts on the map by itself, so all of it is in force as soon as it is known.
  events.make_report = [this, servers] {
    return member::Report{.fenced_index = member_->map().index,
                          .unreachable = servers->unreachable()};
  };
  member_ = member::Member::start(host, std::move(options), std::move(events));
  std::shared_ptr<UsageCount> usage = UsageCount::make(host, *member_, servers);
  usage_ = usage;
  api_ = Api::make(host, *member_,
                   {self, std::move(token), start_id, std::move(usage), keep_deleted,
                    std::move(series), std::move(access), std::move(servers)});
}

void MgmtService::handle(Request request, Callback<void(Response)> done) {
  // VolumesReassignWait and the like take as long as their clients do.
  if (request.path.find("Wait") != std::string::npos)
    return api_->handle(std::move(request), std::move(done));
  const uint64_t id = ++request_last_;
  pending_.emplace(id, Pending{clock_.now(), std::move(done)});
  api_->handle(std::move(request), [this, id](Response response) {
    pending_.extract(id).mapped().done.call_once(std::move(response));
  });
}

// A count asks every disk set, so it is made only where the whole sizes do not fit.
void MgmtService::ask_room_for_move(VolumeId volume,
                                    const std::function<void(Result<uint64_t>)>& done) {
  using Reports = Result<Forecast::Reports>;
  const auto judge = [this, volume](const Reports& reports,
                                    const Usage* usage) -> Result<uint64_t> {
    if (!reports.ok()) return reports.error();
    const map::Map& map = member_->map();
    const auto move = map.moves.find(volume);
    if (move == map.moves.end()) return UINT64_MAX;
    return Forecast(map, *reports, usage).allowance(move->second);
  };
  const auto count = [this, judge, done] {
    const auto counter = usage_.lock();
    if (!counter) return;
    counter->ask([this, judge, done](const Usage& usage) {
      const auto then = std::make_shared<std::function<void(const Reports&)>>(
          [judge, done, usage](const Reports& reports) { done(judge(reports, &usage)); });
      member_->reports([then](const Reports& reports) { (*then)(reports); });
    });
  };
  const auto by_sizes = std::make_shared<std::function<void(const Reports&)>>(
      [this, judge, count, done](const Reports& reports) {
        const Result<uint64_t> room = judge(reports, nullptr);
        const bool fits = room.ok() && *room == UINT64_MAX && Forecast::is_at_rest(member_->map());
        fits || !reports.ok() ? done(room) : count();
      });
  member_->reports([by_sizes](const Reports& reports) { (*by_sizes)(reports); });
}

void MgmtService::describe(meter::Snapshot& snapshot) const {
  const map::Map& map = member_->map();
  const auto row = map.services.find(self_.service);
  const io::Instant now = clock_.now();
  snapshot.service.is_active = map.cluster.active_mgmt == self_.service &&
                               row != map.services.end() && row->second.start_id == self_.start_id;
  snapshot.service.has_quorum = now < member_->lease_until();
  snapshot.service.requests = pending_.size();
  if (!pending_.empty())
    snapshot.service.oldest_request_ns =
        static_cast<uint64_t>((now - pending_.begin()->second.since).count());
}

std::string MgmtService::waits_for() const {
  std::string text = api_->open_work();
  const std::string member = member_->waits_for();
  if (!text.empty() && !member.empty()) text += "; ";
  return text + member;
}

}  // namespace sp::api
