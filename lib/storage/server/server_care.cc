// Disks that are tested, opened anew and scrubbed, and what is told of them.
#include <algorithm>

#include "storage/server/server_impl.h"

namespace sp::server {

namespace {

uint64_t us(io::Duration time) {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}

}  // namespace

void ServerImpl::care_for_disks() {
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed || !disk->scrubber) continue;
    disk->scrubber->tick();
    disk->packing->tick();
  }
  care_for_damaged();
  gather();
  guard_.tick();
  if (!is_stopping_) journal_guard_.tick();
}

void ServerImpl::keep_state() {
  uint64_t needed = UINT64_MAX;
  for (const auto& [id, disk] : context_.disks) {
    if (!disk->keeper) continue;
    disk->keeper->tick(!disk->failed && context_.keeps_up(id));
    needed = std::min(needed, disk->keeper->needed());
  }
  context_.state_feed.tick(needed);
}

// Of one whose store has failed, and has said so to all who had asked it: nobody refers to it, and
// nothing is on its way to the device or back. It may go.
bool ServerImpl::is_at_rest(const std::shared_ptr<LocalDisk>& disk) {
  if (disk.use_count() > 1 || disk->failure_in_flight ||
      (disk->counts && disk->counts->in_flight > 0))
    return false;
  for (const auto& [set, replica] : disk->replicas)
    if (!replica->open_work().empty()) return false;
  return true;
}

void ServerImpl::open_anew(DiskId id, const DiskGuard::Opened& done) {
  if (std::ranges::any_of(damaged_, [id](const auto& row) { return row.second.identity.id == id; }))
    return done(Error(Code::transient, "its metadata is being repaired"));
  std::string path;
  bool reads_whole_table = false;
  if (const auto found = context_.disks.find(id); found != context_.disks.end()) {
    if (!is_at_rest(found->second))
      return done(Error(Code::transient, "what was asked of it has not ended"));
    path = found->second->row.device;
    reads_whole_table = found->second->store->has_failed_by_damage();
    broken_[id] = {found->second->store->failure()->message(), path};
    encrypters_.erase(id);
    context_.disks.erase(found);
  } else if (const auto broken = broken_.find(id); broken != broken_.end()) {
    path = broken->second.path;
  }
  if (path.empty())
    return done(
        Error(Code::not_found, "this server knows no device that has disk " + std::to_string(id)));
  ++opening_;
  const auto opened_anew = [this, weak = std::weak_ptr<char>(alive_), id, path,
                            done](Result<OpenedDisk> result) {
    if (!weak.lock()) return;
    Status status;
    if (!result.ok())
      status = Status(result.error());
    else if (result->id != id)
      status = Error(Code::not_found, "disk " + std::to_string(result->id) + " is in its place");
    else if (result->store == nullptr)
      status = Error(result->broken->code(), why_useless(*result->broken, id, path));
    opened(path, std::move(result));
    done(status);
  };
  open_device(path, reads_whole_table, opened_anew);
}

void ServerImpl::report_care(member::Report& report) const {
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed || !disk->keeper || !disk->scrubber) continue;
    const disk::DiskNotes& notes = disk->keeper->notes();
    wire::DiskNews news;
    news.disk = id;
    news.latency_us = us(guard_.latency(*disk));
    news.verdict = guard_.verdict(id);
    news.errors = notes.errors;
    news.blocks_repaired = notes.blocks_repaired;
    news.blocks_lost = notes.blocks_lost;
    news.state_index = disk->keeper->index();
    news.scrub_begun_ms = notes.scrub_begun_ms;
    news.scrub_ended_ms = notes.scrub_ended_ms;
    news.scrub_bytes = notes.scrub_bytes;
    news.scrub_bytes_all = disk->store->space().blocks_used * limits::block_bytes;
    news.scrub_bytes_per_second = disk->scrubber->bytes_per_second();
    news.runs_per_mib = runs_per_mib(*disk->store);
    news.is_packing = disk->packing->is_forced();
    if (disk->journal != nullptr) {
      disk::JournalState state = disk->journal->state();
      news.journal = {std::move(state.path), state.bytes, state.bytes_used,
                      std::move(state.problem)};
    }
    report.news.disks.push_back(news);
    for (const wire::LostRange& range : disk->scrubber->lost(wire::report_lost_max))
      report.news.lost.push_back(range);
  }
}

}  // namespace sp::server
