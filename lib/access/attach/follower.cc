#include "access/attach/follower.h"

#include <vector>

#include "access/attach/sectors.h"
#include "platform/base/client_id.h"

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
  uint32_t generation = 0;
  uint64_t size_bytes = 0;
  std::string path;      // empty until presented
  bool busy = false;     // an operation of the presenter is under way
  bool told = false;     // the cluster knows that it is ready
  bool telling = false;  // its answer to that is awaited
  bool fenced = false;
  bool complained_of_size = false;
  bool complained = false;                // of being in use, or of failing to appear: once
  std::optional<io::Instant> open_since;  // of an attachment that is offered to go
};

Follower::Follower(io::Host& host, member::Options options, Presenter& presenter, IdText id_text,
                   WriteOptions writes, std::shared_ptr<Volumes> volumes)
    : host_(host),
      presenter_(presenter),
      id_text_(id_text),
      writes_(writes),
      client_(client_of(options.self.service.node, options.self.service.instance)),
      self_(options.self),
      volumes_(std::move(volumes)),
      retry_(host.reactor) {
  if (!volumes_) volumes_ = std::make_shared<LocalVolumes>(host, options.key, options.self);
  options.part = wire::MapPart{};
  member::Member::Events events;
  events.map_changed = [this](const std::vector<map::Change>& changes) {
    volumes_->map_changed(*member_, changes);
    look_at_all();
  };
  events.make_report = [this] { return report(); };
  member_ = member::Member::start(host, std::move(options), std::move(events));
  retry_.arm(retry_interval, [this] { look_again(); });
}

Follower::~Follower() { *alive_ = false; }

void Follower::describe(meter::Snapshot& snapshot) const { volumes_->describe(*member_, snapshot); }

size_t Follower::presented() const {
  size_t count = 0;
  for (const auto& [id, entry] : entries_) count += entry->told;
  return count;
}

std::optional<size_t> Follower::missing() const {
  if (!map_is_current_) return std::nullopt;
  size_t count = 0;
  for (const auto& [key, row] : member_->map().attachments) {
    if (row.client != client_ || row.leaves()) continue;
    const auto at = entries_.find(row.volume);
    count += at == entries_.end() || !at->second->told;
  }
  return count;
}

void Follower::look_again() {
  look_at_all();
  retry_.arm(retry_interval, [this] { look_again(); });
}

bool Follower::map_is_current() {
  if (map_is_current_) return true;
  const auto& services = member_->map().services;
  const auto self = services.find(self_.service);
  map_is_current_ = self != services.end() && self->second.start_id == self_.start_id;
  return map_is_current_;
}

void Follower::look_at_all() {
  if (member_ == nullptr || member_->map().index == 0 || !map_is_current()) return;
  std::vector<VolumeId> ids;
  for (const auto& [key, row] : member_->map().attachments) {
    if (row.client == client_) ids.push_back(row.volume);
  }
  for (const auto& [id, entry] : entries_) {
    if (member_->map().attachment(id, client_) == nullptr) ids.push_back(id);
  }
  const std::set<VolumeId> attached(ids.begin(), ids.end());
  for (const VolumeId id : ids) look(id);
  presenter_.settled(attached);
}

void Follower::look(VolumeId id) {
  const map::Map& map = member_->map();
  const map::Attachment* row = map.attachment(id, client_);
  const auto volume = map.volumes.find(id);
  auto at = entries_.find(id);
  if (leaving_.count(id) != 0 || (at != entries_.end() && at->second->busy)) return;
  const bool wanted = row != nullptr && volume != map.volumes.end() && !row->leaves();
  if (at == entries_.end()) {
    const bool in_use = row != nullptr && volume != map.volumes.end() && presenter_.left_behind(id);
    if (wanted || in_use) return open(*row, volume->second);
    // Nothing is presented here, so nobody can have it open.
    if (row != nullptr) leave(*row);
    return;
  }
  Entry& entry = *at->second;
  const bool stale = row == nullptr || row->generation != entry.generation || entry.fenced ||
                     (row->rights == map::Rights::read_only) != entry.item.read_only;
  if (stale) return withdraw(entry, true);
  if (!wanted) return withdraw(entry, false);
  entry.open_since.reset();
  if (!entry.told || row->state == map::AttachmentState::requested) tell_ready(at->second);
  follow_changes(entry, volume->second);
}

