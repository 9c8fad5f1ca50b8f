#include "storage/serve/replica.h"

#include <algorithm>
#include <span>

#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/inspect.h"
#include "storage/serve/records.h"
#include "storage/serve/trace.h"
#include "storage/store/damage.h"

namespace sp::serve {

namespace {

bool exceeds_limit(const store::Store& store, const wire::RecoverObject& request,
                   const std::vector<uint16_t>& carried) {
  const uint64_t used = store.space().blocks_used;
  if (request.blocks_used_max == 0 || used + carried.size() <= request.blocks_used_max)
    return false;
  const store::BlockSet present = present_blocks(store, request.object);
  const auto growth = static_cast<uint64_t>(std::ranges::count_if(
      carried, [&present](uint16_t block) { return block < present.size() && !present[block]; }));
  return growth > 0 && used + growth > request.blocks_used_max;
}

}  // namespace

Replica::Replica(io::Host& host, store::Store& store, DiskId disk, SetId set)
    : host_(host), store_(store), disk_(disk), set_(set) {
  come_from(*this);
}

void Replica::come_from(const Replica& other) {
  const auto record = store_.set_record(set_);
  if (!record) return;
  promised_ = record->epoch;
  sealed_ = record->sealed;
  revision_ = std::max(revision_, other.revision_);
  compared_at_ = other.compared_at_;
}

std::string Replica::refusal(uint32_t epoch) const {
  if (change_ != Change::none)
    return "disk " + std::to_string(disk_) + " is changing to epoch " + std::to_string(promised_);
  if (sealed_)
    return "disk " + std::to_string(disk_) + " has split the set, and waits for an epoch";
  return "disk " + std::to_string(disk_) + " is in epoch " + std::to_string(promised_) + ", not " +
         std::to_string(epoch);
}

// changes of epoch and membership, one at a time

void Replica::begin_epoch(const wire::BeginEpoch& request,
                          Callback<void(wire::BeginEpochReply)> done) {
  revision_ = std::max(revision_, request.revision);
  // A primary that asks again has given the answer before up; the disk may hang for long.
  if (begins_.size() > 1 && begins_.back().request.epoch == request.epoch) {
    wire::BeginEpochReply reply;
    reply.known = true;
    reply.epoch = promised_;
    reply.text = "the epoch was asked for again";
    auto earlier = std::move(begins_.back().done);
    begins_.pop_back();
    earlier(std::move(reply));
  }
  begins_.push_back({request, std::move(done)});
  if (change_ == Change::none) next_change();
}

void Replica::remove(uint64_t revision, Callback<void(Status)> done) {
  removals_.emplace_back(revision, std::move(done));
  if (change_ == Change::none) next_change();
}

void Replica::split(SetSpan span, std::function<void(Status)> done) {
  splits_.emplace_back(span, std::move(done));
  if (change_ == Change::none) next_change();
}

void Replica::next_change() {
  while (change_ == Change::none && !begins_.empty()) {
    Begin& begin = begins_.front();
    const auto record = store_.set_record(set_);
    const bool has_record = record.has_value();
    wire::BeginEpochReply reply;
    reply.known = has_record;
    reply.epoch = promised_;
    if (begin.request.epoch < promised_) {
      reply.text = refusal(begin.request.epoch);
    } else if (!has_record && !begin.request.recovering && !begin.request.create) {
      reply.text = "disk " + std::to_string(disk_) + " has no record of the set";
    } else if (has_record && record->recovering && !begin.request.recovering &&
               record->epoch >= begin.request.lost_epoch &&
               !SP_PLANTED_BUG(serve_believes_forgetful_copy)) {
      // Promoted, so it had acknowledged that it is complete.
      reply.lost = true;
      reply.text = "disk " + std::to_string(disk_) + " has forgotten the end of its recovery";
    } else {
      promised_ = begin.request.epoch;
      if (!SP_PLANTED_BUG(early_of_any_epoch)) grants_ = {};
      change_ = Change::begin;
      change_started_ = false;
      break;
    }
    auto done = std::move(begin.done);
    begins_.pop_front();
    done(std::move(reply));
  }
  while (change_ == Change::none && !removals_.empty()) {
    if (removals_.front().first <= revision_) {
      auto done = std::move(removals_.front().second);
      removals_.pop_front();
      done(Error(Code::stale, "the disk belongs to the set again"));
      continue;
    }
    change_ = Change::remove;
    change_started_ = false;
  }
  if (change_ == Change::none && !splits_.empty()) {
    change_ = Change::split;
    change_started_ = false;
  }
  ended();
}

// Runs the change once nothing of the past is in flight.
void Replica::ended() {
  if (change_ == Change::none || change_started_) return;
  if (working_ != 0) {
    SP_PROBE(serve_epoch_waits_for_writes);
    return;
  }
  change_started_ = true;
  if (change_ == Change::begin)
    begin_now();
  else if (change_ == Change::split)
    split_now();
  else
    remove_now();
}

void Replica::begin_now() {
  apply_decided();
  const wire::BeginEpoch& request = begins_.front().request;
  if (std::exchange(recovers_, false)) SP_PROBE(serve_recovery_source_lost);
  const auto record = store_.set_record(set_);
  // Of before a loss that was accepted: perhaps old, and others have something else.
  const bool is_past = record && record->epoch < request.lost_epoch && !request.keep &&
                       !SP_PLANTED_BUG(serve_keeps_copies_of_before_loss);
  if (is_past) SP_PROBE(serve_copy_of_before_loss_dropped);
  if (!request.recovering && !is_past) return begin_put(record ? record->complete_to : Version());
  if (request.create || is_past) {
    return store_.remove_set(set_, [this](Status status) {
      if (!status.ok()) return begin_answer(std::move(status));
      begin_put({});
    });
  }
  Version complete_to;
  if (record) {
    complete_to = record->complete_to;
    if (!record->recovering || SP_PLANTED_BUG(serve_live_writes_complete))
      complete_to = std::max(complete_to, store_.decided_to(set_));
  }
  // They were kept for upkeep/gatherer.h, and must not keep a block of the primary out.
  if (record && store::is_outdated(*record))
    store_.forget_tombstones(set_, Version(record->epoch, 0));
  // Decisions are remembered lazily, complete_to at once: what it vouches for may be found
  // undecided after a crash, and is not to be dropped.
  if (complete_to > store_.decided_to(set_)) store_.decide(set_, complete_to);
  if (SP_PLANTED_BUG(serve_returns_with_forks)) return begin_put(complete_to);
  if (!store_.undecided(set_).empty()) SP_PROBE(serve_returning_copy_drops_records);
  if (traces(host_)) {
    for (const auto& lost : store_.undecided(set_))
      trace(host_, "dropped undecided by copy", to_wire(lost), disk_);
  }
  store_.drop_undecided(set_, [this, complete_to](Status status) {
    if (!status.ok()) return begin_answer(std::move(status));
    begin_put(complete_to);
  });
}

void Replica::begin_put(Version complete_to) {
  store::SetRecord record;
  record.set = set_;
  record.epoch = promised_;
  record.recovering = begins_.front().request.recovering;
  record.complete_to = complete_to;
  record.span = begins_.front().request.span;
  store_.put_set(record, [this](Status status) { begin_answer(std::move(status)); });
}

void Replica::begin_answer(Status status) {
  Begin begin = std::move(begins_.front());
  begins_.pop_front();
  wire::BeginEpochReply reply;
  reply.known = true;
  reply.epoch = promised_;
  if (!status.ok()) {
    reply.text = status.error().message();
  } else {
    decided_wanted_ = {};
    sealed_ = false;
    reply.ok = true;
    reply.decided_to = store_.decided_to(set_);
    const auto record = store_.set_record(set_);
    if (record) reply.complete_to = record->complete_to;
    for (const auto& write : store_.undecided(set_)) reply.undecided.push_back(to_wire(write));
    // The newest of them, in the order of versions, as they are there.
    const auto operations = store_.operations(set_);
    const size_t count = std::min<size_t>(operations.size(), limits::set_operations_max);
    reply.operations.reserve(count);
    for (const auto& [operation, version] : std::span(operations).last(count))
      reply.operations.push_back(
          {{operation.client, operation.generation}, operation.number, version});
    if (reply.undecided.size() > limits::set_records_max) {
      reply.ok = false;
      reply.undecided.clear();
      reply.operations.clear();
      reply.text =
          "disk " + std::to_string(disk_) + " holds more undecided records than a set may have";
    }
  }
  change_ = Change::none;
  begin.done(std::move(reply));
  if (change_ == Change::none) next_change();
}

void Replica::remove_now() {
  store_.remove_set(set_, [this](Status status) {
    auto done = std::move(removals_.front().second);
    removals_.pop_front();
    if (status.ok()) promised_ = 0;
    decided_wanted_ = {};
    change_ = Change::none;
    done(std::move(status));
    if (change_ == Change::none) next_change();
  });
}

void Replica::split_now() {
  const auto end = [this](Status status) {
    auto done = std::move(splits_.front().second);
    splits_.erase(splits_.begin());
    come_from(*this);
    change_ = Change::none;
    done(std::move(status));
    if (change_ == Change::none) next_change();
  };
  const SetSpan span = splits_.front().first;
  const auto record = store_.set_record(set_);
  if (!record || record->span.count >= span.count)
    return end(Error(Code::stale, "there is nothing to split"));
  apply_decided();
  decided_wanted_ = {};
  store_.split_set(set_, span, end);
}

// writes

void Replica::prepare(const wire::Prepare& request, const Buffer& data, bool verified,
                      Callback<void(const wire::PrepareReply&)> done) {
  wire::PrepareReply reply;
  reply.set = set_;
  reply.epoch = promised_;
  reply.version = request.record.version;
  if (!is_current(request.epoch)) {
    reply.text = refusal(request.epoch);
    return done(reply);
  }
  if (const GrantNumber grant = ended_grant(request.record); grant != 0) {
    grants_.end(grant);
  } else if (!verified) {
    const wire::CopyRecord& r = request.record;
    reply.text = check_content(r.discard, r.first_block, r.block_count, request.crcs,
                               data ? data.bytes() : Bytes());
    if (reply.text.empty() && r.version.is_zero()) reply.text = "a write without a version";
    if (!reply.text.empty()) return done(reply);
  }
  note_decided(request.decided_to);
  PrepareCall* const call = begin_call(reply, reply.version, std::move(done));
  store_.prepare(to_store(request.record), request.crcs, data, 0, [this, call](Status status) {
    call->reply.ok = status.ok();
    if (!status.ok()) {
      call->reply.text = status.error().message();
      call->reply.no_space = status.error().code() == Code::no_space;
    }
    end_call(call, call->reply.version);
  });
}

Replica::PrepareCall* Replica::begin_call(const wire::PrepareReply& reply, Version version,
                                          Callback<void(const wire::PrepareReply&)> done) {
  PrepareCall* const call = calls_.take();
  call->reply = reply;
  call->done = std::move(done);
  in_flight_.insert(std::upper_bound(in_flight_.begin(), in_flight_.end(), version), version);
  ++working_;
  return call;
}

void Replica::end_call(PrepareCall* call, Version version) {
  const auto place = std::lower_bound(in_flight_.begin(), in_flight_.end(), version);
  SP_ASSERT(place != in_flight_.end() && *place == version);
  in_flight_.erase(place);
  --working_;
  apply_decided();
  const auto answer = std::move(call->reply);
  auto done = std::move(call->done);
  calls_.release(call);
  done(answer);
  ended();
}

std::string Replica::open_work() const {
  std::string text;
  const auto add = [&text](size_t count, const char* what) {
    if (count > 0) text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + what;
  };
  add(working_, "calls of the store");
  add(begins_.size() + removals_.size() + splits_.size(), "changes of epoch");
  add(calls_.in_use() - in_flight_.size(), "records of prepares that nobody gave back");
  return text;
}

void Replica::decided(const wire::Decided& request) {
  if (!is_current(request.epoch)) return;
  note_decided(request.decided_to);
  // Said seldom, and once more after the last write. Otherwise each copy would keep the records of
  // its longest queue for ever.
  if (!request.tombstones_passed.is_zero() && calls_.in_use() == 0) {
    calls_ = {};
    if (early_calls_.in_use() == 0) early_calls_ = {};
    in_flight_.shrink_to_fit();
  }
  forget_discards_to(std::min(request.tombstones_passed, store_.decided_to(set_)), [] {});
}

void Replica::forget_discards(Callback<void()> forgotten) {
  if (change_ == Change::none) forget_discards_to(store_.decided_to(set_), std::move(forgotten));
}

void Replica::forget_discards_to(Version passed, Callback<void()> forgotten) {
  auto record = store_.set_record(set_);
  if (!record || record->recovering || passed <= record->complete_to) return;
  // First it is on record that tombstones may be missing, then they are.
  if (SP_PLANTED_BUG(serve_forgets_discards_early)) return store_.forget_tombstones(set_, passed);
  record->complete_to = passed;
  ++working_;
  auto box = std::make_unique<Callback<void()>>(std::move(forgotten));
  store_.put_set(*record, [this, passed, box = std::move(box)](const Status& status) {
    if (status.ok()) store_.forget_tombstones(set_, passed);
    if (status.ok()) (*box)();
    --working_;
    ended();
  });
}

void Replica::note_decided(Version up_to) {
  decided_wanted_ = std::max(decided_wanted_, up_to);
  apply_decided();
}

void Replica::apply_decided() {
  Version limit = decided_wanted_;
  if (!in_flight_.empty() && in_flight_.front() <= limit)
    limit = Version::from_packed(in_flight_.front().packed() - 1);
  if (limit > store_.decided_to(set_)) store_.decide(set_, limit);
}

void Replica::fetch_undecided(const wire::FetchUndecided& request,
                              Callback<void(wire::FetchUndecidedReply, Buffer)> done) {
  if (!is_current(request.epoch)) {
    wire::FetchUndecidedReply reply;
    reply.text = refusal(request.epoch);
    return done(std::move(reply), {});
  }
  auto box = std::make_unique<Callback<void(wire::FetchUndecidedReply, Buffer)>>(std::move(done));
  store_.read_undecided(
      set_, request.version, 0, SIZE_MAX,
      [box = std::move(box)](Result<Buffer> data, std::vector<uint64_t> crcs) mutable {
        wire::FetchUndecidedReply reply;
        reply.ok = data.ok();
        if (!data.ok()) reply.text = data.error().message();
        reply.crcs = std::move(crcs);
        (*box)(std::move(reply), data.ok() ? *data : Buffer());
      });
}

// recovery

void Replica::recover_object(const wire::RecoverObject& request, const Buffer& data,
                             Callback<void(wire::RecoverObjectReply)> done) {
  wire::RecoverObjectReply reply;
  const auto record = store_.set_record(set_);
  if (!is_current(request.epoch))
    reply.text = refusal(request.epoch);
  else if (!record || (!record->recovering && !request.last))
    reply.text = "disk " + std::to_string(disk_) + " is not recovering this set";
  std::vector<uint16_t> carried, lost;
  for (const uint16_t number : request.carried) {
    const auto block = static_cast<uint16_t>(number & ~wire::carried_lost);
    (number == block ? carried : lost).push_back(block);
  }
  if (reply.text.empty() && (data ? data.size() : 0) != carried.size() * limits::block_bytes)
    reply.text = "data does not fit the carried blocks";
  for (size_t i = 0; reply.text.empty() && i < carried.size(); ++i) {
    const auto listed =
        std::lower_bound(request.blocks.begin(), request.blocks.end(), carried[i],
                         [](const auto& b, uint16_t block) { return b.block < block; });
    if (listed == request.blocks.end() || listed->block != carried[i])
      reply.text = "a carried block is not listed";
    else if (crc64(block_of(data.bytes(), i)) != listed->crc)
      reply.text = "a carried block does not match its checksum";
  }
  if (reply.text.empty() && exceeds_limit(store_, request, carried))
    reply.text = "the disk is too full for what it has missed: clients could not write any more";
  if (!reply.text.empty()) return done(std::move(reply));

  revision_ = std::max(revision_, request.revision);
  auto box = std::make_unique<Callback<void(wire::RecoverObjectReply)>>(std::move(done));
  ++working_;
  auto finish = [this, box = std::move(box)](Status status) mutable {
    wire::RecoverObjectReply answer;
    answer.ok = status.ok();
    if (!status.ok()) answer.text = status.error().message();
    --working_;
    (*box)(std::move(answer));
    ended();
  };
  recovers_ = !request.last && request.complete_to.is_zero();
  if (!recovers_) {
    // A suspended disk may follow for hours. Its record says already that these may be missing.
    if (!request.last) store_.forget_tombstones(set_, record->complete_to);
    store::SetRecord complete = *record;
    complete.recovering = !request.last;  // a promoted copy that says else has lost this record
    complete.complete_to = std::max(complete.complete_to, request.complete_to);
    return store_.put_set(complete, std::move(finish));
  }
  store::ObjectState state;
  state.object = request.object;
  state.set = set_;
  state.changed = request.changed;
  state.blocks.reserve(request.blocks.size());
  for (const auto& block : request.blocks)
    state.blocks.push_back({block.block, block.version, block.crc});
  for (const uint16_t block : lost) {
    SP_PROBE(serve_block_comes_as_lost);
    host_.log.warning("block comes without content, until a copy has it or it is written",
                      {{"disk", disk_}, {"block", block_text(request.object, block)}});
  }
  store_.apply_recovered(state, carried, lost, data, std::move(finish));
}

// digest

struct DigestWork {
  wire::DigestPartReply reply;
  std::optional<io::Instant> until;
  Callback<void(wire::DigestPartReply)> done;
};

void Replica::digest(ObjectId after, std::optional<io::Duration> time_max,
                     Callback<void(wire::DigestPartReply)> done) {
  auto work = std::make_shared<DigestWork>();
  work->reply.next = after;
  if (time_max) work->until = host_.clock.now() + *time_max;
  work->done = std::move(done);
  digest_step(std::move(work));
}

void Replica::digest_step(std::shared_ptr<DigestWork> work) {
  wire::DigestPartReply& reply = work->reply;
  const auto objects = store_.changed_objects(set_, {}, reply.next, 1);
  reply.last = objects.empty();
  if (reply.last || (work->until && host_.clock.now() > *work->until)) {
    reply.part.ok = true;
    return work->done(std::move(reply));
  }
  reply.next = objects.front();
  store_.object_state(reply.next, [this, work](Result<store::ObjectState> state) {
    if (!state.ok()) return work->done(std::move(work->reply));
    for (const auto& block : state->blocks) {
      ++work->reply.part.blocks;
      work->reply.part.hash += store::digest_share(work->reply.next, block);
    }
    digest_step(work);
  });
}

}  // namespace sp::serve
