#include "access/attach/owners.h"

#include <algorithm>

#include "access/client/guest.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"

namespace sp::attach {

namespace {

// A home whose state was rebuilt gets its visits back within this time.
constexpr auto unlisted_visit_kept = std::chrono::seconds(10);

ClientId client_at(const Owner& owner) {
  return client_of(owner.self.service.node, owner.self.service.instance);
}

}  // namespace

Owners::Owners(io::Host& host, member::Options home, Volumes& volumes,
               std::function<void()> changed)
    : host_(host), home_options_(std::move(home)), volumes_(volumes), changed_(std::move(changed)) {
  home_ = &start(home_options_);
}

Owners::Tie& Owners::start(member::Options options) {
  Tie& tie = ties_[options.self.cluster];
  tie.owner = {nullptr, options.key, options.self};
  options.part = wire::MapPart{};
  member::Member::Events events;
  events.map_changed = [this, &tie](const std::vector<map::Change>& changes) {
    volumes_.map_changed(tie.owner, changes);
    tie.is_current = tie.is_current || client::shows_process(tie.member->map(), tie.owner.self);
    if (!knows_home()) return;
    follow_visits();
    index_attachments();
    changed_();
  };
  events.make_report = [this, &tie] {
    member::Report report = volumes_.report(tie.owner);
    report.fenced_index = tie.member->map().index;
    return report;
  };
  tie.member = member::Member::start(host_, std::move(options), std::move(events));
  tie.owner.view = tie.member.get();
  return tie;
}

bool Owners::knows_home() const {
  return home_->is_current && std::ranges::none_of(ties_, [](const auto& entry) {
           return entry.second.is_current && entry.second.member->map().index == 0;
         });
}

size_t Owners::silent_count() const {
  return static_cast<size_t>(std::ranges::count_if(ties_, [this](const auto& entry) {
    return &entry.second != home_ && !entry.second.is_current;
  }));
}

void Owners::follow_visits() {
  if (home_options_.self.service.instance != 1) return;
  for (const auto& [key, visit] : home().map().visits) {
    if (visit.client != client_at(home_->owner) || ties_.contains(visit.owner)) continue;
    auto options = client::guest_options(host_, home_options_, visit);
    if (options.ok())
      start(std::move(options).value()).visit = visit;
    else if (complained_.insert(visit.owner).second)
      host_.log.error("the volumes of another member cannot be attached",
                      {{"why", options.error().message()}});
  }
}

void Owners::drop_ended(const std::set<ClusterId>& in_use) {
  if (ties_.size() == 1) return;
  const io::Instant now = host_.clock.now();
  for (auto at = ties_.begin(); at != ties_.end();) {
    auto& [cluster, tie] = *at;
    const auto visit = home().map().visits.find({client_at(home_->owner), cluster});
    const bool is_listed = visit != home().map().visits.end();
    if (&tie == home_ || (is_listed && visit->second.number == tie.visit.number)) {
      tie.unlisted_since.reset();
    } else if (!tie.unlisted_since) {
      tie.unlisted_since = now;
    }
    // With a lease, the owner still counts this client as its guest.
    const bool is_unlisted =
        tie.unlisted_since && now >= tie.member->lease_until() &&
        (is_listed || !in_use.contains(cluster) || now - *tie.unlisted_since > unlisted_visit_kept);
    if (is_listed && tie.is_current && visit->second.trust != tie.visit.trust) {
      tie.visit.trust = visit->second.trust;
      client::renew_guest_trust(tie.owner.key, tie.visit);
    }
    const bool has_old_contact =
        is_listed && !tie.is_current &&
        (visit->second.trust != tie.visit.trust || visit->second.beacons != tie.visit.beacons);
    tie.has_ended = tie.has_ended || is_unlisted || has_old_contact;
    if (!tie.has_ended || in_use.contains(cluster) || tie.commands > 0) {
      ++at;
      continue;
    }
    volumes_.forget(cluster);
    at = ties_.erase(at);
  }
  follow_visits();
  index_attachments();
}

// A volume that was born in the own cluster has its serial, as in earlier versions. No serial has
// the highest bit.
DeviceId Owners::device_of(const map::GlobalId& born, VolumeId serial) const {
  if (home_options_.self.service.instance != 1) return serial;
  if (born.cluster == home().map().cluster.id) return born.serial;
  return static_cast<DeviceId>(mix64(mix64(born.cluster) + born.serial)) | map::hole_bit;
}

void Owners::note_moves(const map::GlobalId& born, uint32_t moves) {
  if (moves > 0 && is_newest(born, moves)) moves_seen_[born] = moves;
}

bool Owners::is_newest(const map::GlobalId& born, uint32_t moves) const {
  const auto seen = moves_seen_.find(born);
  return seen == moves_seen_.end() || moves >= seen->second;
}

void Owners::index_attachments() {
  // Only the old map of a silent owner can show a volume where it is no more. A volume whose new
  // owner was forgotten comes back with its old count.
  const io::Instant now = host_.clock.now();
  const auto is_silent = [now](const auto& tie) { return now >= tie.second.member->lease_until(); };
  if (std::ranges::none_of(ties_, is_silent)) moves_seen_.clear();
  std::vector<Attached> rows;
  std::vector<const map::Forward*> forwards;
  for (const auto& [cluster, tie] : ties_) {
    if (!tie.is_current || tie.has_ended) continue;
    const map::Map& map = tie.member->map();
    for (const auto& [key, row] : map.attachments) {
      if (row.client != client_at(tie.owner)) continue;
      const auto volume = map.volumes.find(row.volume);
      if (volume == map.volumes.end() || volume->second.transit != 0) continue;
      rows.push_back({&tie.owner, &row, &volume->second, map::born_of(map, row.volume)});
      note_moves(rows.back().born, volume->second.moves);
    }
    for (const auto& [key, row] : map.forwards) {
      if (row.client != client_at(tie.owner)) continue;
      forwards.push_back(&row);
      note_moves({row.born_in, row.born_as}, row.moves);
    }
  }
  const std::map<DeviceId, Attached> before = std::exchange(attached_, {});
  for (const Attached& one : rows) {
    if (!is_newest(one.born, one.volume->moves)) continue;
    const DeviceId device = device_of(one.born, one.volume->id);
    const auto [at, is_new] = attached_.try_emplace(device, one);
    if (is_new) continue;
    if (const auto had = before.find(device); had != before.end() && had->second.born == one.born)
      at->second = one;
    if (collided_.insert(device).second)
      host_.log.error(
          "two volumes of other members need the same device number; attach one of "
          "them to another host",
          {{"volume", one.volume->name}});
  }
  forwarded_.clear();
  for (const map::Forward* const row : forwards)
    forwarded_.insert(device_of({row->born_in, row->born_as}, row->volume));
}

void Owners::command(ClusterId owner, const map::Command& command,
                     std::function<void(const Result<uint64_t>&)> done) {
  Tie& tie = ties_.at(owner);
  ++tie.commands;
  tie.member->command(command, [&tie, done = std::move(done)](const Result<uint64_t>& result) {
    --tie.commands;
    done(result);
  });
}

}  // namespace sp::attach
