#include "access/attach/owners.h"

#include <algorithm>

#include "access/client/guest.h"
#include "platform/base/checksum.h"

namespace sp::attach {

Owners::Owners(io::Host& host, member::Options home, Volumes& volumes,
               std::function<void()> changed, MakeReport make_report)
    : host_(host),
      volumes_(volumes),
      changed_(std::move(changed)),
      make_report_(std::move(make_report)),
      home_{nullptr, home.key, home.self},
      visits_(host, home,
              {[this](const Owner& owner, const std::vector<map::Change>& changes) {
                 map_changed(owner, changes);
               },
               [this](const Owner& owner) { return make_report_(owner); },
               [this](ClusterId owner) { volumes_.forget(owner); }}) {
  home.part = wire::MapPart{};
  member::Member::Events events;
  events.map_changed = [this](const std::vector<map::Change>& changes) {
    is_home_current_ = is_home_current_ || client::shows_process(member_->map(), home_.self);
    map_changed(home_, changes);
  };
  events.make_report = [this] {
    member::Report report = make_report_(home_);
    report.fenced_index = member_->map().index;
    return report;
  };
  member_ = member::Member::start(host_, std::move(home), std::move(events));
  home_.view = member_.get();
}

void Owners::map_changed(const Owner& owner, const std::vector<map::Change>& changes) {
  volumes_.map_changed(owner, changes);
  if (!knows_home()) return;
  if (may_visit()) visits_.follow(home().map());
  index_attachments();
  changed_();
}

bool Owners::knows_home() const {
  return is_home_current_ && home().map().index != 0 &&
         std::ranges::none_of(visits_.ties(), [](const auto& entry) {
           return entry.second.is_current && entry.second.member->map().index == 0;
         });
}

size_t Owners::silent_count() const {
  return static_cast<size_t>(std::ranges::count_if(
      visits_.ties(), [](const auto& entry) { return !entry.second.is_current; }));
}

std::set<ClusterId> Owners::answered() const {
  std::set<ClusterId> members;
  for (const Owner* const owner : current_owners()) members.insert(owner->self.cluster);
  return members;
}

std::vector<const Owner*> Owners::current_owners() const {
  std::vector<const Owner*> owners;
  if (is_home_current_) owners.push_back(&home_);
  for (const auto& [cluster, tie] : visits_.ties()) {
    if (tie.is_current && !tie.has_ended) owners.push_back(&tie.owner);
  }
  return owners;
}

void Owners::drop_ended(const std::set<ClusterId>& in_use) {
  if (visits_.ties().empty() && outdated_.empty()) return;
  visits_.drop_ended(home().map(), in_use);
  index_attachments();
}

// A volume that was born in the own cluster has its serial, as in earlier versions. No serial has
// the highest bit.
DeviceId Owners::device_of(const map::GlobalId& born, VolumeId serial) const {
  if (!may_visit()) return serial;
  if (born.cluster == home().map().cluster.id) return born.serial;
  return static_cast<DeviceId>(mix64(mix64(born.cluster) + born.serial)) | map::hole_bit;
}

// Only the old map of a silent owner can show a volume where it is no more. So a row stays outdated
// while its owner is silent, also if the newer row goes. No count is remembered, because a volume
// whose move was lost comes back with its old count.
void Owners::drop_outdated(std::vector<Attached>& rows,
                           const std::vector<const map::Forward*>& forwards) {
  std::map<map::GlobalId, uint32_t> newest;
  const auto note = [&newest](const map::GlobalId& born, uint32_t moves) {
    if (moves > 0) newest[born] = std::max(newest[born], moves);
  };
  for (const Attached& one : rows) note(one.born, one.volume->moves);
  for (const map::Forward* const row : forwards) note({row->born_in, row->born_as}, row->moves);
  const std::set<RowKey> before = std::exchange(outdated_, {});
  std::erase_if(rows, [&](const Attached& one) {
    const RowKey key{one.owner->self.cluster, one.row->volume, one.row->generation};
    const auto seen = newest.find(one.born);
    const bool is_outdated = (seen != newest.end() && one.volume->moves < seen->second) ||
                             (before.contains(key) && !has_lease(*one.owner));
    if (is_outdated) outdated_.insert(key);
    return is_outdated;
  });
}

bool Owners::has_lease(const Owner& owner) const {
  const member::Member& member =
      &owner == &home_ ? home() : *visits_.ties().at(owner.self.cluster).member;
  return host_.clock.now() < member.lease_until();
}

void Owners::index_attachments() {
  std::vector<Attached> rows;
  std::vector<const map::Forward*> forwards;
  for (const Owner* const owner : current_owners()) {
    const map::Map& map = owner->view->map();
    for (const auto& [key, row] : map.attachments) {
      if (row.client != owner->client()) continue;
      const auto volume = map.volumes.find(row.volume);
      if (volume == map.volumes.end() || volume->second.transit != 0) continue;
      rows.push_back({owner, &row, &volume->second, map::born_of(map, row.volume)});
    }
    for (const auto& [key, row] : map.forwards) {
      if (row.client == owner->client()) forwards.push_back(&row);
    }
  }
  drop_outdated(rows, forwards);
  const std::map<DeviceId, Attached> before = std::exchange(attached_, {});
  for (const Attached& one : rows) {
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
  if (!visits_.ties().empty()) mark_namesakes();
  forwarded_.clear();
  for (const map::Forward* const row : forwards)
    forwarded_.insert(device_of({row->born_in, row->born_as}, row->volume));
}

void Owners::mark_namesakes() {
  std::map<std::string_view, Attached*> by_name;
  for (auto& [device, one] : attached_) {
    Attached& first = *by_name.try_emplace(one.volume->name, &one).first->second;
    if (first.owner != one.owner) first.has_namesake = one.has_namesake = true;
  }
}

void Owners::command(ClusterId owner, const map::Command& command,
                     std::function<void(const Result<uint64_t>&)> done) {
  if (owner != home_.self.cluster) return visits_.command(owner, command, std::move(done));
  member_->command(command, std::move(done));
}

}  // namespace sp::attach
