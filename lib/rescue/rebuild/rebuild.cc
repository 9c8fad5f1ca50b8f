#include "rescue/rebuild/rebuild.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>
#include <utility>

#include "cluster/map/departure_rules.h"
#include "cluster/map/kept_copies.h"
#include "cluster/map/set_rules.h"
#include "cluster/map/target_rules.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "rescue/rebuild/bands.h"
#include "rescue/rebuild/complete.h"
#include "rescue/rebuild/donors.h"
#include "rescue/rebuild/left_out.h"
#include "rescue/rebuild/splits.h"

namespace sp::rescue {

namespace {

constexpr int64_t deletions_postponed_ms = 24 * 3600 * 1000;

// A rebuild leaves every disk down and no set activated.
bool has_served(const map::Map& rebuilt) {
  return std::ranges::any_of(rebuilt.disks, [](const auto& disk) { return disk.second.up; }) ||
         std::ranges::any_of(rebuilt.sets, [](const auto& set) { return set.second.activated; });
}

// If the newest state is that of a rebuild which these disks have all refused, theirs becomes the
// state of the evidence. Returns the one that it replaces.
std::optional<map::Map> undo_rebuild(Evidence& evidence) {
  if (!evidence.state || !evidence.earlier || has_served(*evidence.state) ||
      kinship(*evidence.state, mark_of(*evidence.earlier)) == map::Kinship::past)
    return std::nullopt;
  bool has_disks = false;
  for (const Source& source : evidence.sources) {
    if (!source.disk) continue;
    if (source.mark.incarnation > evidence.earlier->cluster.incarnation) return std::nullopt;
    has_disks = true;
  }
  // A cluster that was made anew has other eras from the first one on.
  const bool is_one_cluster = std::ranges::any_of(evidence.earlier->eras, [&](const auto& era) {
    const auto same = evidence.state->eras.find(era.first);
    return same != evidence.state->eras.end() && same->second.id == era.second.id;
  });
  if (!has_disks || !is_one_cluster) return std::nullopt;
  evidence.state_from = evidence.earlier_from;
  return std::exchange(evidence.state, std::exchange(evidence.earlier, std::nullopt));
}

class Work {
 public:
  Work(Evidence evidence, const Rebuilding& how)
      : evidence_(std::move(evidence)),
        how_(how),
        undone_(undo_rebuild(evidence_)),
        old_(*evidence_.state),
        map_(*evidence_.state) {}

  Result<Rebuilt> run() {
    SP_CHECK(check_pasts());
    SP_CHECK(find_disks());
    SP_TRY(const NodeId voter, choose_voter());
    tell_state();
    for (Remark& one : complete_state(map_, newest(), evidence_.donors))
      remarks_.push_back(std::move(one));
    if (undone_) pass_undone(*undone_);
    map_.nodes.at(voter).voting = true;
    for (auto& [id, node] : map_.nodes) node.up = false;
    for (auto& [id, service] : map_.services) service.up = false;
    for (auto& [id, disk] : map_.disks) disk.up = false;
    map_.cluster.active_mgmt.reset();
    free_exports();
    map_.index += indexes_skipped;
    SP_CHECK(follow_splits());
    SP_CHECK(follow_bands());
    SP_CHECK(wake_sets());
    skip_ids();
    forget_node_keys(voter);
    suspend_tokens();
    postpone_deletions();
    doubt_moves();
    begin_era();
    tell_attachments(drops_writes_ ? fence_writers() : 0);
    remark("voter",
           fmt::format("node {}: there, with its beacon stopped, run 'sp-state apply'", voter));
    return finish(voter);
  }

 private:
  void remark(std::string subject, std::string text) {
    remarks_.push_back({std::move(subject), std::move(text)});
  }
  const Source& newest() const { return evidence_.sources.at(evidence_.state_from); }

  // Target services that come up get them anew, under new generations.
  void free_exports() {
    std::erase_if(map_.attachments, [this](const auto& entry) {
      const map::Attachment& row = entry.second;
      // The exporter may have chosen another service since, and asks for a new grant.
      if (map_.export_marks.contains(row.volume) && map::owner_of(map_, row.volume) == row.client)
        return true;
      const auto service = map_.services.find(service_of_client(row.client));
      return service != map_.services.end() && map::protocol_of(service->second);
    });
    for (auto& [volume, row] : map_.exports) row.owner = 0;
    for (auto& [volume, row] : map_.shares) row.owner = 0;
    for (auto& [key, row] : map_.remote_exports) row.granted = 0;
    for (auto& [address, row] : map_.portals) row.holder = 0;
  }

