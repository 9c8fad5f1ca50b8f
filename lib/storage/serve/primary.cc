#include "storage/serve/primary.h"

#include <algorithm>
#include <set>

#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

Primary::Primary(Context& context, LocalDisk& disk, const map::DiskSet& row, uint32_t min_copies,
                 Operations earlier, std::shared_ptr<Fences> fences)
    : context_(context),
      disk_(disk),
      replica_(disk.replica(context.host, row.id)),
      row_(row),
      min_copies_(min_copies),
      operations_(std::move(earlier)),
      fences_(std::move(fences)) {
  layers_ =
      std::make_shared<Layers>(BlockSource(context_, disk_, set()), [this] { retry_parked(); });
  for (const DiskId id : row_.acting) copies_.add(id, true);
}

Primary::~Primary() = default;

void Primary::start(std::unique_ptr<SetUpkeep> upkeep) {
  upkeep_ = std::move(upkeep);
  drive();
}

bool Primary::may_decide() const {
  if (SP_PLANTED_BUG(serve_decides_below_min_copies)) return row_.activated;
  return map::may_decide(row_, min_copies_);
}

bool Primary::leads() const {
  if (SP_PLANTED_BUG(serve_reads_after_promise)) return context_.serves(disk_.id);
  if (SP_PLANTED_BUG(serve_ignores_lease))
    return !superseded_ && replica_.stands_by(epoch()) && context_.holds(disk_.id);
  return !superseded_ && replica_.stands_by(epoch()) && context_.serves(disk_.id);
}

void Primary::remove_copy(Copy& copy) {
  for (Write* write : undecided_) {
    end_count(*write, copy.bit());
    write->acked &= ~copy.bit();
    write->failed &= ~copy.bit();
    write->has_early &= ~copy.bit();
  }
  copies_.remove(copy);
}

void Primary::update_row(const map::DiskSet& row, uint32_t min_copies) {
  SP_ASSERT_OP(row.epoch, ==, row_.epoch);
  const bool activated_now = row.activated && phase_ == Phase::asking;
  const bool same_row = row.revision == row_.revision;
  row_ = row;
  min_copies_ = min_copies;
  if (may_decide()) newest_layers_.reset();
  if (!same_row) upkeep_->row_revised();
  if (activated_now) become_active();
  if (phase_ != Phase::active) return;
  upkeep_->follow_row();
  advance();
  attachments_changed();  // it may decide, perhaps, and could not before
}

void Primary::become_active() {
  phase_ = Phase::active;
  ++context_.counters.activations;
  context_.host.log.info("set activated", {{"group", set().group},
                                           {"set", set().index},
                                           {"epoch", epoch()},
                                           {"copies", row_.acting.size()}});
  advance();  // what was inherited is decided before anything is read
  attachments_changed();
  tell_decided();
}

bool Primary::definite(const Status& status) const {
  if (status.ok()) return true;
  const Code code = status.error().code();
  return code != Code::transient && code != Code::unreachable && code != Code::timed_out &&
         code != Code::closed;
}

// The load of its drive is no excuse for a copy that has refused, or has lost its connection.
bool Primary::gives_up_on(const Copy& copy, io::Instant asked) {
  const io::Instant now = context_.now();
  if (!context_.judge.is_overdue(copy.disk, asked, now) &&
      (copy.trouble.empty() || now - asked < limits::copy_timeout))
    return false;
  if (row_.acting.size() > std::max(min_copies_, 1U)) context_.judge.note_timeout(copy.disk, asked);
  return true;
}

void Primary::evict(Copy& copy, const std::string& why, bool lost) {
  copy.trouble = why;
  const io::Instant now = context_.now();
  if (copy.disk == disk_.id) {
    if (evicting_self_) return;
    SP_PROBE(serve_primary_evicts_itself);
    evicting_self_ = true;
    self_lost_ = lost;
    ++open_commands_;
    evict_self_next_ = now;
    return retry_evict_self();
  }
  if (now < copy.evict_next) return;
  copy.evict_next = now + limits::copy_timeout;
  context_.host.log.warning("copy is complained of",
                            {{"set", set().index}, {"disk", copy.disk}, {"why", why}});
  ++context_.counters.evictions;
  SP_PROBE(serve_copy_complained_of);
  map::SetEvict command;
  command.set = set();
  command.epoch = epoch();
  command.disk = copy.disk;
  command.lost = lost;
  context_.member.command(command, [](Result<uint64_t>) {});
}

// The outcome decides whether we lead: asked until it is known.
void Primary::retry_evict_self() {
  if (!evicting_self_ || evict_self_open_ || context_.now() < evict_self_next_) return;
  evict_self_open_ = true;
  map::SetEvict command;
  command.set = set();
  command.epoch = epoch();
  command.disk = disk_.id;
  command.lost = self_lost_;
  context_.member.command(command, [weak = weak_from_this()](Result<uint64_t> result) {
    const auto self = weak.lock();
    if (!self || self->phase_ == Phase::stopped) return;
    self->evict_self_open_ = false;
    self->evict_self_next_ = self->context_.now() + limits::command_retry;
    const Status status = result.ok() ? Status() : Status(result.error());
    // Agreed, or stale: the map that says so ends this leadership. Refused otherwise: we lead on.
    if (!self->definite(status) || status.ok() || status.error().code() == Code::stale) return;
    self->evicting_self_ = false;
    --self->open_commands_;
    self->retry_parked();
  });
}

void Primary::layers_changed() {
  end_outdated_grants();
  retry_parked();
}

