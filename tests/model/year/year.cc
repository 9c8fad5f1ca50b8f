#include "model/year/year.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/tier_run.h"
#include "backup/volumecare/run.h"
#include "model/year/model_mover.h"

namespace sp::year {

namespace {

constexpr std::array<const char*, 3> place_names = {"berlin", "rome", "potsdam"};
constexpr std::array<const char*, 3> site_names = {"berlin", "rome", "berlin"};
constexpr std::array<ClusterId, 3> site_ids = {0xbe41, 0x403e, 0x907d};

Status store_pair(ModelSite& site, const std::string& bucket, const care::Tags& pairs) {
  SP_TRY(const vcctl::Bucket seen, site.read(bucket));
  return site.write(bucket, seen, pairs);
}

// A template that the receiver has filled with its own data is no matter of the site's quota.
bool lacks_room_of_site(const Status& status) {
  return !status.ok() && status.error().code() == Code::no_space &&
         status.error().message().find("the last tenth of template") == std::string::npos;
}

}  // namespace

Year::Year(uint64_t seed, Tally& tally, bool with_customers, StoreUse store_use)
    : with_customers_(with_customers),
      store_use_(store_use),
      random_(seed),
      tally_(tally),
      calendar_(seed) {
  if (store_use != StoreUse::none) backups_ = std::make_unique<Backups>(calendar_, "every = 0\n");
  build_site(0);
  build_site(1);
  if (with_customers) set_up_customers();
}

void Year::build_site(size_t index) {
  build(index);
  if (index == 1) return;
  build(2);
  join_members(places_[0].site->cluster, places_[2].site->cluster);
}

void Year::build(size_t index) {
  Place& place = places_[index];
  place.site.reset();
  place = {std::make_unique<ModelSite>(calendar_, remote_, place_names[index], site_names[index],
                                       site_ids[index]),
           place.gold, "fast", "fast"};
  ModelCluster& cluster = place.site->cluster;
  for (const std::string name : {"fast", "slow", "cold"}) {
    must(cli::checked(cluster.post("PlacementGroupUpdate/" + name, name == "fast"
                                                                       ? R"({"addDisks":[1,2,3]})"
                                                                       : R"({"addDisks":[3,4]})")),
         "placement");
    must(cli::checked(cluster.post(
             "VolumeTemplateCreate",
             fmt::format(R"({{"name":"{0}","placeAll":"{0}","replication":1,"minCopies":1,)"
                         R"("diskSets":16}})",
                         name))),
         "template");
  }
  cluster.settle(true);
  store_policies(place);
  store_site(place);
  if (backups_) must(backups_->set_store(*place.site), "store");
  if (index != 2) store_plan(place);
}

void Year::store_policies(Place& place) {
  const Gold& gold = place.gold;
  std::string text = fmt::format(
      "[volumecare]\nmode = primary_backup\nremote = {} {}\npace = 1000\n[template:{}]\npolicy = "
      "gold\n[policy:gold]\nevery = 1d\nfreeze = agent\nlast = {}\nmonthly = {}  # a comment\n",
      site_names[index_of(other_than(place))], backups_ && place.names_store ? store_name : "",
      place.template_name, gold.last, gold.monthly);
  if (gold.after_delete_s != 0) text += fmt::format("after-delete = {}s\n", gold.after_delete_s);
  if (gold.remote_after_delete_s != 0)
    text += fmt::format("remote.after-delete = {}s\n", gold.remote_after_delete_s);
  if (gold.has_tier) text += "tier = cold\ntier-after = 5d\n";
  if (with_customers_) text += "[policy:scratch]\nevery = 1d\nlast = 1\n";
  must(store_pair(*place.site, care::config_bucket, {{care::config_key, text}}), "policies");
}

void Year::store_site(Place& place) {
  const size_t other = index_of(other_than(place));
  std::string text = fmt::format(
      "[site:{}]\nid = {}\nvia = pipe\naccept = *\ntemplate = {}\nroom = {}\n", site_names[other],
      api::location_id(site_ids[other]), place.template_now, room_blocks * limits::block_bytes);
  if (other == 0) text += fmt::format("members = {}\n", api::location_id(site_ids[2]));
  must(store_pair(*place.site, api::sites_bucket, {{site_names[other], text}}), "site");
}

void Year::must(const Status& status, const std::string& what) {
  if (!status.ok()) fail(what + ": " + status.error().message());
}

void Year::fail(const std::string& wrong) {
  if (wrong_.empty()) wrong_ = wrong;
}

bool Year::note(const Place& place, const std::string& what, const Status& outcome,
                const std::string& details) {
  diary_.push_back(fmt::format("day {} {}: {} {}{}", calendar_.leapt_ms / 1000 / day_s,
                               place.site->name, what, details,
                               outcome.ok() ? "" : " -- " + outcome.error().message()));
  ++tally_[outcome.ok() ? what : what + " refused"];
  return outcome.ok();
}

void Year::run_care(Place& place) {
  const keeper::RunOptions options{
      .patience = std::chrono::minutes(1), .past_brake = true, .hooks = &freezes_};
  freezes_.begin_run(*place.site, [&] {
    if (const auto peer = place.site->dial(*other_than(place).site);
        link_is_up_ && peer.ok() && (*peer)->talk_of_terms().ok())
      (void)(*peer)->send({});
  });
  const keeper::Report report = keeper::run_policies(*place.site, *place.site, options).take();
  freezes_.end_run();
  if (report.ended_by) fail("sp-vcctl run: " + report.ended_by->message());
  tally_["points taken"] += report.taken.size();
  tally_["points deleted"] += report.deleted.size();
  for (const keeper::Report::Action& one : report.deleted)
    diary_.push_back(
        fmt::format("  {} deletes {} {}:{}", place.site->name, one.entity, one.site, one.slot));
}

void Year::run_tiers(Place& place) {
  const auto home = place.site->home();
  const sites::TierReport report =
      calendar_.wait(sites::move_to_tiers(*home, *place.site, std::chrono::minutes(1)));
  if (report.ended_by) fail("sp-vcctl tier: " + report.ended_by->message());
  for (const sites::TierReport::Action& one : report.actions)
    if (one.has_moved) note(place, "tier point", {}, one.entity + " " + one.slot);
  fail(oracle_.note_tiers(*place.site));
}

// A stream may lose its room to another one, so a small one has three runs, an hour apart, to
// arrive.
void Year::run_replication(Place& place) {
  ModelSite& other = *other_than(place).site;
  std::string stuck;
  for (int run = 0; run < 3; ++run) {
    const auto peer = place.site->dial(other);
    if (!peer.ok()) return fail("hello: " + peer.error().message());
    must((*peer)->talk_of_terms(), "terms");
    stuck.clear();
    for (const sites::Outcome& outcome : (*peer)->send({}).outcomes) {
      ++tally_[outcome.status.ok() ? "sent " + outcome.how : "not sent"];
      if (lacks_room_of_site(outcome.status) && outcome.entity != "vmid=huge")
        stuck = outcome.entity;
    }
    if (stuck.empty()) return;
    calendar_.leapt_ms += 1000 * hour_s;
  }
  // Unless the snapshots that have arrived take the room.
  uint64_t blocks = 0;
  for (const auto& [id, row] : other.cluster.map().volumes)
    if (row.tags.contains("sp-from") && map::is_snapshot(other.cluster.map(), id))
      blocks += other.cluster.content_of(id).size();
  if (blocks < room_blocks * 3 / 4) fail(stuck + " finds no room beside a volume that cannot fit");
}

void Year::run_timers() {
  for (Place& place : places_)
    if (place.timers_run) run_care(place);
  for (Place& place : places_) judge(place);
  for (Place& place : places_)
    if (place.timers_run) run_tiers(place);
  if (store_use_ == StoreUse::with_faults) use_store();
  if (store_use_ == StoreUse::with_mishaps) use_store_with_mishaps();
  for (Place& place : places_)
    if (place.timers_run && link_is_up_) run_replication(place);
}

void Year::judge(Place& place) {
  fail(oracle_.check_points(*place.site, place.gold));
  if (with_customers_) fail(customers_.check(*place.site));
}

void Year::act(std::span<const std::pair<Action, uint32_t>> actions) {
  uint32_t total = 0;
  for (const auto& [action, weight] : actions) total += weight;
  for (uint64_t count = 1 + random_.below(5); count > 0 && wrong_.empty(); --count) {
    auto drawn = static_cast<uint32_t>(random_.below(total));
    const auto* chosen = actions.data();
    for (; drawn >= chosen->second; ++chosen) drawn -= chosen->second;
    calendar_.leapt_ms += 2000;
    const Picture before = picture();
    (this->*chosen->first)(places_[random_.below(places_.size())]);
    fail(check_unchanged(before, picture(), std::exchange(touched_, {})));
    for (Place& place : places_) judge(place);
  }
}

void Year::step() {
  static constexpr std::pair<Action, uint32_t> actions[] = {
      {&Year::create, 10},       {&Year::remove, 7},
      {&Year::change_disks, 3},  {&Year::retag, 4},
      {&Year::rename, 2},        {&Year::move, 3},
      {&Year::toggle_policy, 2}, {&Year::hold, 3},
      {&Year::copy_snapshot, 2}, {&Year::back_up, 2},
      {&Year::restore, 12},      {&Year::revert, 4},
      {&Year::edit_policy, 4},   {&Year::rename_template, 2},
      {&Year::toggle_timers, 2}, {&Year::toggle_link, 2},
      {&Year::reshape, 15},      {&Year::switch_over, 4},
      {&Year::destroy, 1},       {&Year::create_huge, 2},
      {&Year::change_member, 10}};
  static constexpr std::pair<Action, uint32_t> of_customers[] = {
      {&Year::create_guest, 10}, {&Year::delete_guest, 4},    {&Year::revert_guest, 8},
      {&Year::renew_tenant, 4},  {&Year::drain, 5},           {&Year::try_small_policy, 2},
      {&Year::switch_guests, 4}, {&Year::fail_guests_over, 2}};
  act(actions);
  if (with_customers_) act(of_customers);
  calendar_.leapt_ms += 1000 * static_cast<int64_t>(hour_s + random_.below(16 * day_s));
  for (Place& place : places_) write_to_all(place);
  calendar_.world.run_for(std::chrono::milliseconds(1500));  // dates come, the trash empties
  for (Place& place : places_) judge(place);
  run_timers();
  for (Place& place : places_) judge(place);
  for (Place& place : places_) {
    place.site->cluster.settle(!one_in(3));
    fail(freezes_.check(*place.site));
    fail(oracle_.check_findings(*place.site));
    fail(Oracle::check_usage(*place.site));
  }
}

std::string Year::live() {
  for (int n = 0; n < 4; ++n) create(places_[n / 3]);
  while (wrong_.empty() && calendar_.leapt_ms / 1000 < 365 * day_s) step();
  if (wrong_.empty()) return "";
  return fmt::format("{}\n{}", fmt::join(diary_, "\n"), wrong_);
}

}  // namespace sp::year
