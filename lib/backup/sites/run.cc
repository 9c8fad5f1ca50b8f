#include "backup/sites/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "backup/sites/errands.h"
#include "backup/sites/server.h"
#include "backup/sites/transfer.h"

namespace sp::sites {

namespace {

constexpr auto survey_interval = std::chrono::seconds(30);
constexpr uint32_t tries_max = 3;
constexpr auto retry_interval = std::chrono::minutes(5);
// So that differences find a place beside them.
constexpr size_t full_copies_max = 2;

std::string how_of(const Shipment& shipment) {
  const auto& parcels = shipment.parcels;
  if (std::any_of(parcels.begin(), parcels.end(), [](const Parcel& one) { return one.start > 0; }))
    return "resumed";
  return shipment.is_full() ? "full" : "difference";
}

std::string key_of(const Shipment& shipment) { return shipment.entity + " " + shipment.label; }

class Run {
 public:
  Run(Caller& caller, RunOptions options) : caller_(caller), options_(std::move(options)) {}
  Task<Report> run();

 private:
  Task<Status> read_state();
  Task<> survey();
  void forgive_failures();
  Task<> fulfil(std::string key, std::string wish);
  void plan();
  void take_tags(std::map<VolumeId, Pairs> changes);
  Task<> tell_ending(Ending ending);
  bool is_meant(const Shipment& shipment) const;
  Status may_go(const Shipment& shipment) const;
  void start_queued();
  void start(Task<> work);
  Task<> ship(Shipment shipment);
  void shipped(const Shipment& shipment, const Result<uint64_t>& bytes);
  void abandon(const Shipment& shipment);
  void note(const Status& status);
  Task<> noted(Task<Status> task);