  // Services may run on that know its numbers, and so may disks that are not here.
  void pass_undone(const map::Map& undone) {
    remark("undone", fmt::format("the rebuild to incarnation {}, under which none of these disks "
                                 "has served: what was agreed since then is dropped",
                                 undone.cluster.incarnation));
    std::vector<std::string> away;
    for (const auto& [id, disk] : undone.disks)
      if (!disks_.contains(id)) away.push_back(std::to_string(id));
    if (!away.empty())
      outdated_ = fmt::format(
          "disk {} is not given, and may have served since the earlier rebuild, which this one "
          "would undo",
          listed(away));
    map::Cluster& cluster = map_.cluster;
    cluster.incarnation = undone.cluster.incarnation;
    cluster.volume_last = std::max(cluster.volume_last, undone.cluster.volume_last);
    cluster.group_last = std::max(cluster.group_last, undone.cluster.group_last);
    cluster.generation_last = std::max(cluster.generation_last, undone.cluster.generation_last);
    map_.index = std::max(map_.index, undone.index);
    for (auto& [name, bucket] : map_.buckets)
      if (const auto same = undone.buckets.find(name); same != undone.buckets.end())
        bucket.version = std::max(bucket.version, same->second.version);
    for (const auto& [id, row] : undone.sets) undone_epoch_ = std::max(undone_epoch_, row.epoch);
  }

  Status check_pasts() {
    std::string foreign;
    for (const Source& source : evidence_.sources) {
      map::Mark mark = source.mark;
      if (undone_ && mark.incarnation > old_.cluster.incarnation) continue;
      const auto next = old_.eras.upper_bound(mark.era);
      if (source.log && next != old_.eras.end())
        mark.index = std::min(mark.index, next->second.index);
      if (mark.incarnation == 0 || kinship(old_, mark) == map::Kinship::past) continue;
      if (was_left_out(old_, source.mark) && knows_disk(source)) {
        if (source.disk) late_.insert(source.disk->id);
        continue;
      }
      foreign += fmt::format("\n{}: index {} of era {}, incarnation {}", source.name(),
                             source.mark.index, source.mark.era, source.mark.incarnation);
    }
    if (foreign.empty()) return {};
    return Error(Code::refused,
                 fmt::format("not all of this is of one past. The newest state is in {} (index {} "
                             "of era {}); it never was what these have; leave them out, or that "
                             "one:{}",
                             newest().name(), old_.index, mark_of(old_).era, foreign));
  }

  // True also of a source that is no disk.
  bool knows_disk(const Source& source) const {
    if (!source.disk) return true;
    const auto row = old_.disks.find(source.disk->id);
    return row != old_.disks.end() && row->second.uuid == source.disk->uuid;
  }

  // Which of the disks are here: those that the state knows, each once.
  Status find_disks() {
    for (const Source& source : evidence_.sources) {
      if (!source.disk) continue;
      const auto row = old_.disks.find(source.disk->id);
      if (!knows_disk(source)) {
        remark("not used", fmt::format("{}: disk {} is {}", source.name(), source.disk->id,
                                       row == old_.disks.end() ? "not known to the state"
                                                               : "another one in the state"));
        continue;
      }
      const auto [at, first] = disks_.emplace(source.disk->id, &source);
      if (first || *at->second->disk == *source.disk) continue;
      return Error(Code::refused,
                   fmt::format("{} and {} are both disk {}, and differ: one is a copy, or was read "
                               "earlier; leave that one out",
                               at->second->name(), source.name(), source.disk->id));
    }
    return {};
  }

  Result<NodeId> choose_voter() const {
    std::set<NodeId> logs, with_disks;
    for (const Source& source : evidence_.sources)
      if (source.log) logs.insert(source.log->node);
    for (const auto& [id, source] : disks_) with_disks.insert(old_.disks.at(id).server.node);
    NodeId voter = how_.voter;
    if (voter == 0 && logs.size() == 1) voter = *logs.begin();
    if (voter == 0 && !with_disks.empty()) voter = *with_disks.begin();
    std::string nodes;
    for (const auto& [id, node] : old_.nodes)
      nodes += fmt::format("{}{} ({})", nodes.empty() ? "" : ", ", id, node.name);
    if (old_.nodes.count(voter) != 0) return voter;
    return Error(Code::invalid,
                 (voter == 0 ? std::string("say which node is to vote, with --sole-voter")
                             : fmt::format("the state has no node {}", voter)) +
                     "; it has: " + nodes);
  }

