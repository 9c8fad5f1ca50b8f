// Writes: ordering, copies, decision, answer.
#include <algorithm>
#include <bit>

#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/copies.h"
#include "storage/serve/primary.h"
#include "storage/serve/trace.h"

namespace sp::serve {

void Primary::admit_write(ClientRequest&& request) {
  const wire::WriteRequest& w = request.write;
  Operations::Attachment& known = operations_.of(w.attachment);
  known.heard(request.client_start, w.oldest_open_operation);
  if (w.operation < w.oldest_open_operation || known.obsolete(w.operation))
    return reply(request, wire::DataStatus::invalid,
                 "a leftover of an operation that was answered before");
  if (const auto version = known.find(w.operation)) {
    ++context_.counters.duplicates;
    if (*version <= decided_to_) {
      SP_PROBE(serve_retry_answered_from_memory);
      if (!leads()) return park(std::move(request));
      return reply(request, wire::DataStatus::ok, "");
    }
    Write* const write = find_write(*version);
    SP_ASSERT(write != nullptr);
    SP_PROBE(serve_retry_of_undecided);
    write->forget_client();
    write->link = request.link;
    write->request = request.request;
    write->ticket = std::move(request.ticket);
    return tell_orders();
  }
  if (request.patch && !apply_patch(request)) return;
  if (w.discard && discards_nothing(w)) {
    // As of a read: whatever was looked at, nobody else can have ordered anything before now.
    if (!leads() || holds_reads() || !passes_epoch_check(request)) return park(std::move(request));
    SP_PROBE(serve_discard_of_nothing);
    // A copy of it that comes late must not take away what is written next.
    if (!known.full(context_.tuning.operations_per_attachment_max))
      known.add(w.operation, decided_to_);
    return reply(request, wire::DataStatus::ok, "");
  }
  // A discard may need records for holes and for the note before it.
  const uint32_t most = context_.tuning.undecided_max;
  const size_t records = w.discard ? std::min(most, layers_->content().notes().any() ? 3u : 2u) : 1;
  if (!may_decide() || !leads() || undecided_.size() + records > most)
    return park(std::move(request));
  if (is_unconfirmed(w)) return park(std::move(request));
  if (is_held(w.object.volume)) {
    SP_PROBE(serve_write_held_by_cut);
    return park(std::move(request));
  }
  // The oldest one is taken always: until it is answered nothing is forgotten.
  const uint32_t kept = context_.tuning.operations_per_attachment_max;
  if (w.operation != w.oldest_open_operation && known.full(kept)) {
    SP_PROBE(serve_too_many_operations);
    return reply(request, wire::DataStatus::busy,
                 "too many operations of this attachment are remembered");
  }
  const Stand& stand = context_.volume(w.object.volume).stand;
  // Else the disks alone would show the volume without this write.
  if (disk_.keeper && disk_.keeper->holds_back(w.object.volume, stand.layer))
    return park(std::move(request));
  store::BlockSet uncovered;
  if (w.discard && !stand.below.empty()) {
    if (!holes_known(stand, w.object.index)) return park(std::move(request));
    uncovered = layers_->uncovered(stand, w.object.index, w.first_block, w.block_count);
  }
  const ObjectId top{stand.layer, w.object.index};
  std::optional<stripe::Note> note;
  if (w.discard) {
    const Status known = note_without(top, run_of(w.first_block, w.block_count), note);
    if (!known.ok() && known.error().code() != Code::damaged) return park(std::move(request));
    if (!known.ok()) return reply(request, wire::DataStatus::damaged, known.error().message());
  }
  const uint32_t marks = (uncovered.any() ? 1 : 0) + (note && !note->parts.empty() ? 1 : 0);
  if (!admit_space(request, stand, marks)) return;
  if (uncovered.any()) order_holes(top, uncovered);
  if (note) {
    // In this order no step shows what lies under the newest content.
    SP_PROBE(serve_coded_blocks_discarded);
    send_ordered(new_note(top, *note));
  }
  order(std::move(request), stand.layer);
}

// Whether all blocks of a discard read as zeros already, and nothing on its way could change that.
// Then it is answered like a read that finds zeros, and leaves no record anywhere: file systems
// discard whole disks that were never written.
//
// Nothing can come back because of it. What a read may answer has to stay true whatever copies do:
//  - The set may decide, and nothing of earlier epochs is undecided. So no copy that is away has a
//  record that could still be decided, and each drops its own before it recovers.
//  - A copy that is away or recovering may hold content that was discarded without it. It is sent
//  that discard; where it is forgotten, the copy is cleared first (Joiner::began). That rests on
//  what was decided, to which another discard of the same blocks would add nothing.
//  - Of this epoch nothing undecided touches the blocks, or their holes: such a discard is ordered
//  behind it.
// Nor does a snapshot that is being taken, or a change of disks, have to hold it: with or without
// it the volume is the same. A retry finds zeros again; or what somebody else has written since,
// and takes that away, as a discard does that was never answered.
bool Primary::discards_nothing(const wire::WriteRequest& w) {
  const VolumeFacts& volume = context_.volume(w.object.volume);
  const Stand& stand = volume.stand;
  const ObjectId top{stand.layer, w.object.index};
  if (!may_decide() || inherits() || is_ending_grant() || volume.is_switched) return false;
  if (disk_.keeper && disk_.keeper->holds_back(w.object.volume, stand.layer)) return false;
  if (!SP_PLANTED_BUG(serve_skips_discards_behind_writes) &&
      (writes_open_to(top, w.first_block, w.block_count) || writes_open_to(holes_of(top), 0, 1)))
    return false;
  if (!note_known(top) || layers_->content().present(top, w.first_block, w.block_count).any())
    return false;
  if (stand.below.empty() || SP_PLANTED_BUG(serve_skips_discards_of_parents)) return true;
  return holes_known(stand, w.object.index) &&
         layers_->uncovered(stand, w.object.index, w.first_block, w.block_count).none();
}

// A snapshot of it is being taken, or it is about to change its disks.
bool Primary::is_held(VolumeId volume) const {
  if (!context_.volume(volume).is_held || SP_PLANTED_BUG(serve_orders_during_cut)) return false;
  const map::Map& map = context_.map();
  return !SP_PLANTED_BUG(serve_holds_first_of_group) ||
         map.cuts.at(map.lineages.at(volume).cut).volumes.front() == volume;
}

// Rule 6 of serve/copy_reads.h: a copy may not know of this writer yet, and answer another client.
bool Primary::is_unconfirmed(const wire::WriteRequest& w) const {
  if (w.attachment.generation <= context_.generation_confirmed) return false;
  const auto permitted = context_.permitted.find(w.object.volume);
  return permitted != context_.permitted.end() && w.attachment.generation > permitted->second &&
         !context_.volume(w.object.volume).attachments_further.empty() &&
         !SP_PLANTED_BUG(further_writer_unconfirmed);
}

// From when it is ordered: it may have to wait until it can be sent.
void Primary::begin_count(const Copy& copy, Write& write) {
  if ((write.counts & copy.bit()) != 0) return;
  write.counts |= copy.bit();
  context_.space.ordered(copy.disk, write.blocks);
}

void Primary::end_count(Write& write, uint32_t copies) {
  if ((write.counts & copies) == 0) return;
  for (const Copy& copy : copies_) {
    if ((write.counts & copies & copy.bit()) != 0) context_.space.ended(copy.disk, write.blocks);
  }
  write.counts &= ~copies;
}

void Primary::order(ClientRequest&& request, VolumeId layer) {
  ++context_.counters.writes;
  wire::WriteRequest& w = request.write;
  Write& write = new_write(w.discard, {layer, w.object.index}, w.first_block, w.block_count);
  wire::CopyRecord& record = write.prepare.record;
  record.attachment = w.attachment;
  record.operation = w.operation;
  write.prepare.crcs = std::move(w.crcs);
  write.data = std::move(request.data);
  write.link = request.link;
  write.request = request.request;
  write.ticket = std::move(request.ticket);
  operations_.add(w.attachment, w.operation, record.version);
  if (request.wants_grant) open_grant(request, write);
  if (!request.early.is_zero()) order_direct(request, write);
  send_ordered(write);
}

// The next in order, of no client yet and without content. It is an operation all the same, of a
// client that does not exist: copies vouch for what they hold by operations.
OrderedWrite& Primary::new_write(bool discard, ObjectId object, uint16_t first, uint16_t count) {
  SP_ASSERT(undecided_.empty() || !is_early(undecided_.back()->prepare.record.version));
  Write& write = *writes_.take();
  wire::CopyRecord& record = write.prepare.record;
  write.prepare.epoch = epoch();
  write.prepare.crcs.clear();
  record.discard = discard;
  record.set = set();
  record.version = next_version();
  record.object = object;
  record.first_block = first;
  record.block_count = count;
  record.attachment = {servers_client, 0};
  record.operation = record.version.packed();
  write.loaded = true;
  write.loading = false;
  write.acked = write.failed = write.counts = write.has_early = 0;
  write.early = {};
  write.told_after = {};
  write.blocks = discard ? 0 : count;
  write.since = context_.host.clock.recent();
  write.forget_client();
  undecided_.push_back(&write);
  return write;
}

void Primary::send_ordered(Write& write) {
  const wire::CopyRecord& record = write.prepare.record;
  const bool is_end = ended_grant(record) != 0;
  trace(context_.host, is_end ? "grant ends" : "ordered", record);
  if (!is_end) upkeep_->ordered(record);
  if (!patch_bases_.empty()) update_patch_bases(write);
  // Nobody waits for the order of a direct write, so it travels with those of later ones.
  const uint32_t told_later = write.has_early;
  write.is_untold = told_later != 0;
  if (write.is_untold)
    context_.decisions.arm();
  else if (orders_untold_ > 0)
    release_orders(0);
  context_.decisions.note_write(write.blocks);
  for (Copy& copy : copies_) {
    begin_count(copy, write);
    if ((told_later & copy.bit()) == 0) pump(copy);
  }
  if (told_later == 0) return;
  // A longer list saves nothing more. The content of the newer half may still be on its way.
  constexpr uint32_t full_list = 64;
  if (++orders_untold_ >= 2 * full_list) tell_orders(full_list);
  if (SP_BUGGIFY(serve_orders_told_at_once, context_.host)) tell_orders();
}

void Primary::send_upkeep(Write& write) {
  write.upkeep = true;
  ++context_.upkeep;
  send_ordered(write);
}

// Whether a discard in this object can be ordered now. What an earlier primary has ordered, holes
// and content of parents, is part of what it has to know, so that is decided first.
bool Primary::holes_known(const Stand& stand, uint32_t index) {
  if (inherits()) return false;
  return layers_->ready(stand, index) && layers_->readable(stand, index);
}

// Before a discard that would uncover what a parent holds: two records, of which the first one says
// that nothing below counts any more, and the second one takes away what is above.
void Primary::order_holes(ObjectId top, const store::BlockSet& uncovered, bool upkeep) {
  const store::BlockSet holes = layers_->add_holes(top, uncovered);
  if (SP_PLANTED_BUG(serve_discards_without_hole)) return;
  SP_PROBE(serve_hole_written);
  Write& write = new_write(false, holes_of(top), 0, 1);
  write.data = encode_holes(holes);
  write.prepare.crcs = {crc64(write.data.bytes())};
  upkeep ? send_upkeep(write) : send_ordered(write);
}

// What is remembered of layers has to follow.
void Primary::layer_decided(const Write& write) {
  const wire::CopyRecord& record = write.prepare.record;
  ObjectId object = record.object;
  if (ended_grant(record) != 0) return;
  if (record.version.epoch() < epoch() || record.version <= inherited_to_)
    return layers_
        ->forget_all();  // of an earlier primary: it may be of any layer, and without content here
  const stripe::Kind kind = stripe::kind_of(object);
  if (kind == stripe::Kind::holes) layers_->holes_decided(object, write.data.bytes());
  if (kind == stripe::Kind::notes) {
    Notes& notes = layers_->content().notes();
    object = stripe::noted_by({object, record.first_block}, notes.set_count());
    notes.decided(object, record.discard ? Bytes() : write.data.bytes());
  }
  if (record.attachment.client == servers_client && !is_neutral(record) &&
      map::is_ghost(context_.map(), map::layer_of_holes(object.volume)))
    layers_->forget(object);
}

bool Primary::is_settled(VolumeId volume) const {
  if (phase_ != Phase::active || superseded_ || !leads() || !may_decide()) return false;
  if (SP_PLANTED_BUG(serve_settles_with_writes_open)) return true;
  const VolumeId layer = map::layer_of(context_.map(), volume);
  return std::none_of(undecided_.begin(), undecided_.end(), [&](const Write* write) {
    return map::layer_of_holes(write->prepare.record.object.volume) == layer;
  });
}

Primary::Write* Primary::find_write(Version version) {
  const auto found = std::lower_bound(
      undecided_.begin(), undecided_.end(), version,
      [](const Write* write, Version v) { return write->prepare.record.version < v; });
  return found != undecided_.end() && (*found)->prepare.record.version == version ? *found
                                                                                  : nullptr;
}

// Sends what the copy has not been sent, in order. Stops at a record whose content has to be
// fetched first, and at an order that waits for its list.
void Primary::pump(Copy& copy) {
  if (phase_ != Phase::equalizing && phase_ != Phase::active && phase_ != Phase::asking) return;
  const Place place = context_.place(copy.disk);
  if (place.local == nullptr && !context_.peers.ready(place.server)) {
    const bool lacks = std::any_of(undecided_.begin(), undecided_.end(), [&](const Write* write) {
      return (write->acked & copy.bit()) == 0;
    });
    if (lacks && place.server.node != 0 && place.server != context_.self.service)
      context_.peers.want(place.server);
    return;
  }
  auto next = std::upper_bound(
      undecided_.begin(), undecided_.end(), copy.sent_to,
      [](Version v, const Write* write) { return v < write->prepare.record.version; });
  std::vector<wire::Order> orders;
  Write* late_end = nullptr;
  const auto send_list = [&] {
    if (!orders.empty()) send_orders(copy, place, std::exchange(orders, {}));
  };
  for (; next != undecided_.end(); ++next) {
    Write& write = **next;
    if (SP_PLANTED_BUG(promotes_without_inherited) && is_early(write.prepare.record.version) &&
        !copy.counted) {
      write.acked |= copy.bit();
      copy.acked_to = write.prepare.record.version;
    }
    const uint32_t needs = copy.bit() & ~write.acked;
    if ((needs & write.has_early) != 0) {
      if (write.is_untold) break;
      if (orders.empty()) orders.reserve(static_cast<size_t>(undecided_.end() - next));
      orders.push_back({write.early, write.prepare.record.version});
      if (orders.size() == wire::orders_max) send_list();
    } else if (needs != 0) {
      if (!SP_PLANTED_BUG(order_told_late)) send_list();
      if (!write.loaded && !load(write)) break;
      if (SP_PLANTED_BUG(end_told_last) && late_end == nullptr &&
          ended_grant(write.prepare.record) != 0)
        late_end = &write;
      else
        send(copy, place, write);
    }
    copy.sent_to = write.prepare.record.version;
  }
  send_list();
  if (late_end != nullptr) send(copy, place, *late_end);
}

// Fetches the content of a record that this leadership has inherited, from any copy that holds it.
// True when there is nothing to wait for.
bool Primary::load(Write& write) {
  if (write.loading) return false;
  const VolumeId layer = map::layer_of_holes(write.prepare.record.object.volume);
  if (context_.map().is_deleted(layer) &&
      !(disk_.keeper && disk_.keeper->holds_back_freeing(layer))) {
    // Copies drop such content by themselves, and nobody will read it: as good as discarded.
    SP_PROBE(serve_record_of_deleted_volume);
    write.prepare.record.discard = true;
    return write.loaded = true;
  }
  SP_PROBE(serve_record_content_fetched);
  Copy* holder = nullptr;
  for (Copy& copy : copies_) {
    if ((write.acked & ~write.failed & copy.bit()) != 0 &&
        (holder == nullptr || copy.disk == disk_.id))
      holder = &copy;
  }
  if (holder == nullptr) {
    write.failed = 0;  // all of them are asked again
    return false;
  }
  write.loading = true;
  const size_t index = holder->place;
  const uint32_t round = holder->round;
  const Version version = write.prepare.record.version;
  wire::FetchUndecided request;
  request.set = set();
  request.disk = holder->disk;
  request.epoch = epoch();
  request.version = version;
  fetch_undecided(context_, context_.place(holder->disk), request,
                  [weak = weak_from_this(), index, round, version](
                      Result<wire::FetchUndecidedReply> reply, Buffer data) {
                    const auto self = weak.lock();
                    if (!self || self->phase_ == Phase::stopped) return;
                    Write* const write = self->find_write(version);
                    if (write == nullptr) return;
                    write->loading = false;
                    Copy& holder = self->copies_.at(index);
                    const wire::CopyRecord& r = write->prepare.record;
                    if (!reply.ok()) return;  // asked again by the next tick
                    const std::string wrong =
                        reply->ok ? check_content(r.discard, r.first_block, r.block_count,
                                                  reply->crcs, data ? data.bytes() : Bytes())
                                  : reply->text;
                    if (!wrong.empty()) {  // the next tick asks another one
                      if (holder.round == round) self->holder_failed(*write, holder, wrong);
                      return;
                    }
                    write->prepare.crcs = std::move(reply->crcs);
                    write->data = std::move(data);
                    write->loaded = true;
                    for (Copy& copy : self->copies_) self->pump(copy);
                  });
  return false;
}

// What a copy cannot show it does not hold: it has to recover. When no other can show it either,
// and a complete copy has never had the record, it was never decided, and goes with those that held
// it: too few copies are better than a set that waits for it for ever.
void Primary::holder_failed(Write& write, Copy& holder, const std::string& why) {
  if (context_.map().is_deleted(write.prepare.record.object.volume)) return;
  write.failed |= holder.bit();
  const bool others = (write.acked & ~write.failed) != 0;
  const bool lost = phase_ == Phase::equalizing && !others;
  if (lost) SP_PROBE(serve_record_lost_by_holders);
  evict(holder, why, lost);
}

void Primary::send(Copy& copy, const Place& place, Write& write) {
  const Copy::Mark sent = copy.mark();
  const Version version = write.prepare.record.version;
  write.prepare.disk = copy.disk;
  if (!SP_BUGGIFY(serve_decided_not_carried, context_.host)) copy.told = decided_to_;
  write.prepare.decided_to = SP_PLANTED_BUG(serve_tells_decided_early) ? version : copy.told;
  begin_count(copy, write);
  ++context_.counters.records_sent;
  if (place.local != nullptr) {
    place.local->replica(context_.host, set())
        .prepare(write.prepare, write.data, true,
                 [weak = weak_from_this(), sent](const wire::PrepareReply& reply) {
                   if (const auto self = weak.lock()) self->prepared(sent, reply.version, reply);
                 });
    return;
  }
  context_.peers.request(
      place.server, wire::MessageType::prepare, encode(write.prepare), write.data,
      [weak = weak_from_this(), &context = context_, disk = copy.disk, server = place.server, sent,
       version](Result<wire::Message> message) {
        const auto self = weak.lock();
        if (!message.ok()) {
          if (self) self->prepared(sent, version, message.error());
          return;
        }
        auto reply =
            wire::decode<wire::PrepareReply>(message->body, context.peers.protocol(server));
        if (reply && reply->ok) context.note_space(disk, reply->fill, reply->blocks_free);
        if (!self) return;
        if (!reply || reply->version != version)
          return self->prepared(sent, version, Error(Code::damaged, "a malformed reply"));
        self->prepared(sent, version, std::move(*reply));
      });
}

void Primary::prepared(Copy::Mark sent, Version version, const Result<wire::PrepareReply>& reply) {
  Copy& copy = copies_.at(sent.place);
  if (phase_ == Phase::stopped || copy.round != sent.round) return;
  if (reply.ok() && reply->ok) {
    copy.acked_to = std::max(copy.acked_to, version);
    copy.trouble.clear();
    if (Write* const write = find_write(version)) {
      write->note_acked(copy.place, context_.host.clock.recent());
      end_count(*write, copy.bit());
      trace(context_.host, "durable on copy", write->prepare.record, copy.disk);
      if (write->answers_direct && copy.disk == disk_.id) answer(*write);
    }
    if (SP_PLANTED_BUG(serve_reads_undecided) && copy.disk == disk_.id)
      replica_.note_decided(version);
    if (phase_ == Phase::active)
      advance();
    else
      drive();
    return;
  }
  std::string why = reply.ok() ? reply->text : reply.error().message();
  if (reply.ok() && reply->epoch > epoch()) {
    superseded_ = true;
    SP_PROBE(serve_superseded_while_active);
  }
  if (upkeep_->copy_failed(copy.disk, why)) return;
  // A store refuses all records behind one that it lacks. One rewind serves for all of them.
  if (reply.ok() && reply->no_space && sent.rewinds != copy.rewinds) return;
  // A lost connection: everything unacknowledged is sent again, in order, when there is a new one.
  // A refusal: it is taken out, unless it only had no room, which there may be with the next tick.
  copy.rewind();
  copy.trouble = why;
  if (reply.ok() && reply->no_space) return;
  if (reply.ok() && !superseded_) {
    context_.host.reactor.post([weak = weak_from_this(), sent, why] {
      const auto self = weak.lock();
      if (self && self->phase_ != Phase::stopped &&
          self->copies_.at(sent.place).round == sent.round)
        self->evict(self->copies_.at(sent.place), why);
    });
  }
}

bool Primary::is_everywhere(const Write& write, uint32_t needed) const {
  if (SP_PLANTED_BUG(serve_decides_by_majority))
    return std::popcount(write.acked & needed) >= static_cast<int>(min_copies_);
  if (SP_PLANTED_BUG(direct_decided_without_order)) needed &= ~write.has_early;
  return (write.acked & needed) == needed;
}

void Primary::advance() {
  if (phase_ != Phase::active) return;
  if (!undecided_.empty() && is_early(undecided_.back()->prepare.record.version)) order_inherited();
  const Version before = decided_to_;
  const uint32_t needed = copies_.counted();
  std::vector<Write*> decided;
  while (may_decide() && !undecided_.empty() && is_everywhere(*undecided_.front(), needed)) {
    // A record that was sent twice keeps our own store from showing it.
    if (!replica_.can_show(undecided_.front()->prepare.record.version)) break;
    if (decided.empty()) decided.reserve(undecided_.size());
    decided.push_back(undecided_.front());
    undecided_.pop_front();
    decided_to_ = decided.back()->prepare.record.version;
  }
  if (decided_to_ != before) {
    replica_.note_decided(decided_to_);
    for (Write* write : decided) {
      trace(context_.host, "decided", write->prepare.record);
      if (write->prepare.record.version.epoch() == epoch() &&
          row_.acting.size() <= write->acked_after.size())
        context_.judge.note_write(context_.map(), row_.acting, write->acked_after,
                                  write->since + write->told_after);
      layer_decided(*write);
      answer(*write);
      end_count(*write);
      end_upkeep(*write);
      write->data = {};
      if (!SP_PLANTED_BUG(serve_keeps_write_records)) writes_.release(write);
    }
    context_.decisions.arm();
    restart_passed_joiners();
    if (fenced_records_)
      attachments_changed();
    else if (!parked_.empty())
      retry_parked();
  }
  upkeep_->progress();
}

// Decisions do not wait for a joining copy. If one was not even sent a decided write, for example
// because the content had to be fetched first, only a new recovery brings it that write.
void Primary::restart_passed_joiners() {
  if (row_.recovering.empty() || SP_PLANTED_BUG(joiner_misses_inherited)) return;
  for (const Copy& copy : copies_) {
    if (!copy.counted && copy.sent_to < decided_to_)
      upkeep_->copy_failed(copy.disk, "a write was decided before it could be sent");
  }
}

void Primary::answer(Write& write) {
  if (write.link == 0) return;
  if (!leads())
    reply_write(write.link, write.request, wire::DataStatus::not_ready, "no lease");
  else if (write.answers_direct || write.grant != 0)
    reply_direct(write);
  else
    reply_write(write.link, write.request, wire::DataStatus::ok, "");
  write.forget_client();
}

void Primary::tell_decided() {
  if (phase_ != Phase::active) return;
  tell_orders();
  for (Copy& copy : copies_) tell_decided(copy);
}

void Primary::tell_decided(Copy& copy) {
  const bool knows = copy.told >= decided_to_ && copy.told_fences >= fences_settled_;
  if (knows || copy.disk == disk_.id || !tell(copy, {})) return;
  copy.told = decided_to_;
  copy.told_fences = fences_settled_;
}

// False: it cannot be reached now.
bool Primary::tell(const Copy& copy, Version tombstones_passed) {
  wire::Decided message;
  message.set = set();
  message.disk = copy.disk;
  message.epoch = epoch();
  message.decided_to = decided_to_;
  message.tombstones_passed = tombstones_passed;
  message.fences_settled = fences_settled_;
  const Place place = context_.place(copy.disk);
  if (place.local != nullptr)
    place.local->replica(context_.host, set()).decided(message);
  else if (context_.peers.ready(place.server))
    context_.peers.send(place.server, wire::MessageType::decided,
                        encode(message, context_.peers.protocol(place.server)));
  else
    return false;
  return true;
}

// Never: the copy owes no answer. If a client waits for a direct write, then the copy has not
// confirmed the content either, so the time before the list counts too.
io::Instant Primary::owed_since(const Copy& copy) const {
  io::Instant since = io::Instant::never();
  for (const Write* const write : undecided_) {
    if (write->since >= since || (write->is_untold && copy.disk != disk_.id)) break;
    if ((write->acked & copy.bit()) != 0) continue;
    const bool is_awaited = write->link != 0 && !write->answers_direct;
    since = std::min(since, is_awaited ? write->since : write->asked(copy.place));
  }
  return since;
}

void Primary::check_overdue() {
  const io::Instant now = context_.now();
  if (undecided_.empty()) return;
  // A set that cannot decide keeps no others from giving back what they hold.
  for (Write* write : undecided_) {
    if (now - write->since < limits::copy_timeout) break;
    end_upkeep(*write);
  }
  for (Copy& copy : copies_) {
    pump(copy);  // what could not be sent, or not be fetched, is tried again
    if (!copy.counted) continue;
    if (std::find(row_.acting.begin(), row_.acting.end(), copy.disk) == row_.acting.end()) continue;
    const io::Instant since = owed_since(copy);
    if (since == io::Instant::never()) continue;
    if (!gives_up_on(copy, since) && !SP_BUGGIFY(serve_complains_early, context_.host)) continue;
    evict(copy, copy.trouble.empty() ? "does not acknowledge writes" : copy.trouble);
  }
}

}  // namespace sp::serve
