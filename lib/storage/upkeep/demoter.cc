#include "storage/upkeep/demoter.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "cluster/map/outdated_disks.h"
#include "cluster/map/striping.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"
#include "storage/store/damage.h"
#include "storage/upkeep/table_restorer.h"

namespace sp::upkeep {

namespace {

constexpr io::Duration demotion_pause = std::chrono::milliseconds(500);
// The other copies may be starting too. So many attempts fail before the cluster is told.
constexpr uint32_t quiet_attempts = 6;

// The disk may have missed splits, or lost their records.
SetId present_set_of(const map::Map& map, SetId ever, ObjectId object) {
  const auto group = map.groups.find(ever.group);
  if (map::is_column(ever) || group == map.groups.end()) return ever;
  const uint32_t count = std::bit_ceil(group->second.set_count);
  const SetId set = set_at_span(
      ever, object.index,
      {static_cast<uint16_t>(group->second.first_set_count), static_cast<uint16_t>(count)});
  return set.index < group->second.set_count ? set : set_before_split(set, count / 2);
}

}  // namespace

Demoter::Demoter(Context& context, DiskId disk, store::Store& store, Past& past)
    : context_(context), disk_(disk), store_(store), past_(past), next_(context.now()) {}

bool Demoter::tick() {
  const map::Map& map = context_.map();
  if (step_ != Step::resting || context_.now() < next_) return false;
  // Only such a map has every epoch that the disk has promised.
  const auto self = map.services.find(context_.self.service);
  if (self == map.services.end() || self->second.start_id != context_.self.start_id ||
      map.disks.at(disk_).up)
    return false;
  const std::string obstacle = find_obstacle();
  if (obstacle.empty() || ++attempts_ > quiet_attempts) obstacle_ = obstacle;
  if (obstacle.empty()) return true;
  step_ = Step::asking;
  ask_next();
  return false;
}

std::string Demoter::find_obstacle() {
  const map::Map& map = context_.map();
  for (const auto& [id, row] : map.sets)
    if (std::ranges::count(row.base, disk_) != 0 && !map::is_accepted_source(map, id, disk_))
      unasked_.push_back(id);
  past_.complete.insert(unasked_.begin(), unasked_.end());
  if (!unasked_.empty())
    return fmt::format("disk set {}.{} has no better copy in service", unasked_.front().group,
                       unasked_.front().index);
  const auto care = map.disk_care.find(disk_);
  const bool is_accepted = care != map.disk_care.end() && care->second.outdated_accepted;
  if (!is_accepted && !store_.damage()->orphans.empty() && map::has_needed_column(map, disk_))
    return "too few columns are in service to compute its erasure-coded data";
  return {};
}

// Most sets drop the disk from their base by themselves. Those with too few other copies do not.
void Demoter::ask_next() {
  while (!unasked_.empty()) {
    const map::DiskSet* const row = context_.row(unasked_.back());
    unasked_.pop_back();
    if (row == nullptr || !row->activated || !context_.map().disk_serves(row->acting.front()))
      continue;
    const map::SetEvict command{row->id, row->epoch, disk_, true};
    return inspect(context_, row->acting.front(), row->id, wire::Inspection::summary, {},
                   lifetime_.guard([this, command](const Result<wire::InspectCopyReply>& reply) {
                     if (!reply.ok() || context_.row(command.set) == nullptr) return ask_next();
                     leave_base(command, *reply);
                   }));
  }
  end_attempt();
}

// A lone primary may have lost the end of its own log, and cannot know that. Decisions are stored
// lazily, so an undecided write may have been acknowledged too.
bool Demoter::is_ahead_of(const wire::InspectCopyReply& primary, SetId set) const {
  const store::SetRecord own =
      record_covering(context_.map(), store_, set).value_or(store::SetRecord{.set = set});
  Version theirs = std::max(primary.decided_to, store::complete_until_damage);
  Version ours =
      std::max({store_.decided_to(own.set), own.complete_to, store::complete_until_damage});
  std::set<store::OperationId> operations;
  for (const wire::CopyRecord& record : primary.undecided) {
    operations.insert(to_store(record).operation);
    if (!is_early(record.version)) theirs = std::max(theirs, record.version);
  }
  bool has_more_content = false;
  for (const store::WriteRecord& write : store_.undecided(own.set)) {
    if (write.ended_grant() != 0 || present_set_of(context_.map(), own.set, write.object) != set)
      continue;
    if (is_early(write.version))
      has_more_content |= !operations.contains(write.operation);
    else
      ours = std::max(ours, write.version);
  }
  return ours > theirs || (ours == theirs && has_more_content);
}

void Demoter::leave_base(const map::SetEvict& command, const wire::InspectCopyReply& primary) {
  const bool is_behind =
      is_ahead_of(primary, command.set) && !SP_PLANTED_BUG(serve_yields_to_forgetful_copy);
  if (!primary.is_complete || primary.has_unlisted_orphans || !primary.orphan_crcs.empty() ||
      is_behind)
    return ask_next();
  context_.member.command(command, lifetime_.guard([this](const Result<uint64_t>& agreed) {
    if (agreed.ok()) attempts_ = 0;
    ask_next();
  }));
}

void Demoter::end_attempt() {
  const auto rest = [this](const Result<uint64_t>&) {
    step_ = Step::resting;
    next_ = context_.now() + demotion_pause;
  };
  if (attempts_ <= quiet_attempts || map::is_outdated(context_.map(), disk_))
    return rest(uint64_t{0});
  if (const NodeId node = context_.place(disk_).server.node;
      context_.place(disk_).server != context_.self.service) {
    obstacle_ += fmt::format("; if none returns, put it back into its server on node {}", node);
    return rest(uint64_t{0});
  }
  context_.member.command(map::NoteOutdated{disk_, context_.self.start_id}, lifetime_.guard(rest));
}

// It is sealed, so that no recovery goes on that began before the damage.
store::SetRecord Demoter::outdated_record(store::SetRecord found) const {
  const map::Map& map = context_.map();
  if (map::is_column(found.set)) {
    const auto coding = map.codings.find(found.set.group);
    if (found.epoch != 0 || coding == map.codings.end()) return found;
    return {found.set, coding->second.data, true, Version::from_packed(coding->second.made)};
  }
  if (const map::DiskSet* const row = context_.row(found.set)) {
    found.epoch = std::max(found.epoch, row->epoch);
    found.span = map::span_of(map, found.set);
  }
  if (SP_PLANTED_BUG(serve_trusts_damaged_log)) return found;
  const bool was_complete = past_.complete.contains(found.set) ||
                            (found.recovering ? found.complete_to == store::complete_until_damage
                                              : past_.has_just_served);
  found.recovering = found.sealed = true;
  found.complete_to = was_complete ? store::complete_until_damage : store::complete_to_nothing;
  return found;
}

void Demoter::rewrite() {
  const map::Map& map = context_.map();
  store::Rewrite how;
  for (const auto& [id, row] : map.sets)
    if (is_in_row(row, disk_)) how.sets.push_back(id);
  how.set_of = [&map](SetId ever, ObjectId object) { return present_set_of(map, ever, object); };
  how.record_of = [this](const store::SetRecord& found) { return outdated_record(found); };
  how.decides_all = [&](SetId set) { return map::is_accepted_source(map, set, disk_); };
  step_ = Step::writing;
  store::rewrite(store_, how, lifetime_.guard([this](const Status& status) {
    step_ = Step::done;
    if (!status.ok())
      return context_.host.log.error("damaged metadata cannot be written again",
                                     {{"disk", disk_}, {"why", status.error().message()}});
    SP_PROBE(serve_disk_demoted);
    context_.host.log.warning("disk returns with outdated copies, which are compared in full",
                              {{"disk", disk_}});
  }));
}

}  // namespace sp::upkeep