  void tell_state() {
    remark("state", fmt::format("{}: index {}, era {}, incarnation {}", newest().name(), old_.index,
                                mark_of(old_).era, old_.cluster.incarnation));
    std::vector<std::string> away;
    for (const auto& [id, disk] : old_.disks)
      if (disks_.count(id) == 0) away.push_back(std::to_string(id));
    if (!disks_.empty() && !away.empty())
      remark("not here",
             "disk " + listed(away) + ": what the state says of their copies is believed");
    for (const Source& source : evidence_.sources)
      if (source.log && source.log->lost_from != 0)
        remark("damaged", fmt::format("{}: entries from {} on are lost", source.name(),
                                      source.log->lost_from));
  }

  Status follow_splits() {
    SP_TRY(const auto remarks, split_as_disks_have(map_, disks_));
    remarks_.insert(remarks_.end(), remarks.begin(), remarks.end());
    return {};
  }

  Status follow_bands() {
    if (SP_PLANTED_BUG(rescue_believes_old_bands)) return {};
    SP_TRY(const auto remarks,
           follow_columns(map_, old_.index, disks_, evidence_.sources, how_.now_ms));
    remarks_.insert(remarks_.end(), remarks.begin(), remarks.end());
    return {};
  }

  Status wake_sets() {
    std::map<SetId, Copies> here;
    for (const auto& [id, source] : disks_)
      for (const SetFacts& set : source->disk->sets)
        for (const SetId half : sets_within(map_, set)) here[half][id] = set;
    uint32_t least = UINT32_MAX, most = 0;
    std::map<std::string, std::vector<std::string>> waiting;
    for (auto& [id, row] : map_.sets) {
      Copies& copies = here[id];
      for (const auto* list : {&row.base, &row.acting, &row.recovering, &row.target})
        for (const DiskId disk : *list)
          if (disks_.count(disk) != 0) copies.try_emplace(disk);
      const auto group = map_.groups.find(id.group);
      const uint32_t min_copies = group == map_.groups.end() ? 1 : group->second.min_copies;
      const auto reunion = reunite(row, without_given_up(id, copies), late_);
      if (!reunion)
        return Error(Code::refused,
                     fmt::format("disks that an earlier rebuild left out have a copy of disk set "
                                 "{}.{}, which has to be compared with that on disk {}: give that "
                                 "one, too",
                                 id.group, id.index, row.base.front()));
      Complete complete = reunion->winner != 0 ? Complete{{reunion->winner}, true}
                                               : complete_copies(row, min_copies, copies);
      if (!complete.known && has_not_begun_after_loss(id, copies)) complete = {row.base, true};
      if (complete.known) note_if_unproven(row, min_copies);
      has_all_copies_ =
          has_all_copies_ && complete.known && are_here(row.base) && are_here(row.acting);
      SP_CHECK(wake(row, complete.disks, copies));
      drop_other_side(row, *reunion);
      least = std::min(least, row.epoch), most = std::max(most, row.epoch);
      // All are here, and none is complete: what they lack is an error, not zeros (map/loss.h).
      if (!complete.known && disks_.count(complete.disks.front()) != 0 &&
          map_.cluster.feature_level >= map::level_of_losses)
        map_.losses[id] = {id, old_.cluster.volume_last, complete.disks.front(), how_.now_ms};
      const bool waits = std::none_of(complete.disks.begin(), complete.disks.end(),
                                      [this](DiskId disk) { return disks_.count(disk) != 0; });
      std::vector<std::string> names;
      for (const DiskId disk : complete.disks) names.push_back(std::to_string(disk));
      if (!disks_.empty() && (waits || !complete.known))
        waiting[listed(names)].push_back(fmt::format("{}.{}", id.group, id.index));
    }
    if (!map_.sets.empty())
      remark("epochs", fmt::format("of {} disk sets are raised, to {} and above (the newest is {})",
                                   map_.sets.size(), least, most));
    tell_late_disks();
    tell_unproven();
    for (const auto& [disks, sets] : waiting)
      remark("incomplete", fmt::format("no complete copy of disk set {} is here: it waits for disk "
                                       "{}; give that one, too, if you have it",
                                       listed(sets), disks));
    return {};
  }

  bool are_here(const std::vector<DiskId>& disks) const {
    return std::ranges::all_of(disks, [this](DiskId disk) { return disks_.contains(disk); });
  }