  Caller& caller_;
  Home& home_ = caller_.home();
  RunOptions options_;
  care::Config config_;
  Holdings holdings_;
  std::set<std::string> arrived_;  // since the site was last asked
  VolumeId horizon_ = 0;
  std::deque<Shipment> shipments_;
  std::deque<std::function<Task<>()>> chores_, wishes_;
  std::map<std::string, Shipment> shipping_;     // by entity
  std::set<VolumeId> unreadable_;                // snapshots
  std::map<std::string, uint32_t> failures_;     // by entity and label
  std::map<std::string, io::Instant> given_up_;  // of those, what was tried and when last
  std::set<std::string> wished_;
  std::set<VolumeId> endings_told_;
  bool plan_again_ = false, survey_again_ = false;
  io::Instant next_survey_;
  Report report_;
  io::Wakeup progress_{home_.host().reactor};
  io::TaskGroup working_;
};

Task<Report> Run::run() {
  Link& link = caller_.link();
  // The next run has the new section, and goes on where this one ends.
  const Task<> watching = close_when_site_changes(home_, link, caller_.site());
  Task<> surveying = survey();
  while (true) {
    start_queued();
    const bool is_idle = working_.size() == 0 && surveying.is_done();
    const bool may_survey = surveying.is_done() && !link.is_closed();
    const io::Instant now = home_.host().clock.now();
    if (may_survey && (now >= next_survey_ || (is_idle && survey_again_))) {
      surveying = survey();
    } else if (!is_idle) {
      SP_AWAIT_DONE(progress_.wait(may_survey ? io::Timeout(next_survey_ - now) : std::nullopt));
    } else {
      if (survey_again_) note(Error(Code::unreachable, "the link broke: the next run goes on"));
      if (!plan_again_) break;
      plan();
    }
  }
  if (!link.is_closed() && options_.entities.empty() && !options_.dry_run)
    SP_AWAIT_DONE(noted(note_copies(caller_)));
  co_return std::move(report_);
}

Task<Status> Run::read_state() {
  arrived_.clear();
  SP_AWAIT(config_, home_.read_policies());
  SP_AWAIT(holdings_, caller_.have());
  holdings_.snapshots.merge(arrived_);
  if (!options_.entities.empty() || options_.dry_run) co_return {};
  SP_AWAIT(const Pairs bucket, home_.read_bucket(api::wishes_bucket));
  for (const std::string& key : open_wishes(bucket, caller_.site().name))
    if (wished_.insert(key).second)
      wishes_.emplace_back([this, key, wish = bucket.at(key)] { return fulfil(key, wish); });
  co_return {};
}

Task<> Run::survey() {
  survey_again_ = false;
  SP_AWAIT_VALUE(const Status read, read_state());
  note(read);
  if (read.ok()) {
    horizon_ = home_.map().cluster.volume_last;
    forgive_failures();
    plan();
    if (!shipping_.empty() && options_.heard) start(options_.heard());
  }
  next_survey_ = home_.host().clock.now() + survey_interval;
  progress_.signal();
}

// One copy can keep a run going for weeks, and no other run begins meanwhile. Shipments that fail
// must not keep each other's run going.
void Run::forgive_failures() {
  const bool lasts = std::ranges::any_of(
      shipping_, [this](const auto& one) { return !given_up_.contains(key_of(one.second)); });
  for (const auto& [key, when] : given_up_)
    if (lasts && home_.host().clock.now() - when >= retry_interval) failures_[key] = tries_max - 1;
}

Task<> Run::fulfil(std::string key, std::string wish) {
  SP_AWAIT_VALUE(const Result<uint64_t> bytes, grant_wish(caller_, key, std::move(wish)));
  const size_t verb = key.find('/') + 1, id = key.rfind('/') + 1;
  report_.outcomes.push_back({"~" + key.substr(id), "", key.substr(verb, id - verb - 1),
                              bytes.ok() ? *bytes : 0, status_of(bytes)});
  wished_.erase(key);
}

void Run::plan() {
  plan_again_ = false;
  Backlog backlog = backlog_of(
      {home_.map(), caller_.site().name, config_, holdings_, home_.now_s(), horizon_, unreadable_});
  shipments_.clear();
  chores_.clear();
  // Two machines of one name go one after the other.
  std::set<std::string> queued;
  for (Shipment& shipment : backlog.shipments) {
    if (!is_meant(shipment) || shipping_.contains(shipment.entity) ||
        queued.contains(shipment.entity))
      continue;
    if (const auto failed = failures_.find(key_of(shipment));
        failed != failures_.end() && failed->second >= tries_max)
      continue;
    for (Parcel& parcel : shipment.parcels)
      if (options_.full && parcel.base != 0) parcel = {parcel.snapshot};
    if (const Status may = may_go(shipment); !may.ok() || options_.dry_run) {
      failures_[key_of(shipment)] = tries_max;
      given_up_.erase(key_of(shipment));
      if (!may.ok() && may.error().code() == Code::damaged && !options_.dry_run) abandon(shipment);
      report_.outcomes.push_back({shipment.entity, shipment.label, how_of(shipment), 0, may});
    } else {
      queued.insert(shipment.entity);
      shipments_.push_back(std::move(shipment));
    }
  }
  if (options_.dry_run) return;
  take_tags(std::move(backlog.tags));
  if (options_.entities.empty())
    for (const Ending& ending : backlog.endings)
      chores_.emplace_back([this, ending] { return tell_ending(ending); });
  if (!shipping_.empty()) return;  // the site's list is behind what is on its way
  for (const std::string& identity : backlog.abandoned) {
    holdings_.partial.erase(identity);
    chores_.emplace_back(
        [this, identity] { return io::best_effort(caller_.ask("abandon", identity)); });
  }
}

void Run::take_tags(std::map<VolumeId, Pairs> changes) {
  for (const auto& [entity, shipment] : shipping_)
    for (const Parcel& parcel : shipment.parcels)
      changes.erase(parcel.snapshot), changes.erase(parcel.base);
  for (const auto& [id, tags] : changes)
    chores_.emplace_back(
        [this, id = id, tags = tags] { return noted(home_.tag_snapshot(id, tags)); });
}

Task<> Run::tell_ending(Ending ending) {
  if (!endings_told_.insert(ending.snapshot).second) co_return;
  SP_AWAIT_VALUE(const auto told,
                 caller_.ask("ended", ending.identity, fmt::format(R"("gone":{})", ending.gone)));
  if (!told.ok()) co_return;
  const Pairs tag{{Ending::told_tag(caller_.site().name), ending.told_value()}};
  SP_AWAIT_DONE(noted(home_.tag_snapshot(ending.snapshot, tag)));
}

bool Run::is_meant(const Shipment& shipment) const {
  const auto& words = options_.entities;
  return words.empty() ||
         (shipment.point && std::any_of(words.begin(), words.end(), [&](const auto& word) {
            return is_called(*shipment.point, word);
          }));
}

Status Run::may_go(const Shipment& shipment) const {
  SP_CHECK(check_not_outdated(home_, shipment.parcels));
  if (const std::string why = shipment.point && options_.held ? options_.held(*shipment.point) : "";
      !why.empty())
    return Error(Code::refused, why);
  if (api::accepts(caller_.welcome().accept, shipment.policy())) return {};
  return Error(
      Code::refused,
      fmt::format("site {} does not accept '{}': see 'accept' in [site:{}] there",
                  caller_.site().name, shipment.point ? shipment.policy() : api::accept_backups,
                  caller_.welcome().you));
}

// Wishes first, as somebody waits for them; then chores, which are short.
void Run::start_queued() {
  if (caller_.link().is_closed()) {
    if (!shipments_.empty() || !wishes_.empty())
      note(Error(Code::unreachable, fmt::format("the link to site {} broke: the next run goes on",
                                                caller_.site().name)));
    shipments_.clear();
    wishes_.clear();
  }
  while (working_.size() < caller_.welcome().at_once) {
    if (auto& queue = wishes_.empty() ? chores_ : wishes_; !queue.empty()) {
      start(queue.front()());
      queue.pop_front();
      continue;
    }
    const auto full = static_cast<size_t>(std::count_if(
        shipping_.begin(), shipping_.end(), [](const auto& one) { return one.second.is_full(); }));
    const auto next = std::find_if(
        shipments_.begin(), shipments_.end(),
        [full](const Shipment& one) { return full < full_copies_max || !one.is_full(); });
    if (next == shipments_.end()) break;
    start(ship(std::move(*next)));
    shipments_.erase(next);
  }
}

void Run::start(Task<> work) {
  working_.add(std::move(work), [this](Nothing) { progress_.signal(); });
}

Task<> Run::ship(Shipment shipment) {
  shipping_[shipment.entity] = shipment;
  SP_AWAIT_VALUE(const Result<uint64_t> bytes, send_snapshots(caller_, shipment.parcels));
  shipped(shipment, bytes);
  shipping_.erase(shipment.entity);
}

void Run::shipped(const Shipment& shipment, const Result<uint64_t>& bytes) {
  if (bytes.ok()) {
    plan_again_ = true;
    for (const Parcel& parcel : shipment.parcels) {
      const map::Volume* const row = home_.row(parcel.snapshot);
      if (row == nullptr) continue;
      const std::string identity = api::identity_of(home_.map(), *row);
      holdings_.snapshots.insert(identity);
      holdings_.partial.erase(identity);
      arrived_.insert(identity);
    }
  } else {
    // A base that was deleted, or another session that was faster, is seen by looking again.
    const Code code = bytes.error().code();
    if (code == Code::damaged) abandon(shipment);
    const bool again =
        !caller_.link().is_closed() && (may_pass(bytes.error()) || code == Code::exists ||
                                        code == Code::invalid || code == Code::not_found);
    uint32_t& failures = failures_[key_of(shipment)];
    failures = again ? failures + 1 : tries_max;
    plan_again_ = true;  // another machine of its name may wait behind it
    if (failures < tries_max) {
      survey_again_ = true;
      return;
    }
  }
  if (given_up_.erase(key_of(shipment)) != 0)
    std::erase_if(report_.outcomes, [&shipment](const Outcome& earlier) {
      return !earlier.status.ok() && earlier.entity == shipment.entity &&
             earlier.label == shipment.label;
    });
  if (!bytes.ok()) given_up_[key_of(shipment)] = home_.host().clock.now();
  report_.outcomes.push_back({shipment.entity, shipment.label, how_of(shipment),
                              bytes.ok() ? *bytes : 0, status_of(bytes)});
}

// A point that was begun goes before newer ones, and this one may never be readable.
void Run::abandon(const Shipment& shipment) {
  plan_again_ = true;
  for (const Parcel& parcel : shipment.parcels) {
    unreadable_.insert(parcel.snapshot);
    const map::Volume* const row = home_.row(parcel.snapshot);
    if (row == nullptr) continue;
    const std::string identity = api::identity_of(home_.map(), *row);
    holdings_.partial.erase(identity);
    wishes_.emplace_back(
        [this, identity] { return io::best_effort(caller_.ask("abandon", identity)); });
  }
}

void Run::note(const Status& status) {
  if (report_.trouble.ok()) report_.trouble = status;
}

Task<> Run::noted(Task<Status> task) {
  co_await task;
  note(task.value());
}

}  // namespace

Status Report::status() const {
  if (!trouble.ok()) return trouble;
  const auto fails = [](const Outcome& outcome) { return !outcome.status.ok(); };
  const auto first = std::find_if(outcomes.begin(), outcomes.end(), fails);
  if (first == outcomes.end()) return {};
  return Error(first->status.error())
      .with(fmt::format("{} of {} failed, the first is {}",
                        std::count_if(first, outcomes.end(), fails), outcomes.size(),
                        first->entity));
}

Task<Report> send_backlog(Caller& caller, RunOptions options) {
  Run run(caller, std::move(options));
  SP_AWAIT_RETURN(run.run());
}

}  // namespace sp::sites
