#include "tools/dr/site.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "backup/sites/dr_hook_file.h"
#include "cluster/map/clock.h"

namespace sp::dr {

namespace {

constexpr int write_tries_max = 10;

Status change_gates(vcctl::Cluster& cluster, const std::vector<sites::GateChange>& changes) {
  for (const sites::GateChange& change : changes) {
    const Status set = cluster.change(
        keeper::tag_volume(change.global_id, {change.tags.begin(), change.tags.end()}));
    if (!set.ok() && set.error().code() != Code::not_found) return set;
  }
  return {};
}

}  // namespace

Result<sites::Outages> outages_of(vcctl::Cluster& cluster) {
  SP_TRY(const api::Value status, cluster.get("SpStatus"));
  const api::Value& row = status["cluster"];
  if (!row["quorum"].boolean_or_false())
    return Error(Code::unreachable, "the cluster has no quorum: see sp-status");
  sites::Outages outages{std::strtoull(row["id"].text_or_empty().c_str(), nullptr, 16)};
  if (row["featureLevel"].integer_or_zero() >= map::level_of_outages)
    outages.count = static_cast<uint32_t>(row["outages"].integer_or_zero());
  return outages;
}

Status check_vm_interface(vcctl::Cluster& cluster, const sites::DrPlan& plan) {
  if (plan.vm.empty()) return {};
  SP_TRY(const cli::Config config, cluster.remote().config());
  return sites::check_hook_interface(hook_path(config.path, plan.vm));
}

// It needs no policies, which may have faults.
Status remove_gates(vcctl::Cluster& cluster, const std::string& plan) {
  SP_TRY(const keeper::View view, cluster.look(care::Config()));
  return change_gates(cluster, sites::gate_changes(plan, nullptr, view.estate, {}));
}

Error refusal(const std::vector<std::string>& reasons, const std::string& advice) {
  const size_t shown = std::min<size_t>(reasons.size(), 20);
  std::string text = fmt::format("{}\n", fmt::join(reasons.data(), reasons.data() + shown, "\n"));
  if (shown < reasons.size()) text += fmt::format("and {} more\n", reasons.size() - shown);
  return {Code::refused, text + advice};
}

void warn(const std::string& text) { fmt::print(stderr, "sp-dr: {}\n", text); }

std::string state_text(const Ledger& ledger) {
  if (ledger.is_superseded() && ledger.work.phase != Phase::leaving) return "superseded";
  if (ledger.owns() && ledger.work.term != ledger.term.number) return "offered";
  return std::string(phase_text(ledger.work.phase));
}

Result<Site> Site::open(vcctl::Cluster& cluster, const std::string& plan, DialPeer dial) {
  Site site(cluster, plan);
  site.dial_ = std::move(dial);
  SP_CHECK(site.read());
  return site;
}

Status Site::read() {
  SP_TRY(bucket_, cluster_->read(sites::dr_bucket));
  SP_TRY(ledger_, sites::ledger_of(bucket_.pairs, plan_));
  return {};
}

Status Site::write(const care::Tags& pairs) {
  const auto standing = [this] { return term_pair(ledger_).second + work_pair(ledger_).second; };
  const std::string before = standing();
  for (int tries = 1;; ++tries) {
    const Status written = cluster_->write(sites::dr_bucket, bucket_, pairs);
    if (!written.ok() && (written.error().code() != Code::stale || tries == write_tries_max))
      return written;
    SP_CHECK(read());
    if (written.ok()) return {};
    if (standing() != before)
      return Error(Code::transient, fmt::format("plan {0} has changed meanwhile: see 'sp-dr show "
                                                "{0}', then give the command again",
                                                plan_));
  }
}

Status Site::write_step(const sites::Work& work, const std::optional<sites::Term>& term) {
  Ledger next = ledger_;
  next.work = work;
  next.term = term.value_or(ledger_.term);
  return write({term_pair(next), work_pair(next)});
}

Status Site::locked(bool dry_run, const std::function<Status()>& work) {
  if (dry_run) return work();
  return cluster_->locked(
      [&]() -> Status {
        SP_CHECK(read());
        return work();
      },
      "dr-lock." + plan_);
}

void Site::pause(io::Duration length) { cluster_->pause(length).take(); }

Status Site::call_peer(const PeerWork& work) {
  const auto session = [&]() -> Status {
    SP_TRY(const std::unique_ptr<Peer> peer, dial_(*cluster_, ledger_.peer()));
    SP_CHECK(peer->talk_of_terms());
    return work ? work(*peer) : Status();
  };
  Status status = session();
  SP_CHECK(read());
  if (status.ok() || status.error().code() != Code::closed) return status;
  return Error(Code::unreachable, status.error().message());
}

Result<sites::Objections> Site::ask_obstacles(const Members& members) {
  std::vector<const care::Entity*> machines;
  for (const Member& member : members) machines.push_back(member.alive);
  const auto peer = dial_(*cluster_, ledger_.peer());
  auto heard = peer.ok() ? (*peer)->ask_obstacles(plan_, machines) : peer.error();
  if (!heard.ok())
    return heard.error().code() == Code::closed ? Error(Code::unreachable, heard.error().message())
                                                : heard.error();
  for (auto* const list : {&heard->obstacles, &heard->concerns, &heard->remarks})
    for (std::string& text : *list) text = fmt::format("at {}: {}", ledger_.peer(), text);
  if (std::string& text = heard->untried_hook; !text.empty())
    text = fmt::format("at {}: {}", ledger_.peer(), text);
  return heard;
}

Status Site::check_hook(const std::string& hook) {
  if (hook.empty()) return {};
  SP_TRY(const cli::Config config, cluster_->remote().config());
  return dr::check_hook(hook_path(config.path, hook));
}

Status Site::check_vm_hook() {
  SP_CHECK(check_hook(ledger_.plan.vm));
  return check_vm_interface(*cluster_, ledger_.plan);
}

Result<Hook> Site::hook(const std::string& name) {
  SP_TRY(const cli::Config config, cluster_->remote().config());
  Hook call{hook_path(config.path, name), {}, {"SP_CONFIG=" + config.path, "SP_DR_PLAN=" + plan_}};
  if (const auto own = cluster_->remote().own(config); own.ok())
    call.environment.push_back(fmt::format("SP_NODE={}", own->id));
  return call;
}

HookRules Site::hook_rules() {
  return {.timeout = std::chrono::seconds(ledger_.plan.hook_timeout_s),
          .meanwhile = [this] { return cluster_->keep_lock(); }};
}

Status Site::run_hook(const std::string& name, std::vector<std::string> arguments) {
  SP_TRY(Hook call, hook(name));
  call.arguments = std::move(arguments);
  call.environment.insert(call.environment.end(),
                          {"SP_DR_GROUP=", "SP_DR_TENANT=", "SP_DR_IDS=", "SP_DR_SNAPSHOTS="});
  SP_TRY(std::vector<HookEnd> ends, run_hooks({call}, hook_rules()));
  return std::move(ends[0].status);
}

Status Site::tag_volumes(const care::Entity& entity, const char* key, const std::string& value) {
  for (const care::Row& volume : entity.volumes)
    if (volume.tag(key) != value)
      SP_CHECK(cluster_->change(keeper::tag_volume(volume.global_id, {{key, value}})));
  return {};
}

Status Site::set_gates() {
  SP_TRY(const sites::Outages outages, outages_of(*cluster_));
  SP_TRY(const keeper::View view, cluster_->look());
  return change_gates(*cluster_, sites::gate_changes(plan_, &ledger_, view.estate, outages));
}

Status Site::mark(const Members& members, bool half_way) {
  const keeper::Pairs tags{{care::tag::moving, half_way ? plan_ : ""},
                           {sites::gate_tag(plan_), ""}};
  for (const Member& member : members)
    for (const care::Row& volume : member.alive->volumes)
      if (volume.tags.contains(care::tag::moving) != half_way)
        SP_CHECK(cluster_->change(keeper::tag_volume(volume.global_id, tags)));
  return {};
}

// No site has a dot in its name.
std::string Site::pin_tag() const { return fmt::format("{}dr.{}", care::tag::base, plan_); }

Status Site::pin(const care::Estate& estate, const std::vector<const care::Point*>& points,
                 const std::string& value, bool adding) {
  const std::set<uint64_t> wanted = [&] {
    std::set<uint64_t> serials;
    for (const care::Point* const point : points) serials.insert(point->serial);
    return serials;
  }();
  const std::string key = pin_tag();
  for (const auto& [id, series] : estate.points) {
    for (const care::Point& point : series) {
      const care::Row& first = point.snapshots[0];
      const bool stays = wanted.contains(point.serial) || (adding && first.tag(key) == value);
      if (const std::string tag = stays ? value : ""; first.tag(key) != tag)
        SP_CHECK(cluster_->change(keeper::tag_snapshot(first.global_id, {{key, tag}})));
    }
  }
  return {};
}

}  // namespace sp::dr
