#include "storage/upkeep/joiner.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/copies.h"
#include "storage/serve/inspect.h"
#include "storage/serve/repair.h"
#include "storage/store/damage.h"
#include "storage/upkeep/set_work.h"
#include "storage/upkeep/source_check.h"

namespace sp::upkeep {

namespace {
constexpr io::Duration pause_min = std::chrono::milliseconds(100);
constexpr io::Duration pause_max = std::chrono::seconds(5);
constexpr io::Duration reserve_pause = std::chrono::seconds(1);
constexpr io::Duration catch_up_pause = std::chrono::seconds(1);
constexpr uint32_t catch_ups_max = 4;  // of one server at a time
constexpr int object_patience = 10;    // times limits::copy_timeout; these are large
}  // namespace

Joiner::Joiner(Leadership primary, DiskId disk, bool follows)
    : primary_(primary), disk_(disk), follows_(follows) {}
Joiner::~Joiner() { leave(); }

Joiner* Joiner::find(const std::weak_ptr<Primary>& weak, DiskId disk, uint32_t round,
                     std::shared_ptr<Primary>& keep) {
  keep = weak.lock();
  if (!keep || !Leadership(*keep).is_active()) return nullptr;
  for (auto& joiner : SetWork::of(*keep).joiners_) {
    if (joiner->disk_ == disk && joiner->round_ == round) return joiner.get();
  }
  return nullptr;
}

void Joiner::tick() {
  const io::Instant now = primary_.context().now();
  if (step_ == Step::resting && now >= next_) begin();
  resume_parked();
  if (stands_still()) fail("does not answer");
  if (step_ == Step::promoting && !command_open_ && now >= next_) promote();
}

MovePace& Joiner::pace() const { return SetWork::of(primary_).member_.pace().moves; }

RebuildPace& Joiner::disk_pace() const {
  return SetWork::of(primary_).member_.pace().rebuilds_from(primary_.disk().id);
}

bool Joiner::lacks_copies() const {
  const auto& groups = primary_.context().map().groups;
  const auto group = groups.find(primary_.set().group);
  return group == groups.end() || primary_.row().acting.size() < group->second.copies;
}

// The writes of the set wait, or it is down to its last copy.
bool Joiner::is_urgent() const {
  const size_t acting = primary_.row().acting.size();
  return acting < primary_.min_copies() || (acting == 1 && lacks_copies());
}

// A full disk stops the growth of all its sets. That is worth it only for an urgent copy, or for a
// missing one whose primary is as full.
uint64_t Joiner::blocks_used_max() const {
  const Context& context = primary_.context();
  const store::Space own = primary_.disk().store->space();
  const auto disk = context.map().disks.find(disk_);
  if (is_urgent() ||
      (lacks_copies() &&
       own.blocks_used >= serve::Marks(own.blocks_total, context.other_servers).of_rebuilds()) ||
      disk == context.map().disks.end() || SP_PLANTED_BUG(serve_recovery_fills_disk))
    return 0;
  return serve::Marks(disk->second.capacity_bytes / limits::block_bytes, context.other_servers)
      .of_rebuilds();
}

// The set has all its copies without this one, and the rate of moves holds for it.
bool Joiner::is_move() const {
  return pace().is_limited() && (!lacks_copies() || SP_PLANTED_BUG(serve_paces_rebuilds));
}

void Joiner::resume_parked() {
  if (parked_.empty() && turns_awaited_ == 0) return;
  moved_ = primary_.context().now();  // it is not the copy that is waited for
  const uint32_t round = round_;
  for (auto& chunk : std::exchange(parked_, {}))
    if (round == round_) start_chunk(std::move(chunk));
}

// A server may answer for all but one disk. The copy of that one holds a place that others wait
// for, and from draining on the writes of the set. (In the map it acts once it is promoted, and is
// evicted.)
bool Joiner::stands_still() const {
  Context& context = primary_.context();
  const auto is_overdue = [&] { return context.judge.is_overdue(disk_, moved_, context.now()); };
  const bool is_long = context.now() - moved_ >= limits::copy_timeout * object_patience;
  // No write could go on sooner without this copy.
  const bool is_patient = follows_ || primary_.row().acting.size() < primary_.min_copies();
  switch (step_) {
    case Step::beginning:
    case Step::draining:
    case Step::finishing: return is_overdue() && (is_long || !is_patient);
    case Step::sending: return is_overdue() && is_long;
    case Step::checking:
      return primary_.context().now() - check_->last_progress() >=
             limits::copy_timeout * object_patience;
    case Step::resting:
    case Step::promoting:
    case Step::stopped: break;
  }
  return false;
}

// Never the number of another joiner of this leadership: what a stopped one has on its way finds
// nobody, also when the same copy is being joined again.
void Joiner::next_round() { round_ = ++SetWork::of(primary_).joiner_round_last_; }

void Joiner::leave() {
  if (holds_place_) --(follows_ ? primary_.context().catch_ups : primary_.context().recoveries);
  holds_place_ = false;
  move_place_.reset();
  parked_.clear();
  turns_awaited_ = 0;
  check_.reset();
}

void Joiner::stop() {
  leave();
  next_round();
  read_hold_.reset();
  if (Copy* copy = primary_.find_copy(disk_);
      copy != nullptr && step_ != Step::stopped && !primary_.is_stopped())
    primary_.remove_copy(*copy);
  step_ = Step::stopped;
}

void Joiner::fail(const std::string& why) {
  if (step_ == Step::resting || step_ == Step::stopped) return;
  SP_ASSERT(step_ != Step::promoting);
  primary_.context().host.log.info("recovery of a copy begins again",
                                   {{"set", primary_.set().index}, {"disk", disk_}, {"why", why}});
  SP_PROBE(serve_recovery_begins_again);
  leave();
  next_round();
  if (Copy* copy = primary_.find_copy(disk_)) primary_.remove_copy(*copy);
  step_ = Step::resting;
  pause_ = std::clamp(pause_ * 2, pause_min, pause_max);
  next_ = primary_.context().now() + pause_;
  primary_.decide_what_is_durable();  // what waited for this copy waits no more
}

bool Joiner::has_place() const {
  const Context& context = primary_.context();
  if (follows_) return context.catch_ups < catch_ups_max;
  // A rebuild does not wait for the places of moves, which are slow on purpose.
  const uint32_t taken = context.recoveries - (is_move() ? 0 : pace().places_taken());
  // An urgent copy does not wait for other rebuilds, which may take hours.
  const uint32_t places = context.tuning.recoveries * (is_urgent() ? 2 : 1);
  return taken < places && context.map().disk_serves(disk_);
}

void Joiner::begin() {
  Context& context = primary_.context();
  if ((follows_ && !plan_catch_up()) || !has_place()) return;
  if (!can_inspect(context, disk_)) return;
  if (is_move() && !follows_) move_place_ = pace().take_place();
  ++(follows_ ? context.catch_ups : context.recoveries);
  holds_place_ = true;
  moved_ = context.now();
  step_ = Step::beginning;
  next_round();
  objects_.clear();
  object_next_ = 0;
  if (!SP_PLANTED_BUG(serve_recovery_goes_on_behind_listed)) cursor_ = {};
  scanned_ = is_listing_ = false;
  objects_in_flight_ = 0;
  objects_all_ = objects_done_ = 0;
  ask_undecided();
}

// The copy drops its undecided records when it begins our epoch, also those that were decided.
void Joiner::ask_undecided() {
  if (is_in_base() || SP_PLANTED_BUG(serve_drops_last_intact_record)) return ask_age();
  inspect(primary_.context(), disk_, primary_.set(), wire::Inspection::summary, {},
          [weak = primary_.weak(), disk = disk_,
           round = round_](const Result<wire::InspectCopyReply>& reply) {
            SP_JOINER_OR_RETURN(joiner);
            if (!reply.ok()) return joiner->fail(reply.error().message());
            joiner->moved_ = joiner->primary_.context().now();
            if (reply->undecided.empty()) return joiner->ask_age();
            joiner->start_check(reply->undecided, &Joiner::ask_age);
          });
}

wire::BeginEpoch Joiner::begin_request() const {
  wire::BeginEpoch request;
  request.set = primary_.set();
  request.disk = disk_;
  request.uuid = primary_.context().place(disk_).uuid;
  primary_.context().describe_set(request);
  return request;
}

bool Joiner::is_in_base() const { return std::ranges::count(primary_.row().base, disk_) != 0; }

// A copy from before a loss clears itself when it begins our epoch. So it is first asked to begin
// epoch 0, which every copy refuses with the number of its own.
void Joiner::ask_age() {
  Context& context = primary_.context();
  const wire::BeginEpoch request = begin_request();
  if (request.lost_epoch == 0 || is_in_base()) return ask_begin(false);
  begin_epoch(context, context.place(disk_), request,
              [weak = primary_.weak(), disk = disk_, round = round_,
               lost_epoch = request.lost_epoch](Result<wire::BeginEpochReply> reply) {
                SP_JOINER_OR_RETURN(joiner);
                if (!reply.ok()) return joiner->fail(reply.error().message());
                if (reply->known && reply->epoch == 0) return joiner->fail(reply->text);
                if (reply->known && reply->epoch < lost_epoch) return joiner->check_source(false);
                joiner->ask_begin(false);
              });
}

// If the only complete copy fails during a refill, an old copy is better than none. A refill that
// keeps failing is not waited for.
bool Joiner::is_reserve() const {
  return primary_.row().acting.size() == 1 &&
         std::ranges::any_of(SetWork::of(primary_).joiners_, [this](const auto& other) {
           return other.get() != this && other->replaces_old_copy_ && other->pause_ < pause_max;
         });
}

void Joiner::check_source(bool clear) {
  if (SP_PLANTED_BUG(serve_clears_copy_before_check)) return ask_begin(clear);
  const bool keeps_data = !clear && begin_request().keep;
  replaces_old_copy_ = keeps_data || !is_reserve();
  if (!replaces_old_copy_) {
    leave();
    step_ = Step::resting;
    next_ = primary_.context().now() + reserve_pause;
    return;
  }
  SP_PROBE(serve_source_checked);
  primary_.context().host.log.info(
      "set is verified before an old copy is cleared",
      {{"group", primary_.set().group}, {"set", primary_.set().index}, {"disk", disk_}});
  start_check({}, [clear](Joiner& joiner) { joiner.ask_begin(clear); });
}

void Joiner::start_check(const std::vector<wire::CopyRecord>& only,
                         std::function<void(Joiner&)> then) {
  step_ = Step::checking;
  auto checked = [weak = primary_.weak(), disk = disk_, round = round_,
                  then = std::move(then)](const Status& status) {
    SP_JOINER_OR_RETURN(joiner);
    if (!status.ok()) return joiner->fail(status.error().message());
    if (joiner->source_failed()) return;
    joiner->check_.reset();
    joiner->step_ = Step::beginning;
    joiner->moved_ = joiner->primary_.context().now();
    then(*joiner);
  };
  check_ = std::make_shared<SourceCheck>(primary_.context(), primary_.disk(), primary_.set(), disk_,
                                         std::move(checked));
  if (!only.empty()) check_->limit_to(only);
  check_->start();
}

void Joiner::ask_begin(bool clear) {
  Context& context = primary_.context();
  wire::BeginEpoch request = begin_request();
  request.epoch = primary_.epoch();
  request.revision = promote_revision_ = primary_.row().revision;
  // In base it is complete, and may hold records that nobody else has: nothing is dropped, and it
  // is not sent anything.
  request.recovering = !is_in_base();
  request.create = clear;
  begin_epoch(context, context.place(disk_), request,
              [weak = primary_.weak(), disk = disk_, round = round_,
               recovering = request.recovering, clear](Result<wire::BeginEpochReply> reply) {
                SP_JOINER_OR_RETURN(joiner);
                if (reply.ok() && !recovering && joiner->has_lost(*reply))
                  return joiner->tell_lost();
                if (reply.ok() && reply->ok && !recovering) {
                  SP_PROBE(serve_complete_copy_joins);
                  if (joiner->told_old_row()) return joiner->ask_begin(false);
                  return joiner->start_promotion();
                }
                joiner->began(std::move(reply), clear);
              });
}

// A copy of base that lacks what we know to be decided, or says itself that it has lost its memory.
bool Joiner::has_lost(const wire::BeginEpochReply& reply) const {
  if (!reply.ok) return reply.lost;
  wire::BeginEpochReply ours;
  for (const auto& [operation, version] : primary_.disk().store->operations(primary_.set()))
    ours.operations.push_back({{}, operation.number, version});
  return !vouches_for(reply, newest_known(ours, primary_.decided_to()));
}

// It is out of base by the row that follows, and recovers then.
void Joiner::tell_lost() {
  SP_PROBE(serve_copy_forgot_newest);
  map::SetEvict command;
  command.set = primary_.set();
  command.epoch = primary_.epoch();
  command.disk = disk_;
  command.lost = true;
  primary_.context().member.command(command, [](Result<uint64_t>) {});
  fail("it has lost what it acknowledged");
}

void Joiner::began(Result<wire::BeginEpochReply> reply, bool cleared) {
  if (!reply.ok()) return fail(reply.error().message());
  if (!reply->ok) {
    if (reply->epoch > primary_.epoch()) primary_.note_newer_epoch();
    return fail(reply->text);
  }
  // A copy that had left the set may hold blocks whose discards nobody remembers any more.
  const auto own = primary_.disk().store->set_record(primary_.set());
  const bool is_outdated = store::marks_outdated(reply->complete_to);
  const bool too_old = !cleared && own && (is_outdated || reply->complete_to < own->complete_to) &&
                       !SP_PLANTED_BUG(serve_completes_from_any_age);
  must_clear_ = too_old && (must_clear_ || reply->decided_to > primary_.decided_to());
  compares_all_ = too_old && !must_clear_ && !SP_PLANTED_BUG(serve_rebuild_starts_over);
  if (compares_all_) SP_PROBE(serve_copy_compared_in_full);
  if (too_old && !compares_all_) {
    SP_PROBE(serve_copy_too_old_is_cleared);
    // A copy that never was complete is mostly a new, empty one, whose rebuild should not wait.
    // A set with all its copies needs the check too: they may all stem from one damaged block.
    return reply->complete_to.is_zero() && !must_clear_ ? take_lost(0) : check_source(true);
  }
  primary_.context().note_space(disk_, reply->fill, reply->blocks_free);
  const bool is_full = primary_.context().room_on(disk_, Use::growth, 1) == Space::Answer::full;
  // Never two in a row, however long the wait for a place was.
  const bool has_failed = pause_ != io::Duration::zero() && !is_freeing_;
  is_freeing_ =
      has_failed && !cleared && (is_full || refused_) && primary_.context().now() >= frees_next_;
  Copy* const copy = gets_live_writes() ? primary_.add_copy(disk_) : nullptr;
  if (copy == nullptr && gets_live_writes()) return fail("too many copies of the set");
  cleared_ = cleared;
  after_ = compares_all_ ? Version() : reply->complete_to;
  step_ = Step::sending;
  moved_ = primary_.context().now();
  // If the disk is still too full, the round ends before live writes can fill it further.
  if (refused_ && !is_freeing_ && !cleared) {
    objects_ = {*std::exchange(refused_, std::nullopt)};
    ++objects_all_;
  }
  if (copy != nullptr) primary_.send_records_to(*copy);
  send_more();
}

// What is sent is what is there by now: of what was discarded before nothing is, and the copy would
// keep it.
void Joiner::discards_forgotten() {
  if (step_ != Step::sending || cleared_ || compares_all_ ||
      SP_PLANTED_BUG(serve_joins_without_discards))
    return;
  SP_PROBE(serve_discards_forgotten_while_joining);
  fail("discards that it has missed were forgotten");
}

// What came here as lost the copy may still have, and nobody after it is cleared.
void Joiner::take_lost(uint32_t first_slot) {
  if (source_failed()) return;
  Context& context = primary_.context();
  moved_ = context.now();
  auto next = primary_.disk().store->lost(first_slot, 1);
  while (!next.empty() && next[0].set != primary_.set())
    next = primary_.disk().store->lost(next[0].slot + 1, 1);
  if (next.empty()) return ask_begin(true);
  take_lost_block(context, primary_.disk(), context.place(disk_), next[0],
                  [weak = primary_.weak(), disk = disk_, round = round_,
                   slot = next[0].slot](const Status& asked) {
                    SP_JOINER_OR_RETURN(joiner);
                    if (!asked.ok()) return joiner->fail(asked.error().message());
                    joiner->take_lost(slot + 1);
                  });
}

// A store that has failed takes no decisions any more: what it shows may lack what was decided
// since. Its server gives it up with the next tick.
bool Joiner::source_failed() {
  if (!primary_.disk().store->failure()) return false;
  fail("the disk of the primary has failed");
  return true;
}

// the end

void Joiner::drain() {
  // Clients write directly to the acting copies only, and this one must not miss a write any more.
  primary_.end_all_grants();
  Copy* const copy = primary_.find_copy(disk_);
  if (copy == nullptr) return fail("the copy is gone");
  step_ = Step::draining;
  moved_ = primary_.context().now();
  copy->counted = !SP_PLANTED_BUG(serve_promotes_uncounted);
  // All that was ordered until now: what was decided without it, and what waits.
  drain_to_ = copy->sent_to;
  if (const auto newest = primary_.newest_undecided()) drain_to_ = std::max(drain_to_, *newest);
  progress();
}

void Joiner::progress() {
  if (step_ != Step::draining) return;
  const Copy* const copy = primary_.find_copy(disk_);
  if (copy == nullptr) return;
  if (copy->acked_to != std::exchange(acked_seen_, copy->acked_to))
    moved_ = primary_.context().now();
  if (copy->acked_to >= drain_to_) finish();
}

void Joiner::finish() {
  if (source_failed()) return;
  step_ = Step::finishing;
  moved_ = primary_.context().now();
  wire::RecoverObject request;
  request.set = primary_.set();
  request.disk = disk_;
  request.epoch = primary_.epoch();
  // Promotion is asked for at this very revision: a row between this one and an older one may have
  // been without the disk, and its server may have cleared it by that row until it heard of this.
  request.revision = promote_revision_ = primary_.row().revision;
  request.last = !follows_;
  const bool is_behind = follows_ && !SP_PLANTED_BUG(catch_up_claims_later_writes);
  request.complete_to = is_behind ? round_to_ : primary_.decided_to();
  recover_object(primary_.context(), primary_.context().place(disk_), request, {},
                 [weak = primary_.weak(), disk = disk_,
                  round = round_](Result<wire::RecoverObjectReply> reply) {
                   SP_JOINER_OR_RETURN(joiner);
                   if (!reply.ok()) return joiner->fail(reply.error().message());
                   if (!reply->ok) return joiner->fail(reply->text);
                   if (joiner->follows_) return joiner->end_catch_up();
                   if (joiner->told_old_row()) return joiner->finish();
                   joiner->primary_.context().host.log.debug(
                       "copy is complete", {{"set", joiner->primary_.set().index},
                                            {"group", joiner->primary_.set().group},
                                            {"disk", disk}});
                   joiner->start_promotion();
                 });
}

void Joiner::end_catch_up() {
  SP_PROBE(serve_suspended_disk_caught_up);
  leave();
  next_round();
  step_ = Step::resting;
  caught_up_to_ = round_to_;
  replaces_old_copy_ = false;
  pause_ = {};
}

// True: a round is due.
bool Joiner::plan_catch_up() {
  const io::Instant now = primary_.context().now();
  if (now - sampled_at_ >= catch_up_pause) {
    const Version shown = primary_.disk().store->decided_to(primary_.set());
    const bool is_fresh = now - std::exchange(sampled_at_, now) < 3 * catch_up_pause;
    round_to_ = is_fresh ? sampled_ : Version();
    sampled_ = std::min(primary_.decided_to(), shown);
  }
  return round_to_ > caught_up_to_;
}

// The row has changed since the copy was told of it, so its promotion would be refused.
bool Joiner::told_old_row() const { return promote_revision_ != primary_.row().revision; }

void Joiner::start_promotion() {
  step_ = Step::promoting;
  read_hold_.emplace(primary_);
  promote();
}

void Joiner::row_changed() {
  if (step_ != Step::promoting || !told_old_row()) return;
  SP_PROBE(serve_promotion_overtaken);
  read_hold_.reset();
  step_ = Step::finishing;
  fail("the set changed while its promotion was asked for");
}

void Joiner::promote() {
  command_open_ = true;
  map::SetPromote command;
  command.set = primary_.set();
  command.revision = promote_revision_;
  command.disk = disk_;
  primary_.context().member.command(
      command, [weak = primary_.weak(), disk = disk_, round = round_](Result<uint64_t> result) {
        SP_JOINER_OR_RETURN(joiner);
        joiner->command_open_ = false;
        joiner->promoted(result.ok() ? Status() : Status(result.error()));
      });
}

// Whatever the answer, the row that follows decides: an earlier request may have been agreed though
// this one was refused.
void Joiner::promoted(Status status) {
  next_ = primary_.context().now() + limits::command_retry;
  if (status.ok()) ++primary_.context().counters.promotions;
}

void Joiner::add_task(member::TaskReport& task) const {
  task.disk = disk_;
  task.objects_all += objects_all_;
  task.objects_completed += objects_done_;
  task.objects_in_flight += objects_in_flight_;
  task.bytes_moved += bytes_moved_;
}

}  // namespace sp::upkeep
