#include "mgmt/service/mgmt_service.h"

#include "access/client/servers.h"
#include "access/client/volume.h"
#include "mgmt/planning/usage.h"
#include "mgmt/service/dispatch.h"

namespace sp::mgmt {

MgmtService::MgmtService(io::Host& host, member::Options options, std::string token,
                         std::chrono::milliseconds keep_deleted, SeriesPlaces series, Access access,
                         std::function<Result<uint8_t>()> claim_instance)
    : clock_(host.clock) {
  options.with_buckets = true;
  const ServiceId self = options.self.service;
  const uint64_t start_id = options.self.start_id;
  auto servers = client::make_servers(host, options.key, options.self);
  member::Member::Events events;
  events.map_changed = [this](const std::vector<map::Change>& changes) {
    api_->follow_names(changes);
    api_->map_changed();
  };
  // Nothing here acts on the map by itself, so all of it is in force as soon as it is known.
  events.make_report = [this, servers] {
    return member::Report{.fenced_index = member_->map().index,
                          .unreachable = servers->unreachable()};
  };
  member_ = member::Member::start(host, options, std::move(events));
  std::shared_ptr<UsageCount> usage = UsageCount::make(host, *member_, servers);
  api_ = Api::make(
      host, *member_,
      {self, std::move(token), start_id, std::move(usage), keep_deleted, std::move(series),
       std::move(access), std::move(servers), std::move(claim_instance), std::move(options)});
}

void MgmtService::handle(Request request, Callback<void(Response)> done) {
  if (const Call* const call = call_of(request); call != nullptr && call->has(waits_for_clients))
    return api_->handle(std::move(request), std::move(done));
  const uint64_t id = ++request_last_;
  pending_.emplace(id, Pending{clock_.now(), std::move(done)});
  api_->handle(std::move(request), [this, id](Response response) {
    pending_.extract(id).mapped().done.call_once(std::move(response));
  });
}

void MgmtService::describe(meter::Snapshot& snapshot) const {
  const io::Instant now = clock_.now();
  snapshot.service.is_active = api_->core().in_place();
  snapshot.service.has_quorum = now < member_->lease_until() || member_->looks_on();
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

}  // namespace sp::mgmt
