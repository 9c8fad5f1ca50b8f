#include "backup/stores/run.h"

#include <algorithm>
#include <deque>

#include "backup/sites/errands.h"
#include "backup/stores/damage_record.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/times.h"

namespace sp::stores {

namespace {

constexpr auto survey_interval = std::chrono::minutes(5);
// So many uploads in a row end a run. One alone must not keep the other machines from their turn.
constexpr size_t store_failures_max = 3;
// A machine that waits behind so many bytes of full copies would get no backup for long.
constexpr uint64_t full_queue_bytes_max = uint64_t{256} << 30;

class Run {
 public:
  Run(sites::Home& home, ObjectStore& objects, care::StoreConfig store, RunOptions options)
      : home_(home),
        index_(objects, home.id()),
        store_(std::move(store)),
        options_(std::move(options)) {}
  Task<RunReport> run();

 private:
  struct Due {
    LocalPoint local;
    std::optional<LocalPoint> parent;
    std::string newer_key{};  // of a stored point that was taken later
  };

  Task<Status> work();
  Task<Status> survey();
  Task<Status> compare_with_store();
  sites::Holdings holdings() const;
  void find_due(const care::Estate& estate, const care::Series& series, uint64_t offered);
  void find_held(const care::Series& series);
  bool is_on_stalled_template(const care::Point& point) const;
  Task<> begin_all_due();
  Task<Status> settle_pins();
  Task<Status> note_ending(sites::Ending ending);
  Task<> begin(Due due);
  Task<> upload_full_copies();
  Task<> upload(Upload planned);
  void note_outcome(const care::Point& point, const char* how, const Result<uint64_t>& bytes);
  bool has_given_up() const { return store_failures_ >= store_failures_max; }

