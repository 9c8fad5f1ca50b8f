// Disks that have damaged metadata, and what other servers ask about copies. Lost pages of a slot
// table are restored if possible (upkeep/table_restorer.h). Otherwise, and after other damage, the
// disk returns with outdated copies (upkeep/demoter.h). A journal that is of no use is such damage.
#include "cluster/map/outdated_disks.h"
#include "storage/disk/unlock.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"
#include "storage/server/server_impl.h"
#include "storage/store/discards.h"

namespace sp::server {

namespace {

// A drive that keeps losing pages is not worth another attempt.
constexpr uint32_t restorations_max = 3;
// For the other copies to start. Restoring a page is much cheaper than comparing all objects.
constexpr io::Duration restoring_patience = std::chrono::seconds(5);
// After a power loss the drive of a journal may appear later than the hard disk.
constexpr io::Duration journal_patience = std::chrono::minutes(3);
constexpr int64_t just_served_ms = int64_t{10} * 60 * 1000;  // by its copy of the agreed state

bool is_known_as(const map::Map& map, const DiskIdentity& identity) {
  const auto row = map.disks.find(identity.id);
  return row != map.disks.end() && row->second.uuid == identity.uuid && !judge(map, identity);
}

}  // namespace

void ServerImpl::open_device(const std::string& path, bool reads_whole_table,
                             std::function<void(Result<OpenedDisk>)> done) {
  store::Options options = options_.store;
  options.ignore_saved_index |= reads_whole_table || beyond_restoring_.contains(path);
  if (restorations_[path] < restorations_max && !SP_PLANTED_BUG(serve_gives_up_disk_for_table_page))
    options.tolerates =
        beyond_restoring_.contains(path) ? store::Tolerance::all : store::Tolerance::table_pages;
  if (options.tolerates == store::Tolerance::table_pages &&
      !SP_PLANTED_BUG(serve_gives_up_disk_for_log_page)) {
    done = [this, weak = std::weak_ptr<char>(alive_), path, done](Result<OpenedDisk> disk) {
      if (weak.expired() || !disk.ok() || !disk->broken || disk->broken->code() != Code::damaged)
        return done(std::move(disk));
      // Reading the whole table of a hard disk takes minutes.
      strangers_[path] = {wire::StrangerKind::unknown, 0, 0, path, disk->broken->message()};
      beyond_restoring_.insert(path);
      open_device(path, true, done);
    };
  }
  if (options_.open_disk) return options_.open_disk(host_, path, options, std::move(done));
  open_formatted_disk(host_, path, options, std::move(done));
}

void ServerImpl::take_damaged(const std::string& path, OpenedDisk disk) {
  const bool can_restore = !beyond_restoring_.contains(path);
  host_.log.error(
      can_restore ? "disk has lost pages of its slot table" : "disk has damaged metadata",
      {{"path", path}, {"disk", disk.id}, {"why", disk.store->damage()->error.message()}});
  DamagedDisk& damaged = damaged_[path];
  damaged.identity = identity_of(path, disk);
  damaged.store = std::move(disk.store);
  damaged.counts = disk.counts;
  damaged.device = disk.device;
  if (disk.device != nullptr && disk::journal_lack(*disk.device) != nullptr) {
    damaged.journal = disk.device->journal();
    damaged.demotes_at = context_.now() + journal_patience / context_.tuning.disk_haste;
  }
  upkeep::Demoter::Past& past = damage_pasts_[path];
  past.has_just_served |= damaged.identity.marked_ms > host_.clock.wall_ms() - just_served_ms;
  damaged.demoter = std::make_unique<upkeep::Demoter>(context_, disk.id, *damaged.store, past);
  if (can_restore)
    damaged.restorer = std::make_unique<upkeep::TableRestorer>(context_, disk.id, *damaged.store);
}

void ServerImpl::care_for_damaged() {
  for (auto& [path, disk] : damaged_) {
    if (!disk.store) continue;
    strangers_[path] = {wire::StrangerKind::unknown, 0, 0, path, why_damaged(path, disk)};
    if (!repair(path, disk)) continue;
    disk = {disk.identity};
    retry_at_[path] = context_.now();
  }
}

bool ServerImpl::repair(const std::string& path, DamagedDisk& disk) {
  disk::JournalDisk* const journal = disk.journal;
  const bool is_quiet = !disk.counts || disk.counts->in_flight == 0;
  const bool has_failed = journal != nullptr && journal->has_failed();
  if (journal != nullptr && !has_failed) {
    if (journal->is_changing()) return false;
    if (journal->has_returned()) {
      beyond_restoring_.erase(path);
      return is_quiet;
    }
    if (journal->is_given_up() && disk.demoter->has_rewritten()) {
      journal->end_lack([](const Status&) {});  // after a failure, the disk is opened again
      return false;
    }
  }
  if (has_failed || (disk.restorer ? disk.restorer->is_done() : disk.demoter->is_done())) {
    if (!is_quiet) return false;
    ++restorations_[path];
    repaired_.insert(path);
    return true;
  }
  const io::Instant now = context_.now();
  if (!is_known_as(context_.map(), disk.identity) || now >= context_.member.lease_until())
    return false;
  if (!disk.restorer) {
    if (!disk.demoter->tick() || (journal != nullptr && !is_journal_given_up(disk))) return false;
    // The next opening completes the zone that was being encrypted, which takes no writes.
    if (journal != nullptr && !disk.device->zone_sums().empty()) return is_quiet;
    disk.demoter->rewrite();
    return false;
  }
  if (disk.restorer->obstacle().empty()) disk.demotes_at = now + restoring_patience;
  if (now >= disk.demotes_at && disk.demoter->tick() && disk.restorer->is_idle()) {
    beyond_restoring_.insert(path);
    return true;
  }
  disk.restorer->tick();
  return false;
}

std::string ServerImpl::why_damaged(const std::string& path, const DamagedDisk& disk) const {
  const std::string obstacle = is_known_as(context_.map(), disk.identity)
                                   ? disk.demoter->obstacle()
                                   : "the cluster does not know this disk";
  const bool awaits_journal =
      disk.journal != nullptr && disk.journal->lack() != nullptr && !disk.journal->is_given_up();
  if (obstacle.empty() && !awaits_journal)
    return "its damaged metadata is being repaired from other copies";
  std::string why =
      (awaits_journal ? *disk.journal->lack() : disk.store->damage()->error).message();
  if (obstacle.empty())
    return why + ". Unless the journal is back within a few minutes, other copies repair the disk";
  if (disk.restorer && !disk.restorer->obstacle().empty())
    why += ". The lost pages are not restored: " + disk.restorer->obstacle();
  why += awaits_journal ? ". The disk returns by itself only with that journal: "
                        : ". The disk does not return by itself: ";
  why += obstacle;
  return why_useless(Error(Code::damaged, why), disk.identity.id, path);
}

void ServerImpl::gather() {
  std::vector<SetId> over;
  for (auto& [set, gatherer] : gatherers_) {
    if (gatherer.is_over())
      over.push_back(set);
    else
      gatherer.tick();
  }
  for (const SetId set : over) {
    gatherers_.erase(set);
    update_set(set);
  }
}

void ServerImpl::answer_inspection(const wire::InspectCopy& request,
                                   const Exchange::Answer<wire::InspectCopy>& reply) {
  // The copy may be in the middle of its removal.
  const auto answer = [this, request, reply](wire::InspectCopyReply body, const Buffer&) {
    const map::DiskSet* const row = context_.row(request.set);
    LocalDisk* const disk = context_.disk(request.disk);
    body.is_complete = body.is_complete && row != nullptr && is_in_row(*row, request.disk) &&
                       (disk == nullptr || !disk->replica(host_, request.set).is_changing());
    if (disk != nullptr && request.what == wire::Inspection::blocks &&
        map::is_accepted_source(context_.map(), request.set, request.disk))
      for (const store::WriteRecord& discard : store::known_discards(*disk->store, request.object))
        body.undecided.push_back(serve::to_wire(discard));
    reply(body, {});
  };
  if (LocalDisk* const disk = context_.disk(request.disk); disk && disk->uuid == request.uuid) {
    return serve::answer_inspection(*disk->store, request,
                                    [answer, keep = disk->shared_from_this()](
                                        const auto& body, const Buffer&) { answer(body, {}); });
  }
  for (const auto& [path, disk] : damaged_)
    if (disk.restorer && disk.identity.id == request.disk && disk.identity.uuid == request.uuid &&
        is_known_as(context_.map(), disk.identity))
      return disk.restorer->answer(request, answer);
  reply({}, {});
}

}  // namespace sp::server
