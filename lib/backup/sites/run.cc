#include "backup/sites/run.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/errands.h"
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

Run::Run(Caller& caller, RunOptions options, std::function<void(Report)> done)
    : caller_(caller),
      home_(caller.home()),
      options_(std::move(options)),
      done_(std::move(done)),
      tick_(home_.host().reactor) {
  survey();
}

void Run::survey() {
  surveying_ = true;
  survey_again_ = false;
  arrived_.clear();
  const auto have = life_.guard([this](Result<Holdings> holdings) {
    if (!holdings.ok()) return surveyed(holdings.error());
    holdings_ = std::move(holdings).value();
    holdings_.snapshots.merge(arrived_);
    if (!options_.entities.empty() || options_.dry_run) return surveyed({});
    home_.read_bucket(api::wishes_bucket, life_.guard([this](const Result<Pairs>& bucket) {
      if (bucket.ok()) take_wishes(*bucket);
      surveyed(status_of(bucket));
    }));
  });
  home_.read_policies(life_.guard([this, have](Result<care::Config> config) {
    if (!config.ok()) return surveyed(config.error());
    config_ = std::move(config).value();
    caller_.have(have);
  }));
}

void Run::surveyed(const Status& status) {
  surveying_ = false;
  note(status);
  if (status.ok()) {
    horizon_ = home_.map().cluster.volume_last;
    forgive_failures();
    plan();
    if (!shipping_.empty() && options_.heard)
      begin([this](const Done& done) {
        options_.heard([done](const Status&) { done({}); });
        return nullptr;
      });
  }
  tick_.arm(survey_interval, [this] {
    look_at_site();
    if (!surveying_ && !caller_.link().is_closed()) survey();
  });
  go_on();
}

// One copy can keep a run going for weeks, and no other run begins meanwhile. Shipments that fail
// must not keep each other's run going.
void Run::forgive_failures() {
  const bool lasts = std::ranges::any_of(
      shipping_, [this](const auto& one) { return !given_up_.contains(key_of(one.second)); });
  for (const auto& [key, when] : given_up_)
    if (lasts && home_.host().clock.now() - when >= retry_interval) failures_[key] = tries_max - 1;
}

// The next run has the new section, and goes on where this one ends.
void Run::look_at_site() {
  home_.read_site(caller_.site().name, life_.guard([this](const Result<api::Site>& now) {
    if (now.ok() ? care::text_of(now->section) != care::text_of(caller_.site().section)
                 : now.error().code() == Code::not_found)
      caller_.link().close(Error(Code::transient, "the section of the site has changed"));
  }));
}

void Run::take_wishes(const Pairs& bucket) {
  for (const std::string& key : open_wishes(bucket, caller_.site().name)) {
    if (!wished_.insert(key).second) continue;
    wishes_.emplace_back([this, key, wish = bucket.at(key)](const Done& done) {
      return grant_wish(caller_, key, wish, [this, key, done](const Result<uint64_t>& bytes) {
        const size_t verb = key.find('/') + 1, id = key.rfind('/') + 1;
        report_.outcomes.push_back({"~" + key.substr(id), "", key.substr(verb, id - verb - 1),
                                    bytes.ok() ? *bytes : 0, status_of(bytes)});
        wished_.erase(key);
        done({});
      });
    });
  }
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
    for (const Ending& ending : backlog.endings) tell_ending(ending);
  if (!shipping_.empty()) return;  // the site's list is behind what is on its way
  for (const std::string& identity : backlog.abandoned) {
    holdings_.partial.erase(identity);
    chores_.emplace_back([this, identity](const Done& done) {
      caller_.ask("abandon", identity, "", [done](const Result<api::Value>&) { done({}); });
      return nullptr;
    });
  }
}

void Run::take_tags(std::map<VolumeId, Pairs> changes) {
  for (const auto& [entity, shipment] : shipping_)
    for (const Parcel& parcel : shipment.parcels)
      changes.erase(parcel.snapshot), changes.erase(parcel.base);
  for (const auto& [id, tags] : changes)
    chores_.emplace_back([this, id = id, tags = tags](const Done& done) {
      home_.tag_snapshot(id, tags, done);
      return nullptr;
    });
}

void Run::tell_ending(const Ending& ending) {
  chores_.emplace_back([this, ending](const Done& done) {
    if (!site_hears_endings_ || !endings_told_.insert(ending.snapshot).second) {
      done({});
      return nullptr;
    }
    caller_.ask("ended", ending.identity, fmt::format(R"("gone":{})", ending.gone),
                life_.guard([this, ending, done](const Result<api::Value>& answer) {
                  if (answer.ok())
                    return home_.tag_snapshot(
                        ending.snapshot,
                        {{Ending::told_tag(caller_.site().name), ending.told_value()}}, done);
                  if (answer.error().code() == Code::invalid) site_hears_endings_ = false;
                  done({});
                }));
    return nullptr;
  });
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
void Run::go_on() {
  if (caller_.link().is_closed()) {
    if (!shipments_.empty() || !wishes_.empty())
      note(Error(Code::unreachable, fmt::format("the link to site {} broke: the next run goes on",
                                                caller_.site().name)));
    shipments_.clear();
    wishes_.clear();
  }
  while (working_.size() < caller_.welcome().at_once) {
    if (auto& queue = wishes_.empty() ? chores_ : wishes_; !queue.empty()) {
      begin(queue.front());
      queue.pop_front();
      continue;
    }
    const auto full = static_cast<size_t>(std::count_if(
        shipping_.begin(), shipping_.end(), [](const auto& one) { return one.second.is_full(); }));
    const auto next = std::find_if(
        shipments_.begin(), shipments_.end(),
        [full](const Shipment& one) { return full < full_copies_max || !one.is_full(); });
    if (next == shipments_.end()) break;
    ship(std::move(*next));
    shipments_.erase(next);
  }
  if (working_.empty() && !surveying_) drained();
}

void Run::begin(const Chore& chore) {
  const uint64_t id = ++work_last_;
  // Not inside what is destroyed then.
  working_[id] = chore(life_.guard([this, id](const Status& status) {
    note(status);
    home_.host().reactor.post(life_.guard([this, id] {
      working_.erase(id);
      go_on();
    }));
  }));
}

void Run::ship(Shipment shipment) {
  const std::string entity = shipment.entity;
  const Shipment& kept = shipping_[entity] = std::move(shipment);
  begin([this, &kept](const Done& done) {
    return std::make_shared<Shipping>(caller_, kept.parcels,
                                      [this, &kept, done](const Result<uint64_t>& bytes) {
                                        shipped(kept, bytes);
                                        shipping_.erase(std::string(kept.entity));
                                        done({});
                                      });
  });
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
    wishes_.emplace_back([this, identity](const Done& done) {
      caller_.ask("abandon", identity, "", [done](const Result<api::Value>&) { done({}); });
      return nullptr;
    });
  }
}

void Run::drained() {
  const bool is_open = !caller_.link().is_closed();
  if (survey_again_ && is_open) return survey();
  if (survey_again_) note(Error(Code::unreachable, "the link broke: the next run goes on"));
  if (plan_again_) {
    plan();
    return go_on();
  }
  if (is_open && options_.entities.empty() && !options_.dry_run &&
      !std::exchange(copies_noted_, true))
    return begin([this](const Done& done) { return note_copies(caller_, done); });
  tick_.cancel();
  if (const auto done = std::exchange(done_, nullptr)) done(std::move(report_));
}

void Run::note(const Status& status) {
  if (report_.trouble.ok()) report_.trouble = status;
}

}  // namespace sp::sites