  sites::Home& home_;
  Index index_;
  care::StoreConfig store_;
  RunOptions options_;
  care::Config config_;
  std::map<uint64_t, LocalPoint> locals_;
  sites::Backlog backlog_;
  std::vector<Due> due_;
  std::deque<Upload> full_copies_;  // the first one is being uploaded
  std::set<VolumeId> in_use_;       // the snapshots of those, at the last survey
  size_t store_failures_ = 0;
  std::set<std::string> stalled_templates_;  // their volumes may be offline, so they go last
  std::set<uint64_t> stalled_points_;        // by serial
  bool has_stored_held_point_ = false;       // the newer points of its machine are still to come
  RunReport report_;
  Task<> full_lane_;
};

Task<RunReport> Run::run() {
  SP_AWAIT_VALUE(report_.trouble, work());
  co_return std::move(report_);
}

Task<Status> Run::work() {
  SP_AWAIT_CHECK(survey());
  if (!due_.empty() || !backlog_.endings.empty() || options_.now) {
    SP_AWAIT_CHECK(compare_with_store());
    SP_AWAIT_CHECK(survey());
  }
  for (bool goes_on = !due_.empty(); goes_on;) {
    SP_AWAIT_DONE(begin_all_due());
    if (full_lane_.is_pending())
      SP_AWAIT_DONE(io::wait_at_most(home_.host().reactor, full_lane_, survey_interval));
    goes_on = std::exchange(has_stored_held_point_, false) || full_lane_.is_pending();
    SP_AWAIT_CHECK(survey());
    if (goes_on) SP_AWAIT_CHECK(settle_pins());
  }
  if (options_.dry_run) co_return {};
  SP_AWAIT_CHECK(settle_pins());
  for (const sites::Ending& ending : backlog_.endings) SP_AWAIT_CHECK(note_ending(ending));
  co_return {};
}

// The store is right where the tags say otherwise.
Task<Status> Run::compare_with_store() {
  SP_AWAIT_CHECK(check_marker(index_.store()));
  SP_AWAIT_CHECK(index_.read());
  if (options_.dry_run) co_return {};
  std::optional<Catalogue> all_clusters;
  for (const auto& [serial, local] : locals_) {
    const IndexEntry* const entry = index_.with_key(local.key);
    const bool was_stored = local.sent == sent::stored || local.sent == sent::damaged;
    if (was_stored == (entry != nullptr)) continue;
    if (was_stored && local.point.is_at(store_.name)) {
      if (!all_clusters) SP_AWAIT_CHECK(all_clusters.emplace(index_.store()).read_indexes());
      if (is_lost(local, home_, store_.name, *all_clusters))
        SP_AWAIT_CHECK(record_loss(home_, store_.name, local));
    }
    if (entry != nullptr && entry->spare_bytes < entry->file_bytes)
      SP_AWAIT_DONE(io::best_effort(index_.restore_copy(*entry, Index::Copy::spare)));
    SP_AWAIT_CHECK(tag_as_sent(home_, local.point, store_.name, was_stored ? "" : sent::stored));
  }
  co_return {};
}

sites::Holdings Run::holdings() const {
  sites::Holdings held;
  for (const auto& [serial, local] : locals_) {
    for (const std::string& identity : local.identities) {
      // Any offset lets the backlog prefer this point to newer ones. The upload finds the real one.
      if (local.sent == sent::begun)
        held.partial[identity] = {identity, "", limits::block_bytes};
      else if (!local.sent.empty())
        held.snapshots.insert(identity);
    }
  }
  return held;
}

Task<Status> Run::survey() {
  SP_AWAIT(config_, home_.read_policies());
  locals_ = local_points(home_.map(), store_.name);
  backlog_ = sites::backlog_of({home_.map(), store_.name, config_, holdings(), home_.now_s()});
  if (!options_.entity.empty()) backlog_.endings.clear();
  in_use_.clear();
  for (const Upload& planned : full_copies_)
    for (const sites::Parcel& parcel : planned.parcels) in_use_.insert(parcel.snapshot);
  due_.clear();
  report_.not_due = 0;
  const care::Estate estate = sites::own_estate(home_.map(), config_);
  std::map<uint64_t, const care::Series*> series_of;
  for (const auto& [id, series] : estate.points)
    for (const care::Point& point : series) series_of[point.serial] = &series;
  for (const sites::Shipment& shipment : backlog_.shipments)
    if (shipment.point)
      find_due(estate, *series_of.at(shipment.point->serial), shipment.point->serial);
  std::set<std::string> busy;
  for (const Due& due : due_) busy.insert(due.local.point.entity);
  for (const auto& [id, series] : estate.points)
    if (!busy.contains(id.entity) && care::expected_by(estate, series, store_.name) != nullptr)
      find_held(series);
  // Uploads that stall must not keep each other's run going.
  if (full_copies_.empty() || is_on_stalled_template(full_copies_.front().local.point))
    std::erase_if(
        due_, [this](const Due& due) { return stalled_points_.contains(due.local.point.serial); });
  co_return {};
}

// A point that has got its hold after a newer one was stored.
void Run::find_held(const care::Series& series) {
  if (!options_.entity.empty() && !sites::is_called(series[0], options_.entity)) return;
  const LocalPoint *newer = nullptr, *held = nullptr;
  for (const care::Point& point : series) {
    if (in_use_.contains(static_cast<VolumeId>(point.serial))) return;
    if (!point.whole()) continue;
    const LocalPoint& local = locals_.at(point.serial);
    if (local.sent == sent::stored || local.sent == sent::damaged)
      newer = held == nullptr ? &local : newer;
    else if (newer != nullptr && held == nullptr && point.has_tag(care::tag::hold))
      held = &local;
  }
  if (held != nullptr) due_.push_back({*held, std::nullopt, newer->key});
}

bool Run::is_on_stalled_template(const care::Point& point) const {
  return std::ranges::any_of(point.snapshots, [this](const care::Row& row) {
    return stalled_templates_.contains(row.template_name);
  });
}

Task<> Run::begin_all_due() {
  std::vector<Due> doubted;
  for (Due& due : due_) {
    if (is_on_stalled_template(due.local.point))
      doubted.push_back(std::move(due));
    else if (!has_given_up())
      SP_AWAIT_DONE(begin(std::move(due)));
  }
  for (Due& due : doubted)
    if (!has_given_up()) SP_AWAIT_DONE(begin(std::move(due)));
}

void Run::find_due(const care::Estate& estate, const care::Series& series, uint64_t offered) {
  if (!options_.entity.empty() && !sites::is_called(series[0], options_.entity)) return;
  // The last point of a deleted machine goes at once.
  const bool has_ended = care::expected_by(estate, series, store_.name) == nullptr;
  const LocalPoint *next = nullptr, *parent = nullptr;
  bool follows_revert = false;
  const auto is_resumed = [](const LocalPoint& local) { return local.sent == sent::begun; };
  for (const care::Point& point : series) {
    if (in_use_.contains(static_cast<VolumeId>(point.serial))) return;
    if (parent != nullptr || !point.whole() || point.serial > offered) continue;
    const LocalPoint& local = locals_.at(point.serial);
    // A revert saves the discarded state as a point with a date. That must not become the latest.
    if (local.sent == sent::stored || local.sent == sent::damaged)
      parent = &local;
    else if (point.snapshots[0].delete_at_s != 0 && !has_ended && local.sent != sent::begun)
      follows_revert = next != nullptr;
    else if (next == nullptr || (point.has_tag(care::tag::hold) && !is_resumed(*next)))
      next = &local;
  }
  if (next == nullptr) return;
  const auto slot_of = [this](const care::Point& one) {
    return care::slot_start(one.entity, store_.every_s, one.time_s);
  };
  if (parent == nullptr || parent->sent == sent::damaged || options_.full)
    due_.push_back({*next, std::nullopt});
  else if (options_.now || store_.every_s == 0 || next->sent == sent::begun || has_ended ||
           follows_revert || next->point.has_tag(care::tag::hold) ||
           parent->point.has_tag(care::tag::hold) || slot_of(next->point) != slot_of(parent->point))
    due_.push_back({*next, *parent});
  else
    ++report_.not_due;
}

Task<Status> Run::settle_pins() {
  for (const auto& [snapshot, tags] : backlog_.tags)
    if (!in_use_.contains(snapshot)) SP_AWAIT_CHECK(home_.tag_snapshot(snapshot, tags));
  co_return {};
}

Task<Status> Run::note_ending(sites::Ending ending) {
  for (const auto& [serial, local] : locals_) {
    if (local.identities.front() != ending.identity) continue;
    const IndexEntry* const entry = index_.with_key(local.key);
    if (entry == nullptr) co_return {};
    const std::string id = entry->name.id;
    SP_AWAIT_VALUE(const auto file, index_.get_point(id));
    if (!file.ok()) co_return is_of_one_object(file.error()) ? Status() : file.error();
    SP_AWAIT_CHECK(index_.add_note(file->chain.empty() ? id : file->chain.front(),
                                   ending.gone ? NoteName::Kind::gone : NoteName::Kind::ended,
                                   home_.now_s()));
  }
  const sites::Pairs told{{sites::Ending::told_tag(store_.name), ending.told_value()}};
  SP_AWAIT_RETURN(home_.tag_snapshot(ending.snapshot, told));
}

Task<> Run::begin(Due due) {
  uint64_t queued_bytes = 0;
  for (const Upload& queued : full_copies_)
    for (const care::Row& row : queued.local.point.snapshots) queued_bytes += row.size_bytes;
  const ChainLimits limits{store_.full_every_s, queued_bytes > full_queue_bytes_max ? 2U : 1U};
  SP_AWAIT_VALUE(auto planned, plan_upload(home_, index_, limits, due.local, due.parent));
  if (planned.ok() && !due.newer_key.empty()) {
    const IndexEntry* const newer = index_.with_key(due.newer_key);
    if (newer == nullptr) co_return;  // the next run knows that it is gone
    planned->newer_serial = newer->name.serial;
  }
  if (!planned.ok()) {
    note_outcome(due.local.point, "", planned.error());
  } else if (options_.dry_run) {
    note_outcome(due.local.point, planned->how(), uint64_t{0});
  } else if (planned->is_full()) {
    full_copies_.push_back(std::move(planned).value());
    if (!full_lane_.is_pending()) full_lane_ = upload_full_copies();
  } else {
    SP_AWAIT_DONE(upload(std::move(planned).value()));
  }
}

Task<> Run::upload_full_copies() {
  for (; !full_copies_.empty(); full_copies_.pop_front()) {
    std::stable_partition(full_copies_.begin(), full_copies_.end(), [this](const Upload& planned) {
      return !is_on_stalled_template(planned.local.point);
    });
    if (!has_given_up()) SP_AWAIT_DONE(upload(full_copies_.front()));
  }
}

Task<> Run::upload(Upload planned) {
  const care::Point& point = planned.local.point;
  // Retention may have replaced it while it waited. The next survey finds the newer point.
  if (home_.row(planned.parcels.front().snapshot) == nullptr) co_return;
  if (const care::Policy* const policy = config_.find(point.policy))
    planned.file.rules = remote_rules(*policy);
  PartOptions parts = options_.parts;
  if (!planned.is_full()) parts.part_bytes /= 4;  // for the memory of both uploads together
  SP_AWAIT_VALUE(const auto bytes,
                 upload_point(home_, index_, store_.name, planned, parts, options_.progress));
  // A point that was begun goes before newer ones, and this one may never be readable.
  if (!bytes.ok() && bytes.error().code() != Code::unreachable && !sites::may_pass(bytes.error()))
    SP_AWAIT_DONE(io::best_effort(tag_as_sent(home_, point, store_.name, "")));
  if (bytes.ok() && point.has_tag(care::tag::hold)) has_stored_held_point_ = true;
  if (!bytes.ok() && bytes.error().code() == Code::timed_out) {
    stalled_points_.insert(point.serial);
    for (const care::Row& row : point.snapshots) stalled_templates_.insert(row.template_name);
  }
  note_outcome(point, planned.how(), bytes);
}

void Run::note_outcome(const care::Point& point, const char* how, const Result<uint64_t>& bytes) {
  if (bytes.ok()) store_failures_ = 0;
  if (!bytes.ok() && bytes.error().code() == Code::unreachable) ++store_failures_;
  std::erase_if(report_.outcomes, [&point](const sites::Outcome& earlier) {
    return !earlier.status.ok() && earlier.entity == point.entity && earlier.label == point.slot;
  });
  report_.outcomes.push_back(
      {point.entity, point.slot, how, bytes.ok() ? *bytes : 0, sites::status_of(bytes)});
  options_.progress(point.entity, 0, 0);
}

}  // namespace

Task<RunReport> upload_due_points(sites::Home& home, ObjectStore& objects, care::StoreConfig store,
                                  RunOptions options) {
  Run run(home, objects, std::move(store), std::move(options));
  SP_AWAIT_VALUE(RunReport report, run.run());
  SP_AWAIT_DONE(io::next_turn(home.host().reactor));  // not inside what is destroyed here
  co_return report;
}

}  // namespace sp::stores
