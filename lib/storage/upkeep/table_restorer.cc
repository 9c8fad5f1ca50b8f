#include "storage/upkeep/table_restorer.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/store/state.h"

namespace sp::upkeep {

namespace {

constexpr io::Duration restore_pause = std::chrono::seconds(1);
constexpr io::Duration failed_restore_pause = std::chrono::minutes(1);

size_t orphan_count(const wire::InspectCopyReply& summary) {
  return summary.has_unlisted_orphans ? SIZE_MAX : summary.orphan_crcs.size();
}

bool has_block(const wire::CopyRecord& record, ObjectId object, uint32_t block) {
  return record.object == object && block - record.first_block < record.block_count;
}

}  // namespace

TableRestorer::TableRestorer(Context& context, DiskId disk, store::Store& store)
    : context_(context), disk_(disk), store_(&store), next_(context.now()) {
  for (const store::SetRecord& record : store_->sets())
    if (record.complete_to > store_->decided_to(record.set))
      store_->decide(record.set, record.complete_to);
}

void TableRestorer::answer(const wire::InspectCopy& request,
                           const Exchange::Answer<wire::InspectCopy>& reply) {
  if (step_ == Step::restored) return reply({}, {});
  ++answers_open_;
  answer_inspection(*store_, request, [this, reply](const auto& body, const Buffer&) {
    --answers_open_;
    reply(body, {});
  });
}

std::optional<store::SetRecord> record_covering(const map::Map& map, const store::Store& store,
                                                SetId set) {
  if (auto own = store.set_record(set)) return own;
  const uint32_t first = map.groups.at(set.group).first_set_count;
  for (uint32_t count = first; count != 0 && count <= set.index; count *= 2) {
    auto record = store.set_record(set_before_split(set, count));
    if (record && record->span.count <= count) return record;
  }
  return std::nullopt;
}

Version TableRestorer::complete_to(const store::SetRecord& record) const {
  return record.recovering ? record.complete_to : store_->decided_to(record.set);
}

void TableRestorer::tick() {
  if (step_ != Step::resting || context_.now() < next_) return;
  if (store_->damage()->orphans.size() > store::orphans_read_max) {
    obstacle_ = "too many pages are lost";
    return;
  }
  step_ = Step::asking;
  for (const auto& [id, row] : context_.map().sets) {
    const auto own = record_covering(context_.map(), *store_, id);
    if (!own || complete_to(*own).is_zero()) continue;
    evidence_[id].may_belong.resize(store_->damage()->orphans.size(), true);
    for (const DiskId disk : row.target)
      if (disk != disk_ && std::ranges::count(row.base, disk) == 0 &&
          !context_.map().losses.contains(id))
        hearings_.push_back({id, disk, *own});
    for (const DiskId disk : row.base)
      if (disk != disk_) hearings_.push_back({id, disk, *own});
  }
  next_witness();
}

void TableRestorer::next_witness() {
  const auto is_intact = [](const auto& witness) { return witness.second == 0; };
  while (!hearings_.empty() &&
         std::ranges::any_of(evidence_.at(hearings_.back().set).heard, is_intact))
    hearings_.pop_back();
  if (hearings_.empty()) return conclude();
  ask(wire::Inspection::summary, {}, &TableRestorer::take_summary);
}

void TableRestorer::end_hearing() {
  hearings_.pop_back();
  next_witness();
}

void TableRestorer::ask(wire::Inspection what, ObjectId object, Handler handler) {
  const auto answered = [this, what, handler](Result<wire::InspectCopyReply> reply) {
    if (!reply.ok() || !reply->is_complete) return end_hearing();
    const bool has_lost_pages_since = what != wire::Inspection::summary &&
                                      reply->has_unlisted_orphans &&
                                      orphan_count(hearings_.back().summary) == 0;
    if (has_lost_pages_since) return end_hearing();
    (this->*handler)(std::move(reply).value());
  };
  inspect(context_, hearings_.back().disk, hearings_.back().set, what, object,
          lifetime_.guard(answered));
}

// The witness may not know yet of the last decisions that this disk has stored. That does no harm
// if this disk shows what these writes have left.
void TableRestorer::take_summary(wire::InspectCopyReply reply) {
  Hearing& hearing = hearings_.back();
  const auto& heard = evidence_.at(hearing.set).heard;
  if (const auto last = heard.find(hearing.disk);
      last != heard.end() && last->second == orphan_count(reply))
    return end_hearing();
  const Version decided = store_->decided_to(hearing.own.set);
  const auto reaches = [decided](const wire::CopyRecord& record) {
    return record.version >= decided && record.version.epoch() == decided.epoch();
  };
  if (reply.decided_to < decided && std::ranges::none_of(reply.undecided, reaches))
    return end_hearing();
  std::erase_if(reply.undecided,
                [decided](const auto& record) { return record.version > decided; });
  std::map<ObjectId, store::BlockSet> written;
  for (const wire::CopyRecord& record : reply.undecided)
    for (uint32_t i = 0;
         i < record.block_count && record.first_block + i < limits::blocks_per_object; ++i)
      written[record.object][record.first_block + i] = !record.discard;
  for (const auto& [object, blocks] : written)
    if ((blocks & ~present_blocks(*store_, object)).any() &&
        !context_.map().is_deleted(object.volume))
      return end_hearing();
  std::ranges::sort(reply.orphan_crcs);
  hearing.summary = std::move(reply);
  go_on();
}

void TableRestorer::take_objects(wire::InspectCopyReply reply) {
  Hearing& hearing = hearings_.back();
  hearing.is_listed = reply.objects.size() < wire::inspected_objects_max;
  for (const auto& [object, presence] : std::exchange(reply.objects, {})) {
    hearing.cursor = object;
    if (presence != presence_hash(present_blocks(*store_, object)) &&
        !context_.map().is_deleted(object.volume))
      hearing.differing.push_back(object);
  }
  go_on();
}

void TableRestorer::take_blocks(wire::InspectCopyReply reply) {
  Hearing& hearing = hearings_.back();
  const ObjectId object = hearing.differing.back();
  hearing.differing.pop_back();
  // The log may still name the set from before a split, and only an earlier set may precede that.
  const SetSpan span = hearing.own.span;
  const SetId named =
      span.first == 0 ? hearing.own.set : set_before_split(hearing.own.set, span.first);
  const store::BlockSet present = present_blocks(*store_, object);
  for (const wire::RecoverBlock& block : std::exchange(reply.blocks, {})) {
    const auto replaces = [&](const auto& record) {
      return has_block(record, object, block.block);
    };
    if (block.block >= present.size() || present[block.block] ||
        block.version > complete_to(hearing.own) ||
        std::ranges::any_of(hearing.summary.undecided, replaces))
      continue;
    // One more than there are orphans already shows that they do not fit.
    if (missing_.size() <= store_->damage()->orphans.size())
      missing_[{object, block.block}] =
          store::make_descriptor(object, named, block.block, block.version, block.crc);
  }
  go_on();
}

void TableRestorer::go_on() {
  const Hearing& hearing = hearings_.back();
  if (!hearing.differing.empty())
    return ask(wire::Inspection::blocks, hearing.differing.back(), &TableRestorer::take_blocks);
  if (!hearing.is_listed)
    return ask(wire::Inspection::objects, hearing.cursor, &TableRestorer::take_objects);
  Evidence& evidence = evidence_.at(hearing.set);
  evidence.heard[hearing.disk] = orphan_count(hearing.summary);
  const std::vector<uint64_t>& theirs = hearing.summary.orphan_crcs;
  const std::vector<store::Orphan>& ours = store_->damage()->orphans;
  for (size_t i = 0; i < ours.size() && !hearing.summary.has_unlisted_orphans; ++i)
    if (theirs.empty() || (ours[i].crc && !std::ranges::binary_search(theirs, *ours[i].crc)))
      evidence.may_belong[i] = false;
  end_hearing();
}

// An intact entry under a lost bit page, of a block that lies elsewhere or is deleted.
bool TableRestorer::is_obsolete(const store::Orphan& orphan) const {
  const store::Descriptor& entry = orphan.entry;
  if (!entry.used() || entry.block() >= limits::blocks_per_object) return false;
  return context_.map().is_deleted(entry.volume) ||
         missing_.contains({entry.object_id(), entry.block()}) ||
         present_blocks(*store_, entry.object_id())[entry.block()];
}

std::string TableRestorer::why_unsafe(const store::Adoption& adoption) const {
  if (!adoption.fits) return "the disk lacks more blocks than these pages had";
  if (SP_PLANTED_BUG(store_restores_table_with_gaps)) return {};
  const std::vector<store::Orphan>& orphans = store_->damage()->orphans;
  std::vector<size_t> unexplained;
  for (size_t i = 0; i < orphans.size(); ++i)
    if (!adoption.is_explained[i] && !is_obsolete(orphans[i])) unexplained.push_back(i);
  const auto may_lack_block = [&](SetId set) {
    const auto evidence = evidence_.find(set);
    return std::ranges::any_of(unexplained, [&](size_t i) {
      const store::Descriptor& entry = orphans[i].entry;
      return (!entry.used() || SetId::from_packed(entry.set).group == set.group) &&
             (evidence == evidence_.end() || evidence->second.may_belong[i]);
    });
  };
  for (const store::SetRecord& record : store_->sets())
    if (map::is_column(record.set) && context_.map().codings.contains(record.set.group) &&
        may_lack_block(record.set))
      return "they may describe erasure-coded data";
  for (const auto& [id, row] : context_.map().sets) {
    const auto own = record_covering(context_.map(), *store_, id);
    if (own && !complete_to(*own).is_zero() && may_lack_block(id))
      return "no copy that can be reached knows all blocks of disk set " +
             std::to_string(id.group) + '.' + std::to_string(id.index);
  }
  return {};
}

void TableRestorer::conclude() {
  step_ = Step::resting;
  next_ = context_.now() + restore_pause;
  if (context_.map().index == 0) return;
  std::vector<store::Descriptor> missing;
  missing.reserve(missing_.size());
  for (const auto& [place, entry] : missing_) missing.push_back(entry);
  const store::Adoption adoption = store::adopt(*store_->damage(), missing);
  obstacle_ = why_unsafe(adoption);
  if (!obstacle_.empty()) return;
  step_ = Step::writing;
  store::restore_pages(*store_, adoption.owners, [this](const Status& status) {
    if (!status.ok()) {
      obstacle_ = status.error().message();
      step_ = Step::resting;
      next_ = context_.now() + failed_restore_pause;
      return;
    }
    step_ = Step::restored;
    SP_PROBE(serve_table_restored);
    context_.host.log.warning("lost pages of the slot table were restored from other copies",
                              {{"disk", disk_},
                               {"pages", store_->damage()->lost_pages.size()},
                               {"blocks", missing_.size()}});
  });
}

}  // namespace sp::upkeep
