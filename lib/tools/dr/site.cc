#include "tools/dr/site.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/dr/hooks.h"

namespace sp::dr {

namespace {

using namespace std::chrono_literals;

constexpr auto detach_patience = 5s;
constexpr int write_tries_max = 10;

std::string ids_text(const std::vector<std::string>& ids) {
  return ids.empty() ? "" : fmt::format("~{}", fmt::join(ids, " ~"));
}

}  // namespace

Error refusal(const std::vector<std::string>& reasons, const std::string& advice) {
  const size_t shown = std::min<size_t>(reasons.size(), 20);
  std::string text = fmt::format("{}\n", fmt::join(reasons.data(), reasons.data() + shown, "\n"));
  if (shown < reasons.size()) text += fmt::format("and {} more\n", reasons.size() - shown);
  return {Code::refused, text + advice};
}

std::string label_for_hook(const care::Config& config, const std::string& entity,
                           const care::Row& row) {
  std::string label = care::entity_of(row, config.groups);
  return entity.starts_with(label) && care::is_machine(label)
             ? label
             : care::identity_of(entity, row).label;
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
  return heard;
}

Status Site::check_hook(const std::string& hook) {
  if (hook.empty()) return {};
  SP_TRY(const cli::Config config, cluster_->remote().config());
  return dr::check_hook(hook_path(config.path, hook));
}

Status Site::run_hook(const std::string& hook, std::vector<std::string> arguments,
                      const Machine& machine) {
  SP_TRY(const cli::Config config, cluster_->remote().config());
  Hook run{hook_path(config.path, hook),
           std::move(arguments),
           {"SP_CONFIG=" + config.path, "SP_DR_PLAN=" + plan_, "SP_DR_GROUP=" + machine.group,
            "SP_DR_TENANT=" + machine.tenant, "SP_DR_IDS=" + ids_text(machine.ids),
            "SP_DR_SNAPSHOTS=" + ids_text(machine.snapshot_ids)},
           std::chrono::seconds(ledger_.plan.hook_timeout_s)};
  if (const auto own = cluster_->remote().own(config); own.ok())
    run.environment.push_back(fmt::format("SP_NODE={}", own->id));
  return dr::run_hook(run, [this] { return cluster_->keep_lock(); });
}

std::vector<Machine> Site::machines_of(const care::Config& config, const Members& members) const {
  std::vector<Machine> machines;
  for (const Member& member : members) {
    Machine& machine = machines.emplace_back(
        Machine{label_for_hook(config, member.entity, member.alive->volumes[0]),
                ledger_.plan.groups[member.group]});
    machine.tenant = member.alive->identity.owner.name;
    for (const care::Row& volume : member.alive->volumes) {
      machine.volumes.push_back(care::shown_volume(volume));
      machine.ids.push_back(volume.global_id);
    }
  }
  return machines;
}

Status Site::run_vm(const char* what, const char* mode, const Machine& machine) {
  if (ledger_.plan.vm.empty()) return {};
  std::vector<std::string> arguments = {what, mode, machine.entity};
  arguments.insert(arguments.end(), machine.volumes.begin(), machine.volumes.end());
  return run_hook(ledger_.plan.vm, std::move(arguments), machine);
}

Status Site::start(const std::vector<Machine>& machines, const char* mode) {
  for (auto first = machines.begin(); first != machines.end();) {
    const auto end = std::find_if(
        first, machines.end(), [&](const Machine& other) { return other.group != first->group; });
    // One that does not start keeps no other of its group down.
    Status started;
    for (auto machine = first; machine != end; ++machine) {
      Status one = run_vm("start", mode, *machine);
      if (one.ok()) continue;
      if (!started.ok()) warn(started.error().message());
      started = std::move(one);
    }
    SP_CHECK(started);
    const io::Instant deadline =
        cluster_->now() + std::chrono::seconds(ledger_.plan.hook_timeout_s);
    for (io::Duration wait = 50ms; first != end;) {
      const Status well = run_vm("check", mode, *first);
      if (well.ok()) {
        ++first;
        continue;
      }
      if (well.error().code() != Code::failed || cluster_->now() >= deadline) return well;
      pause(wait = std::min<io::Duration>(2 * wait, 2s));
    }
  }
  return {};
}

Status Site::stop(const std::vector<Machine>& machines, const char* mode) {
  std::set<std::string> ids;
  for (auto machine = machines.rbegin(); machine != machines.rend(); ++machine) {
    SP_CHECK(run_vm("stop", mode, *machine));
    ids.insert(machine->ids.begin(), machine->ids.end());
  }
  for (const io::Instant deadline = cluster_->now() + detach_patience;; pause(100ms)) {
    SP_TRY(const auto rows, cluster_->call(api::SpAttachmentsList()).take());
    const auto user = std::ranges::find_if(rows, [&](const api::ListedAttachment& row) {
      return ids.contains(row.global_id) && row.state != "gone";
    });
    if (user == rows.end()) return {};
    if (cluster_->now() < deadline) continue;
    if (!user->exported.empty())
      return Error(Code::refused,
                   fmt::format("{} is {}: stop its hosts, then end that by 'sp-target unexport' or "
                               "'sp-share delete'",
                               user->volume, user->exported));
    return Error(Code::refused,
                 fmt::format("{0} is attached at client {1}: stop its machine, then 'sp-attach {0} "
                             "--detach --client {1}'",
                             user->volume, user->client));
  }
}

Status Site::mark(const Members& members, bool half_way) {
  for (const Member& member : members)
    for (const care::Row& volume : member.alive->volumes)
      if (volume.tags.contains(care::tag::moving) != half_way)
        SP_CHECK(cluster_->change(
            keeper::tag_volume(volume.global_id, {{care::tag::moving, half_way ? plan_ : ""}})));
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