  // Enough copies are away to have gone on without those that are here, in an unknown epoch.
  void note_if_unproven(const map::DiskSet& row, uint32_t min_copies) {
    std::vector<DiskId> away = row.acting;
    std::erase_if(away, [this](DiskId disk) { return disks_.contains(disk); });
    if (away.size() < min_copies || away.size() == row.acting.size()) return;
    ++sets_unproven_;
    perhaps_newer_.insert(away.begin(), away.end());
  }

  void tell_unproven() {
    std::vector<std::string> names;
    for (const DiskId disk : perhaps_newer_) names.push_back(std::to_string(disk));
    if (names.empty()) return;
    remark("unproven",
           fmt::format("disk {} may have taken writes to {} disk sets without the disks that are "
                       "here. Give them too, if you have them: such writes can be lost otherwise",
                       listed(names), sets_unproven_));
  }

  // The copies still say that they recover. They drop what they have when the set begins again.
  bool has_not_begun_after_loss(SetId set, const Copies& copies) const {
    const auto loss = map_.losses.find(set);
    const auto is_older = [&loss](const auto& copy) {
      return copy.second.epoch < loss->second.epoch;
    };
    return loss != map_.losses.end() && loss->second.epoch != 0 && !map_.sets.at(set).activated &&
           std::ranges::all_of(copies, is_older);
  }

  // A copy from before an accepted loss may be old. It cannot win, unless it is the one that was
  // given up or the one that the administrator has kept (map/loss.h).
  Copies without_given_up(SetId set, Copies copies) const {
    const auto found = map_.losses.find(set);
    if (found == map_.losses.end() || found->second.last == 0) return copies;
    const map::Loss& loss = found->second;
    for (auto& [disk, copy] : copies)
      if (late_.contains(disk) && copy.epoch < loss.epoch && disk != loss.disk && disk != loss.kept)
        copy.recovering = true;
    return copies;
  }

  // Separate rebuilds of one state give the same versions to different writes.
  bool has_equal_of_same_era(const Reunion& reunion) const {
    return reunion.equal != 0 &&
           disks_.at(reunion.equal)->mark.era_id == disks_.at(reunion.winner)->mark.era_id;
  }

  void drop_other_side(const map::DiskSet& row, const Reunion& reunion) {
    if (reunion.winner == 0 && reunion.stale_below == 0) return;
    map::Loss& loss = map_.losses[row.id];
    loss.set = row.id;
    loss.epoch = reunion.winner != 0 ? row.epoch : std::max(loss.epoch, reunion.stale_below);
    if (reunion.winner != 0 || late_.contains(loss.kept)) loss.kept = reunion.winner;
    if (map::can_keep_second_copy(loss) && (reunion.winner != 0 || late_.contains(loss.disk)))
      loss.disk = has_equal_of_same_era(reunion) ? reunion.equal : DiskId{0};
    ++(reunion.winner != 0 ? sets_won_ : sets_refilled_);
  }

  void tell_late_disks() {
    std::vector<std::string> names;
    for (const DiskId disk : late_) names.push_back(std::to_string(disk));
    if (names.empty()) return;
    remark("taken in",
           fmt::format(
               "disk {}, which an earlier rebuild left out. Of {} disk sets they have the newest "
               "copy, and the others are filled again. {} disk sets were written without them: "
               "there they are filled again, and writes that only they have are lost",
               listed(names), sets_won_, sets_refilled_));
  }

  Status wake(map::DiskSet& row, const std::vector<DiskId>& complete, const Copies& copies) const {
    uint32_t epoch = std::max(row.epoch, undone_epoch_);
    for (const auto& [disk, copy] : copies) epoch = std::max(epoch, copy.epoch);
    if (epoch > Version::epoch_max - 2 * epochs_skipped)
      return Error(Code::refused,
                   fmt::format("disk set {}.{} has no epochs left", row.id.group, row.id.index));
    row.epoch = SP_PLANTED_BUG(rescue_keeps_epochs) ? row.epoch : epoch + epochs_skipped;
    row.revision += epochs_skipped;
    row.activated = false;
    row.recovering.clear();
    row.base = complete;
    const auto first = std::find_if(row.target.begin(), row.target.end(), [&](DiskId disk) {
      return std::find(complete.begin(), complete.end(), disk) != complete.end();
    });
    row.acting = {first == row.target.end() ? complete.front() : *first};
    SP_ASSERT_OP(map::check_set(row), ==, std::string());
    return {};
  }

