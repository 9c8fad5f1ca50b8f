// Disks of a server: opening, registering, giving up, and clearing away what the map does not want
// on them.
#include <algorithm>

#include "cluster/map/disk_rules.h"
#include "cluster/map/encryption_rules.h"
#include "cluster/map/striping.h"
#include "platform/base/probe.h"
#include "platform/base/reason.h"
#include "platform/io/counted_disk.h"
#include "storage/disk/unlock.h"
#include "storage/serve/columns.h"
#include "storage/serve/kept_sums.h"
#include "storage/serve/repair.h"
#include "storage/serve/splits.h"
#include "storage/server/server_impl.h"
#include "storage/upkeep/pack_pace.h"
#include "storage/upkeep/scrubber.h"

namespace sp::server {

namespace {

struct Opening {
  std::function<void(Result<OpenedDisk>)> done;
  store::Options store_options;
  OpenedDisk opened;
  std::unique_ptr<disk::CipherDisk> disk;
};

constexpr auto pause_while_in_use = std::chrono::milliseconds(200);
// After a power loss a drive may need minutes until the kernel shows it.
constexpr io::Duration late_drive_patience = std::chrono::minutes(10);
constexpr io::Duration late_drive_pause = std::chrono::seconds(5);

void open_store(io::Host& host, const std::shared_ptr<Opening>& work) {
  *work->opened.counts = {};
  work->opened.device = work->disk.get();
  store::Store::open(host, std::move(work->disk), work->store_options,
                     [work](Result<std::unique_ptr<store::Store>> store) {
                       if (store.ok())
                         work->opened.store = std::move(store).value();
                       else
                         work->opened.broken = std::move(store).error();
                       work->done(std::move(work->opened));
                     });
}

}  // namespace

void open_formatted_disk(io::Host& host, const std::string& path,
                         const store::Options& store_options,
                         std::function<void(Result<OpenedDisk>)> done, const disk::Keyring& keys) {
  io::OpenOptions options;
  auto opened = host.disks.open(path, options);
  auto work = std::make_shared<Opening>();
  work->done = std::move(done);
  work->store_options = store_options;
  if (!opened.ok()) {
    auto error = std::make_shared<Error>(std::move(opened).error());
    host.reactor.post([work, error] { work->done(*error); });
    return;
  }
  work->opened.counts = std::make_shared<io::DiskCounts>();
  work->disk =
      disk::stack_on(host, io::count(std::move(opened).value(), work->opened.counts, &host.clock));
  disk::unlock(*work->disk, keys, disk::UnlockFor::writing, [&host, work](const auto& unlocked) {
    const auto& superblock = unlocked.superblock;
    if (!superblock) return work->done(unlocked.status.error());
    work->opened.id = superblock->disk;
    work->opened.cluster = superblock->cluster;
    work->opened.uuid = superblock->uuid;
    work->opened.superblock = *superblock;
    if (!unlocked.status.ok()) {
      work->opened.broken = unlocked.status.error();
      return host.reactor.post([work] {
        work->disk.reset();
        work->done(std::move(work->opened));
      });
    }
    disk::read_state_copy(*work->disk, *superblock, [&host, work](Result<disk::StateCopy> copy) {
      if (copy.ok()) work->opened.copy = std::move(copy).value();
      open_store(host, work);
    });
  });
}

// One that another process has in use is waited for: disks go from one server of a node to another,
// and nobody has to know in which order the two are started.
void ServerImpl::open_disks() {
  opening_ = static_cast<uint32_t>(options_.disk_paths.size());
  opened_at_ = context_.now();
  options_.store.disk_minor_newest = options_.self.versions.disk_minor_newest;
  for (const std::string& path : options_.disk_paths) open_path(path, false);
}

void ServerImpl::open_path(const std::string& path, bool waits) {
  auto done = [this, path, waits, weak = std::weak_ptr<char>(alive_)](Result<OpenedDisk> disk) {
    if (!weak.lock()) return;
    if (!disk.ok() && disk.error().code() == Code::not_found &&
        context_.now() - opened_at_ < late_drive_patience)
      retry_at_[path] = context_.now() + late_drive_pause;
    if (disk.ok() || disk.error().code() != Code::refused) return opened(path, std::move(disk));
    if (!waits)
      host_.log.error("disk cannot be opened yet",
                      {{"path", path}, {"why", disk.error().message()}});
    const auto once_more = std::make_shared<std::function<void()>>([this, path, weak] {
      if (weak.lock()) open_path(path, true);
    });
    host_.reactor.later(pause_while_in_use, [once_more] { (*once_more)(); });
  };
  open_device(path, false, std::move(done));
}

void ServerImpl::retry_paths() {
  for (const auto& [path, when] : std::map(retry_at_)) {
    if (context_.now() < when) continue;
    retry_at_.erase(path);
    ++opening_;
    open_path(path, false);
  }
}

void ServerImpl::opened(const std::string& path, Result<OpenedDisk> opened) {
  --opening_;
  damaged_.erase(path);
  if (opened.ok() && opened->superblock && opened->superblock->keys.in_use())
    encrypted_paths_.insert(path);
  if (!opened.ok()) {
    if (strangers_[path].why != opened.error().message())
      host_.log.error("disk cannot be opened", {{"path", path}, {"why", opened.error().message()}});
    // Which disk it is only its path tells (mgmt/planning/down_reasons.h).
    strangers_[path] = {wire::StrangerKind::unknown, 0, 0, path, opened.error().message()};
  } else if (opened->cluster != options_.self.cluster) {
    refuse_disk(of_other_cluster(identity_of(path, *opened), opened->cluster));
  } else if (opened->broken && opened->broken->code() == Code::not_authorised) {
    note_locked(path, *opened);
  } else if (opened->broken && opened->broken->reason() == Reason::journal_missing) {
    note_journal_missing(path, *opened);
  } else if (opened->store == nullptr) {
    strangers_.erase(path);  // it is not locked or missing any more
    std::string why = why_useless(*opened->broken, opened->id, path);
    host_.log.error("disk cannot be opened", {{"path", path}, {"disk", opened->id}, {"why", why}});
    broken_[opened->id].why = std::move(why);
    broken_[opened->id].path = path;
  } else if (opened->store->damage() != nullptr) {
    take_damaged(path, std::move(opened).value());
  } else {
    // Such a disk comes late, and has not had its time of doubt.
    const bool was_absent = strangers_.erase(path) != 0;
    DiskIdentity identity = identity_of(path, *opened);
    candidates_.emplace(path, Candidate{std::move(identity), std::move(opened).value(),
                                        was_absent ? context_.now() : opened_at_});
  }
  take_candidates();
}

void ServerImpl::take_in(const std::string& path, OpenedDisk opened) {
  auto disk = std::make_shared<LocalDisk>();
  disk->id = opened.id;
  disk->uuid = opened.uuid;
  disk->store = std::move(opened.store);
  if (opened.device != nullptr) disk->journal = opened.device->journal();
  if (context_.map().index != 0) disk->store->allow_thin_objects();
  if (opened.superblock) {
    disk->keeper = std::make_unique<StateKeeper>(host_, context_.state_feed, *disk->store,
                                                 *opened.superblock, opened.copy);
    disk->keeper->on_caught_up = [this, id = disk->id] {
      for (auto& [set, primary] : primaries_)
        if (primary->disk() == id) primary->state_kept();
    };
  }
  map::Disk& row = disk->row;
  row.id = disk->id;
  row.server = options_.self.service;
  row.up = true;
  row.uuid = disk->uuid;
  row.capacity_bytes = disk->store->stats().blocks_total * limits::block_bytes;
  row.device = path;
  if (options_.describe_disk) options_.describe_disk(path, row);
  // Reads of metadata pass, because writes may wait for them.
  if (opened.counts && opened.superblock && !SP_PLANTED_BUG(serve_writes_behind_all_reads))
    opened.counts->windowed_from = opened.superblock->layout.data_offset;
  disk->counts = std::move(opened.counts);
  upkeep::Encrypter* encrypter = nullptr;
  if (options_.disk_keys && opened.device != nullptr) {
    encrypters_[disk->id] = std::make_unique<upkeep::Encrypter>(
        context_, *disk, *opened.device, *opened.superblock, *options_.disk_keys);
    encrypter = encrypters_[disk->id].get();
  }
  if (disk->keeper) {
    disk->scrubber = std::make_shared<upkeep::Scrubber>(context_, *disk, encrypter);
    disk->packing = std::make_shared<upkeep::PackPace>(context_, *disk);
    upkeep::count_errors(*disk, repaired_.erase(path));
  }
  beyond_restoring_.erase(path);
  damage_pasts_.erase(path);
  broken_.erase(disk->id);
  // Replicas of all sets it knows: they hold the promised epochs.
  for (const auto& record : disk->store->sets()) {
    if (!map::is_column(record.set)) disk->replica(host_, record.set);
    note_span(*disk, record.set, record.span);
  }
  host_.log.info("disk opened",
                 {{"disk", disk->id}, {"path", path}, {"sets", disk->replicas.size()}});
  context_.disks.emplace(disk->id, std::move(disk));
  for (const auto& [set, set_row] : context_.map().sets) update_set(set);
  keeper_.disk_opened();
  register_disks();
}

// With the commands that bring it back, where its content cannot be trusted any more. The text
// outlives a reboot, after which the path may lead to another disk.
std::string ServerImpl::why_useless(const Error& error, DiskId id, const std::string& path) const {
  if (error.code() != Code::damaged) return error.message();
  const std::string service = "sp-serve@" + std::to_string(options_.self.service.instance);
  const bool is_encrypted =
      encrypted_paths_.contains(path) || map::encryption_of(context_.map(), id).has_key();
  const char* const options = is_encrypted ? " --encrypt --force-overwrite encrypted-cluster-disk:"
                                           : " --force-overwrite cluster-disk:";
  return error.message() + std::string(map::advice_to_format) + "systemctl stop " + service +
         "; sp-disk-init --id " + std::to_string(id) + options + std::to_string(id) + " " + path +
         "; systemctl start " + service;
}

void ServerImpl::register_disks() {
  std::vector<map::Disk> list;
  for (const auto& [id, disk] : context_.disks) {
    if (!disk->failed) list.push_back(disk->row);
  }
  context_.member.update_disks(std::move(list));
}

void ServerImpl::check_disks() {
  bool fewer = false;
  for (auto& [id, disk] : context_.disks) {
    if (!disk->failed && disk->store->failure().has_value()) {
      disk->failed = fewer = true;
      host_.log.error(
          "disk has failed and is given up",
          {{"disk", id}, {"why", why_useless(*disk->store->failure(), id, disk->row.device)}});
      for (auto it = primaries_.begin(); it != primaries_.end();) {
        if (it->second->disk() != id) {
          ++it;
          continue;
        }
        operations_[it->first] = it->second->stop();
        it = primaries_.erase(it);
      }
    }
    // A map shows that the cluster has left the releases behind which cannot open such a disk.
    if (context_.map().index != 0) {
      if (!disk->failed) disk->store->raise_format();
      disk->store->allow_thin_objects();
    }
    if (disk->failed && !failure_known(*disk) && !disk->failure_in_flight) tell_failure(*disk);
  }
  // Registered again as it was, after a connection was lost, it would be up again.
  if (fewer) register_disks();
  for (auto& [id, disk] : broken_) tell_broken(id, disk);
}

// The map says why one of ours is down that was never opened.
void ServerImpl::tell_broken(DiskId id, BrokenDisk& disk) {
  const auto row = context_.map().disks.find(id);
  if (disk.telling || row == context_.map().disks.end() || row->second.up ||
      row->second.server != options_.self.service || !row->second.failure.empty())
    return;
  const auto self = context_.map().services.find(options_.self.service);
  if (self == context_.map().services.end() || self->second.start_id != options_.self.start_id)
    return;
  disk.telling = true;
  context_.member.command(map::DiskFailed{id, options_.self.start_id, disk.why},
                          [this, id, weak = std::weak_ptr<char>(alive_)](const Result<uint64_t>&) {
                            if (!weak.lock()) return;
                            if (const auto at = broken_.find(id); at != broken_.end())
                              at->second.telling = false;
                          });
}

// What was agreed is no more once this process was declared down and has come back.
bool ServerImpl::failure_known(const LocalDisk& disk) const {
  const auto row = context_.map().disks.find(disk.id);
  if (row == context_.map().disks.end()) return true;
  if (row->second.server != options_.self.service) return true;
  return !row->second.up && !row->second.failure.empty();
}

void ServerImpl::tell_failure(LocalDisk& disk) {
  disk.failure_in_flight = true;
  const std::string why = why_useless(*disk.store->failure(), disk.id, disk.row.device);
  // It is tested, and comes back.
  const map::Command command =
      map::TakeDiskOut{disk.id, options_.self.start_id, why, false, true, host_.clock.wall_ms()};
  context_.member.command(command, [keep = disk.shared_from_this()](const Result<uint64_t>&) {
    keep->failure_in_flight = false;
  });
}

void ServerImpl::sweep() {
  if (context_.map().index == 0) return;
  const std::vector<VolumeId> deleted = std::exchange(deleted_, {});
  former_copies_.tick();
  for (auto& [id, disk] : context_.disks) {
    if (disk->failed || !context_.keeps_up(id)) continue;
    if (!context_.holds(id)) {
      sweep_volumes(*disk, deleted);  // what it follows needs that space
      continue;
    }
    if (!disk->keeper || !disk->keeper->holds_back_sets()) sweep_sets(*disk);
    context_.columns->sweep(*disk);
    sweep_volumes(*disk, deleted);
    choose_sums(context_, *disk);
  }
}

void ServerImpl::sweep_sets(LocalDisk& disk) {
  for (const auto& record : disk.store->sets()) {
    if (map::is_column(record.set)) continue;
    const map::DiskSet* row = context_.row(record.set);
    Replica& replica = disk.replica(host_, record.set);
    if (row == nullptr) {
      // Unknown because deleted, not because our map is behind: ids are never used again.
      if (record.set.group > context_.map().cluster.group_last) continue;
      if (context_.map().groups.count(record.set.group) != 0) continue;
    } else if (const SetSpan span = map::span_of(context_.map(), record.set);
               span != record.span && !SP_PLANTED_BUG(split_disk_removes_both_halves)) {
      // The row says nothing of the objects that other sets have by now.
      if (span.count > record.span.count && !replica.is_changing()) {
        SP_PROBE(serve_set_split_by_map);
        split_to(host_, disk, record.set, span, [](const Status&) {});
      }
      continue;
    } else {
      // A primary may know a newer row than we do, which has us in again. What earlier processes
      // were told is older than the row that knows of this one.
      if (!is_in_row(*row, disk.id) && row->revision > replica.revision() &&
          !removing_sets_.contains({disk.id, record.set}))
        former_copies_.consider(disk, *row);
      continue;
    }
    remove_set(disk, record.set);
  }
}

void ServerImpl::remove_set(LocalDisk& disk, SetId set) {
  const map::DiskSet* const row = context_.row(set);
  const uint64_t revision = row == nullptr ? UINT64_MAX : row->revision;
  if (!context_.holds(disk.id)) return;
  if (!removing_sets_.emplace(disk.id, set).second) return;
  host_.log.info("set is removed from a disk",
                 {{"disk", disk.id}, {"group", set.group}, {"set", set.index}});
  disk.replica(host_, set).remove(revision, [this, id = disk.id, set](Status) {
    removing_sets_.erase({id, set});
  });
}

// `deleted`: volumes and layers, just now; and what was deleted while this server was away, some at
// a time.
void ServerImpl::sweep_volumes(LocalDisk& disk, const std::vector<VolumeId>& deleted) {
  for (const VolumeId id : deleted)
    for (const VolumeId layer : {id, id | map::hole_bit})
      if (disk.store->volumes(layer - 1, 1) == std::vector<VolumeId>{layer})
        remove_if_deleted(disk, layer);
  constexpr size_t count_max = 5000;
  const auto volumes = disk.store->volumes(disk.swept_to, count_max);
  for (const VolumeId volume : volumes) remove_if_deleted(disk, volume);
  disk.swept_to = volumes.size() < count_max ? 0 : volumes.back();
}

void ServerImpl::remove_if_deleted(LocalDisk& disk, VolumeId volume) {
  if (!context_.map().is_deleted(volume)) return;
  if (disk.keeper && disk.keeper->holds_back_freeing(map::layer_of_holes(volume))) {
    held_removals_.emplace(disk.id, volume);
    return;
  }
  if (!removing_volumes_.emplace(disk.id, volume).second) return;
  disk.store->remove_volume(volume, [this, id = disk.id, volume](Status) {
    removing_volumes_.erase({id, volume});
    if ((volume & map::hole_bit) != 0) keeper_.layer_removed(id);
  });
}

// What is dropped here is found again by sweep_volumes().
void ServerImpl::retry_removals() {
  for (const auto& [id, volume] : std::exchange(held_removals_, {})) {
    LocalDisk* const disk = context_.disk(id);
    if (disk != nullptr && context_.holds(id)) remove_if_deleted(*disk, volume);
  }
}

}  // namespace sp::server
