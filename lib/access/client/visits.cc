#include "access/client/visits.h"

#include "access/client/guest.h"

namespace sp::client {

namespace {

// A home whose state was rebuilt gets its visits back within this time.
constexpr auto unlisted_visit_kept = std::chrono::seconds(10);

}  // namespace

Visits::Visits(io::Host& host, member::Options home, Events events)
    : host_(host),
      home_(std::move(home)),
      self_(client_of(home_.self.service.node, home_.self.service.instance)),
      events_(std::move(events)) {}

void Visits::start(member::Options options, const map::Visit& visit) {
  Tie& tie = ties_[visit.owner];
  tie.owner = {nullptr, options.key, options.self};
  tie.visit = visit;
  member::Member::Events events;
  events.map_changed = [this, &tie](const std::vector<map::Change>& changes) {
    tie.is_current = tie.is_current || shows_process(tie.member->map(), tie.owner.self);
    events_.map_changed(tie.owner, changes);
  };
  events.make_report = [this, &tie] {
    member::Report report = events_.make_report(tie.owner);
    report.fenced_index = tie.member->map().index;
    return report;
  };
  tie.member = member::Member::start(host_, std::move(options), std::move(events));
  tie.owner.view = tie.member.get();
}

void Visits::follow(const map::Map& home) {
  for (auto at = home.visits.lower_bound({self_, 0});
       at != home.visits.end() && at->second.client == self_; ++at) {
    const map::Visit& visit = at->second;
    if (ties_.contains(visit.owner)) continue;
    auto options = guest_options(host_, home_, visit);
    if (options.ok())
      start(std::move(options).value(), visit);
    else if (complained_.insert(visit.owner).second)
      host_.log.error("the volumes of another member cannot be attached",
                      {{"why", options.error().message()}});
  }
}

void Visits::drop_ended(const map::Map& home, const std::set<ClusterId>& in_use) {
  const io::Instant now = host_.clock.now();
  for (auto at = ties_.begin(); at != ties_.end();) {
    auto& [cluster, tie] = *at;
    const auto visit = home.visits.find({self_, cluster});
    const bool is_listed = visit != home.visits.end();
    if (is_listed && visit->second.number == tie.visit.number) {
      tie.unlisted_since.reset();
    } else if (!tie.unlisted_since) {
      tie.unlisted_since = now;
    }
    // While it gives leases, the owner counts this client as its guest. They have gaps, because a
    // guest asks for them less often than they run out.
    const bool is_used = in_use.contains(cluster);
    const io::Duration gap = is_used ? limits::beacon_silent_after : io::Duration::zero();
    const bool is_unlisted =
        tie.unlisted_since && now >= tie.member->lease_until() + gap &&
        (is_listed || !is_used || now - *tie.unlisted_since > unlisted_visit_kept);
    if (is_listed && tie.is_current && visit->second.trust != tie.visit.trust) {
      tie.visit.trust = visit->second.trust;
      renew_guest_trust(tie.owner.key, tie.visit);
    }
    const bool has_old_contact =
        is_listed && !tie.is_current &&
        (visit->second.trust != tie.visit.trust || visit->second.beacons != tie.visit.beacons);
    tie.has_ended = tie.has_ended || is_unlisted || has_old_contact;
    if (!tie.has_ended || is_used || tie.commands > 0) {
      ++at;
      continue;
    }
    events_.dropped(cluster);
    at = ties_.erase(at);
  }
  follow(home);
}

void Visits::command(ClusterId owner, const map::Command& command,
                     std::function<void(const Result<uint64_t>&)> done) {
  Tie& tie = ties_.at(owner);
  ++tie.commands;
  tie.member->command(command, [&tie, done = std::move(done)](const Result<uint64_t>& result) {
    --tie.commands;
    done(result);
  });
}

}  // namespace sp::client