  void skip_ids() {
    map::Cluster& cluster = map_.cluster;
    const VolumeId known = old_.cluster.volume_last;
    for (const auto& [id, source] : disks_) {
      const DiskFacts& disk = *source->disk;
      cluster.volume_last = std::max(cluster.volume_last, disk.layer_last);
      // The earlier rebuild has skipped the ids that only a disk which it left out knows.
      if (disk.layer_last > known ||
          (late_.contains(id) && disk.layer_last != 0 && old_.is_deleted(disk.layer_last))) {
        drops_writes_ = true;
        remark("newer", fmt::format("{} has data of volume {}, which is newer than the state: read "
                                    "them with sp-disk-read before its server runs",
                                    source->name(), disk.layer_last));
        outdated_ = fmt::format(
            "{} has data of layer {}, which the state does not know: a new volume, or the newest "
            "writes of a volume after a snapshot",
            source->name(), disk.layer_last);
      }
      for (const SetFacts& set : disk.sets)
        cluster.group_last = std::max(cluster.group_last, set.set.group);
      for (const ColumnFacts& column : disk.columns)
        cluster.group_last = std::max(cluster.group_last, column.stored.group);
    }
    cluster.volume_last += volumes_skipped;
    if (cluster.group_last < UINT16_MAX / 2) cluster.group_last += 1;
    cluster.generation_last += epochs_skipped;
    for (auto& [name, bucket] : map_.buckets) bucket.version += epochs_skipped;
  }

  // Nothing says to which volume an unknown layer belongs. An application that went on without its
  // acknowledged writes would damage its data, so each gets errors, and its host a new device.
  size_t fence_writers() {
    size_t count = 0;
    for (auto& [key, row] : map_.attachments) {
      if (row.rights != map::Rights::read_write) continue;
      row.generation = ++map_.cluster.generation_last;
      if (row.device == map::mover_device) continue;  // that text is what marks it
      row.device_generation = 0;
      if (!row.leaves()) row.state = map::AttachmentState::requested;
      row.device.clear();
      ++count;
    }
    return count;
  }

  void tell_attachments(size_t fenced) {
    if (fenced != 0)
      remark("fenced", fmt::format("{} attachments get new devices, because their volumes may lack "
                                   "the newest writes: programs that use the old ones get errors",
                                   fenced));
    if (map_.attachments.size() > fenced)
      remark("attachments", fmt::format("{} stay as they are; sp-attach --list shows them",
                                        map_.attachments.size() - fenced));
  }

  // Nodes may have lost their keys, and the state may be older than a rotation or a revocation.
  void forget_node_keys(NodeId voter) {
    for (auto& [node, row] : map_.node_keys)
      row = {.node = node, .roles = row.roles, .is_revoked = row.is_revoked};
    // Guests get their keys from their home again.
    const auto hosts = std::ranges::count_if(
        map_.client_hosts, [](const auto& entry) { return entry.second.home == 0; });
    if (hosts != 0)
      remark(
          "hosts",
          fmt::format("{} lose their keys; give each a new ticket with 'sp-host invite'", hosts));
    map_.node_keys.erase(voter);
    const bool were_required = std::exchange(map_.cluster.node_keys_required, false);
    if (std::exchange(map_.cluster.api_tls_required, false) || were_required)
      remark("node keys",
             "the nodes enrol again with a cluster key, and plain HTTP works again: see "
             "REBUILDING in sp-node-keys(7) before you start the beacons");
  }

  // The state may be from before a hand-over or an arrival, and lacks the newest keys of others.
  void doubt_moves() {
    for (auto& [id, row] : map_.departures) row.is_in_doubt = row.is_open();
    for (auto& [id, row] : map_.arrivals)
      row.is_in_doubt = row.phase == map::ArrivalPhase::expected;
    if (!SP_PLANTED_BUG(directory_rebuilt_votes))
      for (auto& [owner, share] : map_.directory_shares) share.epoch = 0;
    if (map_.system_members.size() > 1)
      remark("system",
             "volumes that have moved since this state are listed here until their owners have "
             "answered: see REBUILDING A MEMBER in sp-system-failures(7) before you start "
             "sp-block");
  }

