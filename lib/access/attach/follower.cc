#include "access/attach/follower.h"

#include <algorithm>
#include <vector>

#include "access/attach/sectors.h"
#include "cluster/wire/small_device.h"
#include "platform/io/beat.h"

namespace sp::attach {

using namespace std::chrono_literals;

namespace {

constexpr auto retry_interval = 1s;
// udev opens a device for a moment when it appears, and after each writer.
constexpr auto open_for_a_moment = 1s;
constexpr auto look_soon = 100ms;

}  // namespace

struct Follower::Entry {
  Presenter::Item item;
  map::GlobalId born;
  // Its attachment at the present owner.
  ClusterId owner = 0;
  VolumeId serial = 0;
  ClientId client = 0;
  uint32_t generation = 0;
  uint64_t size_bytes = 0;
  std::string yielded_name;
  std::string path;      // empty until presented
  bool busy = false;     // an operation of the presenter is under way
  bool told = false;     // the cluster knows that it is ready
  bool telling = false;  // its answer to that is awaited
  bool fenced = false;
  bool complained_of_size = false;
  bool complained = false;                // of being in use, or of failing to appear: once
  std::optional<io::Instant> open_since;  // of an attachment that is offered to go

  void note_owner(const Owners::Attached& attached) {
    owner = attached.owner->self.cluster;
    serial = attached.row->volume;
    client = attached.row->client;
    generation = attached.row->generation;
  }
  bool is_made_for(const Owners::Attached& attached) const {
    return born == attached.born && item.generation == attached.row->generation_of_device() &&
           item.read_only == (attached.row->rights == map::Rights::read_only);
  }
};

Follower::Follower(io::Host& host, member::Options options, Presenter& presenter, IdText id_text,
                   WriteOptions writes, std::shared_ptr<Volumes> volumes)
    : host_(host),
      presenter_(presenter),
      id_text_(id_text),
      writes_(writes),
      volumes_(volumes ? std::move(volumes) : std::make_shared<LocalVolumes>(host)),
      retry_(host.reactor),
      owners_(
          host, std::move(options), *volumes_, [this] { look_at_all(); },
          [this](const Owner& owner) { return report_to(owner); }) {
  retry_.arm(io::until_beat(host_.clock, retry_interval), [this] { look_again(); });
}

Follower::~Follower() { *alive_ = false; }

void Follower::describe(meter::Snapshot& snapshot) const {
  volumes_->describe(snapshot);
  if (host_.clock.now() >= owners_.home().lease_until()) return;
  auto& bits = snapshot.service.running_computers;
  for (const auto& [id, service] : owners_.home().map().services)
    if (id.kind == ServiceKind::client && id.instance == 1 && service.up &&
        id.node < 64 * bits.size())
      bits[id.node / 64] |= uint64_t{1} << (id.node % 64);
}

std::vector<Follower::Waiting> Follower::waiting() const {
  std::map<ClusterId, member::Report> reports;
  std::vector<Waiting> found;
  for (const auto& [id, one] : owners_.attached()) {
    const auto entry = entries_.find(id);
    if (entry == entries_.end() || entry->second->fenced) continue;
    const auto [report, is_new] = reports.try_emplace(one.owner->self.cluster);
    if (is_new) report->second = volumes_->report(*one.owner);
    for (const auto& [serial, age_ms] : report->second.requests_waiting)
      if (serial == entry->second->serial)
        found.push_back({id, entry->second->item.name, std::chrono::milliseconds(age_ms)});
  }
  return found;
}

void Follower::give_up(DeviceId id) {
  given_up_.insert(id);
  volumes_->give_up(id);
}

size_t Follower::presented() const {
  size_t count = 0;
  for (const auto& [id, entry] : entries_) count += entry->told;
  return count;
}

std::optional<size_t> Follower::missing() const {
  if (!owners_.knows_home()) return std::nullopt;
  size_t count = owners_.silent_count();
  for (const auto& [id, one] : owners_.attached()) {
    const auto at = entries_.find(id);
    count += !one.row->leaves() && (at == entries_.end() || !at->second->told);
  }
  return count;
}

const Owners::Attached* Follower::attached(DeviceId id) const {
  if (!owners_.knows_home()) return nullptr;
  const auto found = owners_.attached().find(id);
  return found == owners_.attached().end() ? nullptr : &found->second;
}

void Follower::look_again() {
  std::set<ClusterId> in_use;
  for (const auto& [id, entry] : entries_) in_use.insert(entry->owner);
  owners_.drop_ended(in_use);
  look_at_all();
  retry_.arm(io::until_beat(host_.clock, retry_interval), [this] { look_again(); });
}

void Follower::set_paused(bool is_paused) {
  is_paused_ = is_paused;
  look_at_all();
}

void Follower::look_at_all() {
  if (is_paused_ || !owners_.knows_home()) return;
  std::set<DeviceId> ids = owners_.forwarded();
  for (const auto& [id, one] : owners_.attached()) ids.insert(id);
  for (const auto& [id, entry] : entries_) ids.insert(id);
  for (const DeviceId id : ids) look(id);
  presenter_.settled(
      ids, owners_.silent_count() == 0 ? std::nullopt : std::optional(owners_.answered()));
}

void Follower::look(DeviceId id) {
  if (!owners_.knows_home()) return;
  const Owners::Attached* const now = attached(id);
  auto at = entries_.find(id);
  // Also while it is busy, because making a device may read the volume.
  if (at != entries_.end() && now != nullptr) follow_owner(*at->second, *now);
  // That read would never end if its owner is gone.
  if (at != entries_.end() && at->second->path.empty() &&
      (now == nullptr ? !owners_.forwarded().contains(id) : !at->second->is_made_for(*now)))
    volumes_->give_up(id);
  if (leaving_.count(id) != 0 || (at != entries_.end() && at->second->busy)) return;
  if (at == entries_.end()) {
    if (now == nullptr || given_up_.contains(id)) return;
    if (!now->row->leaves() || presenter_.left_behind(id)) return open(id, *now);
    // Nothing is presented here, so nobody can have it open.
    return leave(id, *now);
  }
  Entry& entry = *at->second;
  if (now == nullptr && !entry.fenced && owners_.forwarded().contains(id)) return;
  if (now == nullptr || entry.fenced || !entry.is_made_for(*now)) return withdraw(entry, true);
  if (now->row->leaves()) return withdraw(entry, false);
  entry.open_since.reset();
  if (!entry.told || now->row->state == map::AttachmentState::requested) tell_ready(at->second);
  follow_changes(entry, *now);
}

void Follower::follow_owner(Entry& entry, const Owners::Attached& attached) {
  const bool has_moved =
      entry.owner != attached.owner->self.cluster || entry.serial != attached.row->volume;
  if (!has_moved || entry.fenced || !entry.is_made_for(attached)) return;
  entry.note_owner(attached);
  presenter_.note_owner(entry.item, entry.owner);
  entry.told = entry.telling = false;
  volumes_->follow(*attached.owner, entry.item.volume, options_of(*attached.row));
  host_.log.info("a volume has moved to another member",
                 {{"volume", entry.item.name}, {"to", attached.owner->view->map().cluster.name}});
}

client::VolumeOptions Follower::options_of(const map::Attachment& row) const {
  return {.volume = row.volume,
          .generation = row.generation,
          .read_only = row.rights == map::Rights::read_only,
          .room_wait = writes_.room_wait,
          .shortcuts = writes_.shortcuts};
}

// As in the API, a name that two members have means the volume of the own cluster. Another one is
// shown under its id. It does not get the name back, because users may expect its namesake there.
std::string Follower::choose_name(Entry& entry, const Owners::Attached& attached) const {
  const std::string& name = attached.volume->name;
  const bool is_own = attached.owner->self.cluster == member().map().cluster.id;
  const bool yields = !is_own && (attached.has_namesake || entry.yielded_name == name);
  entry.yielded_name = yields ? name : "";
  return name.empty() || yields ? entry.item.id_text : name;
}

// A new name or size of a volume that stays.
void Follower::follow_changes(Entry& entry, const Owners::Attached& attached) {
  const std::string name = choose_name(entry, attached);
  if (name != entry.item.name) return rename(entry, name);
  follow_size(entry, attached.volume->size_bytes);
}

void Follower::rename(Entry& entry, const std::string& name) {
  entry.busy = true;
  presenter_.rename(entry.item, name,
                    [this, alive = alive_, id = entry.item.volume, wanted = name](Status status) {
                      if (!*alive) return;
                      Entry& renamed = *entries_.at(id);
                      renamed.busy = false;
                      if (status.ok()) {
                        renamed.item.name = wanted;
                        renamed.path = presenter_.path(renamed.item);
                        renamed.told = false;
                        return look(id);
                      }
                      host_.log.warning(
                          "a volume could not be renamed",
                          {{"volume", renamed.item.name}, {"why", status.error().message()}});
                      // The volume that has the wanted name here may in turn wait for the name of
                      // this one.
                      if (status.error().code() == Code::exists && wanted != renamed.item.id_text &&
                          renamed.item.name != renamed.item.id_text)
                        return rename(renamed, renamed.item.id_text);
                      if (const Owners::Attached* const now = attached(id))
                        follow_size(renamed, now->volume->size_bytes);
                    });
}

void Follower::follow_size(Entry& entry, uint64_t size_bytes) {
  if (size_bytes != entry.size_bytes) {
    entry.busy = true;
    entry.size_bytes = size_bytes;
    presenter_.resized(entry.item, [this, alive = alive_, id = entry.item.volume](Status status) {
      if (!*alive) return;
      Entry& resized = *entries_.at(id);
      resized.busy = false;
      if (status.ok()) {
        resized.complained_of_size = false;
        return look(id);
      }
      resized.size_bytes = 0;  // no volume's: it is tried again
      if (!std::exchange(resized.complained_of_size, true))
        host_.log.warning("a volume's new size cannot be shown yet; trying again",
                          {{"volume", resized.item.name}, {"why", status.error().message()}});
    });
  }
}

member::Report Follower::report_to(const Owner& owner) const {
  member::Report report = volumes_->report(owner);
  auto& troubles = report.news.target.troubles;
  for (const auto& [id, entry] : entries_)
    if (entry->complained_of_size && entry->owner == owner.self.cluster &&
        troubles.size() < wire::report_troubles_max)
      troubles.push_back(wire::small_device_trouble(entry->serial));
  return report;
}

void Follower::open(DeviceId id, const Owners::Attached& attached) {
  const map::Attachment& row = *attached.row;
  const map::Volume& volume = *attached.volume;
  const auto made = std::make_shared<Entry>();
  Entry& entry = *made;
  entry.item = {.volume = id,
                .id_text = id_text_(attached.born.cluster, attached.born.serial),
                .read_only = row.rights == map::Rights::read_only,
                .generation = row.generation_of_device(),
                .sector_bytes = sector_bytes_of(attached.owner->view->map(), volume)};
  entry.item.name = choose_name(entry, attached);
  entry.item.guest = guest_view(entry.item.id_text, volume.tags, entry.item.generation);
  entry.item.guest.name = entry.item.name;
  entry.item.guest.discard_granularity_bytes = discard_granularity_of(volume.tags);
  entry.born = attached.born;
  entry.note_owner(attached);
  presenter_.note_owner(entry.item, entry.owner);
  // The device of an earlier process may have an earlier size.
  entry.size_bytes = presenter_.left_behind(id) ? 0 : volume.size_bytes;
  entry.busy = true;
  entries_[id] = made;
  auto opened = volumes_->open(*attached.owner, id, options_of(row),
                               [this, alive = alive_, id, weak = std::weak_ptr(made)] {
                                 const auto fenced = weak.lock();
                                 if (!*alive || !fenced) return;
                                 fenced->fenced = true;
                                 // In a turn of its own: withdrawing destroys the volume that is
                                 // calling.
                                 host_.reactor.post([this, alive, id] {
                                   if (*alive) look(id);
                                 });
                               });
  presenter_.present(
      entry.item, std::move(opened), [this, alive = alive_, id](Result<std::string> path) {
        if (!*alive) return;
        Entry& presented = *entries_.at(id);
        presented.busy = false;
        if (!path.ok()) {
          host_.log.error("a volume could not be attached; trying again",
                          {{"volume", presented.item.name}, {"why", path.error().message()}});
          entries_.erase(id);
          return;
        }
        presented.path = *path;
        host_.log.info(
            "attached",
            {{"volume", presented.item.name}, {"at", *path}, {"generation", presented.generation}});
        look(id);
      });
}

void Follower::withdraw(Entry& entry, bool force) {
  entry.busy = true;
  presenter_.withdraw(
      entry.item, force, [this, alive = alive_, id = entry.item.volume](Status status) {
        if (!*alive) return;
        Entry& withdrawn = *entries_.at(id);
        withdrawn.busy = false;
        if (!status.ok()) {
          const Owners::Attached* const now = attached(id);
          if (now != nullptr && now->row->state == map::AttachmentState::offered &&
              status.error().code() == Code::refused)
            return decline(withdrawn, status.error());
          if (!std::exchange(withdrawn.complained, true))
            host_.log.warning("a volume cannot be detached yet; trying again",
                              {{"volume", withdrawn.item.name}, {"why", status.error().message()}});
          // Its users may keep it for a long time.
          if (now != nullptr && !withdrawn.fenced && withdrawn.is_made_for(*now))
            follow_changes(withdrawn, *now);
          return;
        }
        host_.log.info("detached", {{"volume", withdrawn.item.name}});
        entries_.erase(id);
        look(id);  // tells the cluster, or attaches anew under another generation
      });
}

// Until the answer is there the device is left alone: else it could go though it is said to stay.
void Follower::decline(Entry& entry, const Error& why) {
  const io::Instant now = host_.clock.now();
  if (!entry.open_since) entry.open_since = now;
  if (now - *entry.open_since < open_for_a_moment)
    return retry_.arm(look_soon, [this] { look_again(); });
  host_.log.info("a volume stays attached", {{"volume", entry.item.name}, {"why", why.message()}});
  entry.open_since.reset();
  entry.busy = true;
  owners_.command(entry.owner, map::AttachmentKept{entry.serial, entry.client, entry.generation},
                  [this, alive = alive_, id = entry.item.volume](const Result<uint64_t>& result) {
                    if (!*alive) return;
                    entries_.at(id)->busy = false;
                    if (result.ok()) look(id);
                  });
}

// Until the answer is there nothing is presented anew: the word of its leaving could come after.
void Follower::leave(DeviceId id, const Owners::Attached& attached) {
  const map::Attachment& row = *attached.row;
  leaving_.insert(id);
  owners_.command(attached.owner->self.cluster,
                  map::AttachmentGone{row.volume, row.client, row.generation},
                  [this, alive = alive_, id](const Result<uint64_t>& result) {
                    if (!*alive) return;
                    leaving_.erase(id);
                    // It is to stay after all. Else the map says what is next.
                    if (!result.ok() && result.error().code() == Code::stale) look(id);
                  });
}

// One word at a time: else each change of the map would repeat all that are on their way.
void Follower::tell_ready(const std::shared_ptr<Entry>& entry) {
  if (std::exchange(entry->telling, true)) return;
  entry->told = true;
  owners_.command(
      entry->owner,
      map::AttachmentReady{entry->serial, entry->client, entry->generation, entry->path},
      [this, alive = alive_, entry](const Result<uint64_t>& result) {
        if (!*alive) return;
        entry->telling = false;
        if (result.ok()) return look(entry->item.volume);  // it may have been asked again
        // After a refusal the map says what is next. Else the outcome is unknown: say it again.
        const Code code = result.error().code();
        if (code != Code::stale && code != Code::not_found) entry->told = false;
      });
}

}  // namespace sp::attach
