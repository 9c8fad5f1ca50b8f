#include "storage/upkeep/gatherer.h"

#include <algorithm>

#include "cluster/map/striping.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/copies.h"
#include "storage/serve/marks.h"
#include "storage/serve/repair.h"
#include "storage/store/damage.h"

namespace sp::upkeep {

namespace {
constexpr io::Duration gathering_pause = std::chrono::milliseconds(500);
constexpr io::Duration pause_for_space = std::chrono::seconds(3);
}  // namespace

bool needs_gathering(const map::Map& map, const LocalDisk& disk, SetId set) {
  const auto loss = map.losses.find(set);
  if (loss == map.losses.end() || loss->second.sources.empty() || loss->second.kept != disk.id)
    return false;
  const auto record = disk.store->set_record(set);
  return !record || record->recovering || record->epoch < loss->second.epoch;
}

Gatherer::Gatherer(Context& context, LocalDisk& disk, SetId set)
    : context_(context),
      disk_(disk.shared_from_this()),
      set_(set),
      span_(map::span_of(context.map(), set)),
      epoch_(context.map().losses.at(set).epoch),
      sources_(context.map().losses.at(set).sources),
      next_(context.now()) {
  std::erase_if(sources_, [&](DiskId source) { return !context.map().disks.contains(source); });
  if (!SP_PLANTED_BUG(serve_accepts_one_outdated_copy)) unlisted_ = sources_;
}

bool Gatherer::is_over() const {
  const auto is_forgotten = [this](DiskId disk) { return !context_.map().disks.contains(disk); };
  return disk_->failed || std::ranges::any_of(sources_, is_forgotten) ||
         !needs_gathering(context_.map(), *disk_, set_) ||
         context_.map().losses.at(set_).epoch != epoch_ ||
         map::span_of(context_.map(), set_) != span_;
}

std::string Gatherer::waits_for() const {
  if (!lacks_space_) return {};
  return "space on disk " + std::to_string(disk_->id) +
         ": the blocks of outdated copies do not fit; delete volumes or snapshots";
}

void Gatherer::tick() {
  if (context_.now() >= next_ && !std::exchange(is_working_, true)) go_on();
}

void Gatherer::rest(const std::string& why) {
  is_working_ = false;
  next_ = context_.now() + gathering_pause;
  if (std::exchange(trouble_, why) != why)
    context_.host.log.info("the newest blocks of a set cannot be collected yet",
                           {{"group", set_.group}, {"set", set_.index}, {"why", why}});
}

void Gatherer::go_on() {
  if (is_over() || !context_.serves(disk_->id)) return rest("its disk does not serve");
  for (const DiskId source : sources_)
    if (!context_.map().disk_serves(source))
      return rest("disk " + std::to_string(source) + " is down");
  if (!unlisted_.empty()) return list_objects();
  if (!unasked_.empty()) return list_blocks();
  if (!discards_.empty()) return apply_discard();
  if (!choices_.empty()) return try_offer();
  if (objects_.empty()) return end_pass();
  object_ = objects_.extract(objects_.begin()).value();
  unasked_ = sources_;
  list_blocks();
}

void Gatherer::list_objects() {
  const auto listed = [this, is_member = is_in_row(*context_.row(set_), unlisted_.back())](
                          const Result<wire::InspectCopyReply>& reply) {
    if (!reply.ok()) return rest(reply.error().message());
    // See map::sources_of.
    const DiskId source = unlisted_.back();
    if (std::ranges::find(sources_, source) < std::ranges::find(sources_, disk_->id)) {
      if (SP_PLANTED_BUG(serve_gathers_from_base_only)) {
        std::erase(sources_, source);
        unlisted_.pop_back();
        return go_on();
      }
      if (reply->decided_to != store::complete_until_damage) stale_.insert(source);
    }
    if (span_.first != 0 && is_member && !reply->is_complete && !stale_.contains(source))
      return rest("it is being split");
    for (const auto& [object, presence] : reply->objects)
      if (!context_.map().is_deleted(object.volume) &&
          set_at_span(set_, object.index, span_) == set_)
        objects_.insert(object);
    if (reply->objects.empty()) return list_undecided();
    cursor_ = reply->objects.back().object;
    go_on();
  };
  inspect(context_, unlisted_.back(), set_, wire::Inspection::objects, cursor_,
          lifetime_.guard(listed));
}

// They may have been acknowledged. The activation decides those of our own disk.
void Gatherer::list_undecided() {
  const auto listed = [this](const Result<wire::InspectCopyReply>& reply) {
    if (!reply.ok()) return rest(reply.error().message());
    for (const wire::CopyRecord& write : reply->undecided) {
      if (unlisted_.back() == disk_->id || write.discard || is_early(write.version)) continue;
      objects_.insert(write.object);
      newest_ = std::max(newest_, write.version);
      for (uint16_t i = 0; i < write.block_count; ++i)
        undecided_[write.object].push_back(
            {unlisted_.back(), {static_cast<uint16_t>(write.first_block + i), write.version, 0}});
    }
    unlisted_.pop_back();
    cursor_ = {};
    go_on();
  };
  inspect(context_, unlisted_.back(), set_, wire::Inspection::summary, {}, lifetime_.guard(listed));
}

void Gatherer::list_blocks() {
  const auto listed = [this](const Result<wire::InspectCopyReply>& reply) {
    if (!reply.ok()) return rest(reply.error().message());
    for (const wire::RecoverBlock& block : reply->blocks) {
      newest_ = std::max(newest_, block.version);
      choices_[block.block].offers.push_back({unasked_.back(), block});
      if (unasked_.back() == disk_->id) choices_[block.block].own = block.version;
    }
    discards_.insert(discards_.end(), reply->undecided.begin(), reply->undecided.end());
    unasked_.pop_back();
    if (unasked_.empty()) drop_agreed();
    go_on();
  };
  inspect(context_, unasked_.back(), set_, wire::Inspection::blocks, object_,
          lifetime_.guard(listed));
}

// Only those discards remain that our own disk has missed.
void Gatherer::drop_discarded() {
  for (const wire::CopyRecord& discard : std::exchange(discards_, {})) {
    newest_ = std::max(newest_, discard.version);
    bool is_missed = false;
    for (auto at = choices_.lower_bound(discard.first_block);
         at != choices_.end() && at->first < discard.first_block + discard.block_count; ++at) {
      Choice& choice = at->second;
      std::erase_if(choice.offers,
                    [&](const Offer& one) { return one.block.version <= discard.version; });
      if (choice.own.is_zero() || choice.own > discard.version) continue;
      choice.own = {};
      is_missed = true;
    }
    if (is_missed) discards_.push_back(discard);
  }
  std::erase_if(choices_, [](const auto& row) { return row.second.offers.empty(); });
}

void Gatherer::apply_discard() {
  const wire::CopyRecord& discard = discards_.back();
  store::ObjectState state{object_, set_, discard.version, {}};
  for (uint16_t number = 0; number < limits::blocks_per_object; ++number)
    if (number < discard.first_block || number >= discard.first_block + discard.block_count)
      state.blocks.push_back({number, discard.version, 0});
  const auto applied = [this](const Status& status) {
    if (!status.ok()) return rest(status.error().message());
    discards_.pop_back();
    go_on();
  };
  disk_->store->apply_recovered(state, {}, {}, {}, lifetime_.guard(applied));
}

// Coding discards plain blocks. An old one that came back would hide the newer coded one.
void Gatherer::weigh_stale_offers() {
  const bool is_coded = context_.map().codings.contains(set_.group);
  const auto is_current = [this](const Offer& one) { return !stale_.contains(one.disk); };
  for (auto& [block, choice] : choices_) {
    const auto having = static_cast<size_t>(std::ranges::count_if(choice.offers, is_current));
    choice.lacking = sources_.size() - stale_.size() - having;
    if (is_coded && having == 0 && choice.lacking >= 2) choice.offers.clear();
  }
}

void Gatherer::drop_agreed() {
  weigh_stale_offers();
  if (const auto writes = undecided_.extract(object_)) {
    for (const Offer& offer : writes.mapped()) {
      // The others may have dropped a write that a stale source has not decided.
      std::vector<Offer>& offers = choices_[offer.block.block].offers;
      const auto is_stale = [this](const Offer& one) { return stale_.contains(one.disk); };
      if (!is_stale(offer) || std::ranges::all_of(offers, is_stale)) offers.push_back(offer);
    }
  }
  drop_discarded();
  for (auto& [block, choice] : choices_)
    std::ranges::stable_sort(choice.offers, {}, [](const Offer& one) { return one.block.version; });
  std::erase_if(choices_, [](const auto& row) {
    return row.second.lacking < 2 && row.second.own == row.second.offers.back().block.version;
  });
}

// A block that two sources lack was probably discarded, so it counts as growth.
bool Gatherer::has_room_for(const Choice& choice) const {
  const store::Space space = disk_->store->space();
  const serve::Marks marks(space.blocks_total, context_.other_servers);
  return !choice.own.is_zero() ||
         space.blocks_used < marks.of(choice.lacking < 2 ? serve::Use::hole : serve::Use::growth);
}

// The pass goes on, because the discards of later objects may make room.
void Gatherer::postpone() {
  has_postponed_ = true;
  choices_.clear();
  go_on();
}

void Gatherer::try_offer() {
  const Offer& offer = choices_.begin()->second.offers.back();
  wire::FetchBlock request;
  request.set = set_;
  request.disk = offer.disk;
  request.object = object_;
  request.block = offer.block.block;
  request.version = offer.block.version;
  const auto fetched = [this](const Result<wire::FetchBlockReply>& reply, const Buffer& data) {
    if (!reply.ok()) return rest(reply.error().message());
    if (reply->ok && !data) return rest(reply->text);
    Choice& choice = choices_.begin()->second;
    const wire::RecoverBlock block = choice.offers.back().block;
    if (reply->ok)
      return block.version > choice.own
                 ? apply(Fate::taken, {block.block, block.version, reply->crc}, data)
                 : end_choice();
    if (choice.offers.size() > 1) {
      choice.offers.pop_back();
      return go_on();
    }
    if (choice.own.is_zero()) return choice.lacking < 2 ? apply(Fate::lost, block) : end_choice();
    if (choice.lacking < 2) return end_choice();
    apply(Fate::removed, {block.block, choice.own, 0});
  };
  fetch_block(context_, context_.place(request.disk), request, lifetime_.guard(fetched));
}

void Gatherer::apply(Fate fate, const wire::RecoverBlock& block, const Buffer& data) {
  if (is_over()) return go_on();
  if (!has_room_for(choices_.begin()->second)) return postpone();
  store::ObjectState state{object_, set_, block.version, {}};
  // What is not listed is removed.
  for (uint16_t number = 0; number < limits::blocks_per_object; ++number)
    if (fate != Fate::removed || number != block.block)
      state.blocks.push_back({number, block.version, block.crc});
  disk_->store->apply_recovered(state, {&block.block, fate == Fate::taken ? 1U : 0U},
                                {&block.block, fate == Fate::lost ? 1U : 0U}, data,
                                lifetime_.guard([this](const Status& status) {
                                  if (!status.ok() && status.error().code() == Code::no_space)
                                    return postpone();
                                  if (!status.ok()) return rest(status.error().message());
                                  SP_PROBE(serve_block_gathered);
                                  end_choice();
                                }));
}

void Gatherer::end_choice() {
  choices_.erase(choices_.begin());
  go_on();
}

void Gatherer::end_pass() {
  lacks_space_ = std::exchange(has_postponed_, false);
  if (!lacks_space_) return complete();
  unlisted_ = sources_;
  rest("its disk is full");
  next_ = context_.now() + pause_for_space;
}

void Gatherer::complete() {
  store::Store& store = *disk_->store;
  store.decide(set_, newest_);
  store.put_set({.set = set_,
                 .epoch = context_.row(set_)->epoch,
                 .complete_to = store.decided_to(set_),
                 .span = span_},
                lifetime_.guard([this](const Status& status) {
                  if (!status.ok()) rest(status.error().message());
                }));
}

}  // namespace sp::upkeep