  // The state may be from before a revocation or a rotation.
  void suspend_tokens() {
    size_t count = 0;
    for (auto& [id, token] : map_.tokens) {
      if (id == map::first_token_id || token.revoked_ms != 0) continue;
      token.is_suspended = true;
      ++count;
    }
    if (count == 0) return;
    remark(
        "tokens",
        fmt::format(
            "{} are suspended, because this state may lack a revocation. As root on a management "
            "node, set SP_TOKEN_FILE=none, check 'sp-token list', and run 'sp-token resume'",
            count));
  }

  // The state may be from before an undelete, or before a date was put off.
  void postpone_deletions() {
    const int64_t earliest_ms = how_.now_ms + deletions_postponed_ms;
    size_t count = 0;
    const auto postpone = [&count](int64_t& date, int64_t earliest) {
      if (date <= 0 || date >= earliest) return;
      date = earliest;
      ++count;
    };
    for (auto& [id, lineage] : map_.lineages) postpone(lineage.delete_at_s, earliest_ms / 1000);
    for (auto& [id, row] : map_.trash) postpone(row.due_ms, earliest_ms);
    if (count != 0)
      remark("deletions", fmt::format("{} that were due within a day wait for a day, because this "
                                      "state may lack an undelete or a later date",
                                      count));
  }

  void begin_era() {
    ++map_.cluster.incarnation;
    if (map_.cluster.feature_level < map::level_of_eras) return;
    const uint32_t incarnation = map_.cluster.incarnation;
    // Marks that are taken in (map::kinship) stand between two eras: the first one ends the past.
    if (!late_.empty()) add_era(mix64(how_.era_id) | 1, old_.index, incarnation);
    std::set<std::tuple<uint64_t, uint64_t, uint32_t>> marks;
    for (const auto& [id, source] : disks_)
      if (late_.contains(id))
        marks.emplace(source->mark.era_id, source->mark.index, source->mark.incarnation);
    for (const auto& [id, index, of] : marks) add_era(id, index, of);
    add_era(how_.era_id, old_.index, incarnation);
    // After the end of a move to another template, writes go to a layer that the state knows.
    if (has_all_copies_ && !drops_writes_ && late_.empty() && old_.moves.empty() &&
        map_.cluster.feature_level >= map::level_of_unwritten_layers)
      map_.eras.rbegin()->second.unwritten_from = old_.cluster.volume_last + 1;
  }

  void add_era(uint64_t id, uint64_t index, uint32_t incarnation) {
    uint32_t number = map_.eras.empty() ? 1 : map_.eras.rbegin()->first + 1;
    // Above the eras that late disks know, which the state never had.
    for (const DiskId disk : late_) number = std::max(number, disks_.at(disk)->mark.era + 1);
    if (map_.eras.size() >= map::eras_max) map_.eras.erase(map_.eras.begin());
    map_.eras[number] = {number, id, index, incarnation, how_.now_ms};
  }

  Rebuilt finish(NodeId voter) {
    Rebuilt rebuilt;
    rebuilt.remarks = std::move(remarks_);
    rebuilt.outdated = std::move(outdated_);
    rebuilt.plan.made_ms = how_.now_ms;
    rebuilt.plan.voter = voter;
    rebuilt.plan.term = 1;
    for (const Source& source : evidence_.sources)
      if (source.log) rebuilt.plan.term = std::max(rebuilt.plan.term, source.log->term + 1);
    rebuilt.plan.evidence = std::move(evidence_);
    rebuilt.plan.evidence.state = std::move(map_);
    return rebuilt;
  }

  Evidence evidence_;
  const Rebuilding& how_;
  const std::optional<map::Map> undone_;  // the state of a rebuild that is undone
  const map::Map old_;
  map::Map map_;
  std::map<DiskId, const Source*> disks_;  // that are here
  std::set<DiskId> late_;                  // of these: an earlier rebuild has left them out
  std::set<DiskId> perhaps_newer_;         // that are not here
  uint32_t undone_epoch_ = 0, sets_won_ = 0, sets_refilled_ = 0, sets_unproven_ = 0;
  std::vector<Remark> remarks_;
  std::string outdated_;
  bool has_all_copies_ = true;
  bool drops_writes_ = false;  // a disk has a layer that the state does not know
};

}  // namespace

Result<Rebuilt> rebuild(Evidence evidence, const Rebuilding& how) {
  if (!evidence.state)
    return Error(Code::not_found,
                 "none of these has a copy of the agreed state. Disks have one once a server of "
                 "this version has had them; give those of other nodes, a saved state, or the "
                 "beacon.log of any node");
  SP_ASSERT(how.era_id != 0);
  return Work(std::move(evidence), how).run();
}

}  // namespace sp::rescue