// A new name or size of a volume that stays.
void Follower::follow_changes(Entry& entry, const map::Volume& volume) {
  const std::string name = volume.name.empty() ? entry.item.id_text : volume.name;
  if (name != entry.item.name) {
    entry.busy = true;
    presenter_.rename(entry.item, name,
                      [this, alive = alive_, id = entry.item.volume, wanted = name](Status status) {
                        if (!*alive) return;
                        Entry& renamed = *entries_.at(id);
                        renamed.busy = false;
                        if (!status.ok())
                          return host_.log.warning(
                              "a volume could not be renamed",
                              {{"volume", renamed.item.name}, {"why", status.error().message()}});
                        renamed.item.name = wanted;
                        renamed.path = presenter_.path(renamed.item);
                        renamed.told = false;
                        look(id);
                      });
    return;
  }
  if (volume.size_bytes != entry.size_bytes) {
    entry.busy = true;
    entry.size_bytes = volume.size_bytes;
    presenter_.resized(entry.item, [this, alive = alive_, id = entry.item.volume](Status status) {
      if (!*alive) return;
      Entry& resized = *entries_.at(id);
      resized.busy = false;
      if (status.ok()) {
        resized.complained_of_size = false;
        return;
      }
      resized.size_bytes = 0;  // no volume's: it is tried again
      if (!std::exchange(resized.complained_of_size, true))
        host_.log.warning("a volume's new size cannot be shown yet; trying again",
                          {{"volume", resized.item.name}, {"why", status.error().message()}});
    });
  }
}

void Follower::open(const map::Attachment& row, const map::Volume& volume) {
  const auto made = std::make_shared<Entry>();
  Entry& entry = *made;
  entry.item = {.volume = volume.id,
                .name = volume.name,
                .id_text = id_text_(member_->map().cluster.id, volume.id),
                .read_only = row.rights == map::Rights::read_only,
                .generation = row.generation,
                .sector_bytes = sector_bytes_of(member_->map(), volume)};
  if (entry.item.name.empty()) entry.item.name = entry.item.id_text;
  entry.item.guest = guest_view(entry.item.id_text, volume.tags, row.generation);
  entry.item.guest.name = entry.item.name;
  entry.generation = row.generation;
  entry.size_bytes = volume.size_bytes;
  entry.busy = true;
  entries_[volume.id] = made;
  const client::VolumeOptions options{.volume = volume.id,
                                      .generation = row.generation,
                                      .read_only = entry.item.read_only,
                                      .room_wait = writes_.room_wait,
                                      .direct_writes = writes_.direct_writes};
  auto opened = volumes_->open(*member_, options,
                               [this, alive = alive_, id = volume.id, generation = row.generation] {
                                 if (!*alive) return;
                                 const auto at = entries_.find(id);
                                 if (at == entries_.end() || at->second->generation != generation)
                                   return;
                                 at->second->fenced = true;
                                 // In a turn of its own: withdrawing destroys the volume that is
                                 // calling.
                                 host_.reactor.post([this, alive, id] {
                                   if (*alive) look(id);
                                 });
                               });
  presenter_.present(
      entry.item, std::move(opened),
      [this, alive = alive_, id = volume.id](Result<std::string> path) {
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
          const map::Attachment* const row = member_->map().attachment(id, client_);
          if (row != nullptr && row->state == map::AttachmentState::offered &&
              status.error().code() == Code::refused)
            return decline(withdrawn, status.error());
          if (!std::exchange(withdrawn.complained, true))
            host_.log.warning("a volume cannot be detached yet; trying again",
                              {{"volume", withdrawn.item.name}, {"why", status.error().message()}});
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
  member_->command(map::AttachmentKept{entry.item.volume, client_, entry.generation},
                   [this, alive = alive_, id = entry.item.volume](const Result<uint64_t>& result) {
                     if (!*alive) return;
                     entries_.at(id)->busy = false;
                     if (result.ok()) look(id);
                   });
}

// Until the answer is there nothing is presented anew: the word of its leaving could come after.
void Follower::leave(const map::Attachment& row) {
  const VolumeId id = row.volume;
  leaving_.insert(id);
  member_->command(map::AttachmentGone{id, client_, row.generation},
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
  member_->command(
      map::AttachmentReady{entry->item.volume, client_, entry->generation, entry->path},
      [this, alive = alive_, entry](const Result<uint64_t>& result) {
        if (!*alive) return;
        entry->telling = false;
        if (result.ok()) return look(entry->item.volume);  // it may have been asked again
        // After a refusal the map says what is next. Else the outcome is unknown: say it again.
        const Code code = result.error().code();
        if (code != Code::stale && code != Code::not_found) entry->told = false;
      });
}

member::Report Follower::report() const {
  member::Report report = volumes_->report();
  report.fenced_index = member_->map().index;
  return report;
}

}  // namespace sp::attach