void Primary::attachments_changed() {
  end_outdated_grants();
  fenced_records_ = !SP_PLANTED_BUG(serve_shows_fenced_writes) &&
                    std::any_of(undecided_.begin(), undecided_.end(), [&](const Write* write) {
                      const wire::CopyRecord& record = write->prepare.record;
                      return record.attachment.client != 0 &&
                             record.attachment.client != servers_client &&
                             !attachment_valid(map::writer_of(context_.map(), record.object.volume),
                                               record.attachment);
                    });
  if (fenced_records_) SP_PROBE(serve_fence_with_writes_open);
  // Until the end is decided, a copy may hold early content that we do not know.
  if (is_ending_grant() && !SP_PLANTED_BUG(end_unfinished_forgotten)) fenced_records_ = true;
  // While the set may decide we know every write of this epoch and of earlier ones that will ever
  // be decided; later epochs begin under later maps.
  const bool knows_all = may_decide() || SP_PLANTED_BUG(serve_settles_fences_alone);
  const uint32_t ended = ended_count(context_.map());
  if (phase_ == Phase::active && knows_all && !fenced_records_ && ended > fences_settled_) {
    fences_->settle(fences_settled_ = ended);
    context_.decisions.hurry();
  }
  forget_operations();
  retry_parked();
}

// Of attachments that are gone nothing is asked for again.
void Primary::forget_operations() {
  if (!operations_.is_crowded()) return;
  std::set<Operations::Key> attached;
  for (const auto& [key, row] : context_.map().attachments)
    attached.emplace(row.client, row.generation);
  operations_.keep_if([&](const Operations::Key& known) { return attached.count(known) != 0; });
}

bool Primary::attachment_valid(VolumeId volume, const wire::AttachmentId& attachment) const {
  const map::Attachment* row = context_.map().attachment(volume, attachment.client);
  return row != nullptr && row->generation == attachment.generation;
}

void Primary::peer_ready(ServiceId server) {
  if (phase_ == Phase::stopped) return;
  for (Copy& copy : copies_) {
    if (copy.disk == disk_.id || context_.place(copy.disk).server != server) continue;
    copy.begin_next = {};
    copy.told = {};  // what was told over the old connection may not have arrived
    copy.told_fences = 0;
    pump(copy);
  }
  context_.decisions.arm();
  drive();
  upkeep_->peer_ready();
}

void Primary::tick() {
  if (phase_ == Phase::stopped) return;
  check_invariants();
  drive();
  if (phase_ == Phase::active || phase_ == Phase::equalizing) check_overdue();
  if (!undecided_.empty()) advance();
  end_long_epoch();
  retry_evict_self();
  upkeep_->tick();
  layers_->tick();  // after those who have asked since the last tick have seen what failed
  if (newest_layers_) newest_layers_->tick();
  retry_parked();
  expire_parked();
  pass_tombstones();
}

// The sequence must not run into the epoch. A set without a copy to spare cannot end its epoch
// this way: there the server stops at the limit (next_version), and its restart does.
void Primary::end_long_epoch() {
  if (sequence_ < context_.tuning.writes_of_epoch || phase_ != Phase::active ||
      row_.acting.size() <= std::max(min_copies_, 1U))
    return;
  if (Copy* const own = copies_.find(disk_.id)) evict(*own, "its epoch has had too many writes");
}

Version Primary::next_version() {
  SP_ASSERT(sequence_ < Version::sequence_max);
  return {epoch(), ++sequence_};
}

// A discard has to be remembered while some copy may still have to learn of it. When everybody acts
// who is meant to, all that was decided an interval ago is on each of them.
void Primary::pass_tombstones() {
  const io::Instant now = context_.now();
  const bool due =
      now >= tombstones_next_ || SP_BUGGIFY(serve_passes_tombstones_soon, context_.host);
  if (phase_ != Phase::active || !due) return;
  tombstones_next_ = now + context_.tuning.tombstone_interval;
  end_idle_grants();
  // As seldom: or each set would keep the records of its longest queue for ever.
  if (writes_.in_use() == 0) writes_ = {};
  const auto acts = [&](DiskId id) {
    return std::find(row_.acting.begin(), row_.acting.end(), id) != row_.acting.end();
  };
  const bool everybody = row_.recovering.empty() &&
                         std::all_of(row_.target.begin(), row_.target.end(), acts) &&
                         std::all_of(row_.base.begin(), row_.base.end(), acts) && may_decide();
  const bool early = SP_PLANTED_BUG(serve_forgets_discards_early);
  if (!everybody && !early) return;
  const Version before = std::exchange(decided_before_, decided_to_);
  const Version passed = early ? decided_to_ : before;
  if (passed == tombstones_told_) return;
  tombstones_told_ = passed;
  for (const Copy& copy : copies_) tell(copy, passed);
}

Operations Primary::stop() {
  if (phase_ == Phase::stopped) return {};
  phase_ = Phase::stopped;
  upkeep_->stop();
  grants_.clear();
  if (!undecided_.empty()) SP_PROBE(serve_epoch_ends_with_writes_open);
  if (!parked_.empty()) SP_PROBE(serve_epoch_ends_with_requests_waiting);
  for (Write* write : undecided_) {
    end_count(*write);
    end_upkeep(*write);
    write->ticket = {};
    if (write->link != 0)
      reply_write(write->link, write->request, wire::DataStatus::stale_epoch,
                  "the set has moved to another epoch");
  }
  auto parked = std::move(parked_);
  parked_.clear();
  for (const auto& request : parked)
    reply(request, wire::DataStatus::stale_epoch, "the set has moved to another epoch");
  Operations left;
  left.inherit(operations_, decided_to_);
  return left;
}

bool Primary::is_empty(VolumeId merged) const {
  return phase_ == Phase::active && leads() && may_decide() && upkeep_->is_empty(merged);
}

}  // namespace sp::serve
