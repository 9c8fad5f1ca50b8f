#include "rescue/rebuild/apply.h"

#include <algorithm>

#include "consensus/beacon/state_files.h"

namespace sp::rescue {

namespace {

std::string log_in(const std::string& state_dir) { return state_dir + "/beacon.log"; }

const Source* source_at(const Evidence& evidence, const std::string& path) {
  const auto found = std::find_if(
      evidence.sources.begin(), evidence.sources.end(),
      [&](const Source& source) { return source.file.empty() && source.path == path; });
  return found == evidence.sources.end() ? nullptr : &*found;
}

Error changed(const std::string& path) {
  return {
      Code::refused,
      path +
          " has changed since the plan was made: make the plan again, with all services stopped"};
}

struct Applying : std::enable_shared_from_this<Applying> {
  io::Host& host;
  StateFile plan;
  disk::Keyring keys;
  std::string state_dir;
  Callback<void(Result<std::vector<Remark>>)> done;
  std::vector<Remark> remarks;

  explicit Applying(io::Host& host_) : host(host_) {}

  void start() {
    std::vector<Place> places;
    for (const Source& source : plan.evidence.sources)
      if (source.file.empty()) places.push_back({source.path});
    places.push_back({log_in(state_dir)});
    look_at(
        host, std::move(places),
        [self = shared_from_this()](const std::vector<Seen>& seen) { self->looked(seen); }, keys);
  }

  void looked(const std::vector<Seen>& seen) {
    auto compared = compare_sources(plan, seen);
    if (!compared.ok()) return done.call_once(std::move(compared).error());
    remarks = std::move(compared).value();
    remove_unfinished(state_dir);
    const beacon::StatePaths paths{log_in(state_dir) + ".new", state_dir + "/beacon.snapshot.new"};
    beacon::make_state_files(host, paths, *plan.evidence.state, {plan.voter, plan.term},
                             [self = shared_from_this()](const Status& made) {
                               if (!made.ok()) {
                                 remove_unfinished(self->state_dir);
                                 return self->done.call_once(Error(made.error()));
                               }
                               self->finish();
                             });
  }

  void finish() {
    auto placed = put_in_place(state_dir, host.clock.wall_ms());
    if (!placed.ok()) return done.call_once(std::move(placed).error());
    remarks.insert(remarks.end(), placed->begin(), placed->end());
    done.call_once(std::move(remarks));
  }
};

// What stands in the place of a log is lost for the cluster, so it has to be known or to be
// nothing.
Status check_own_log(const StateFile& plan, const Seen& seen) {
  if (!seen.found.ok()) {
    const Code code = seen.found.error().code();
    if (code == Code::not_found || code == Code::damaged || code == Code::invalid) return {};
    return Error(Code::refused, seen.found.error().message() + "; stop sp-beacon first");
  }
  const Source& now = seen.found->sources.front();
  if (now.mark.incarnation == 0) return {};  // of a beacon that waits for others
  for (const Source& then : plan.evidence.sources)
    if (then.log && now.log && then.log->log_id == now.log->log_id)
      return then.log == now.log ? Status() : changed(seen.path);
  if (now.mark.incarnation >= plan.evidence.state->cluster.incarnation)
    return Error(Code::refused, seen.path + " is of incarnation " +
                                    std::to_string(now.mark.incarnation) +
                                    " already: the plan was applied, or is an old one. To rebuild "
                                    "once more, make a plan with this log among --from");
  return Error(Code::refused, seen.path +
                                  " has a state that the plan was made without: make it again, "
                                  "with that one among --from. If it came from a backup, or from "
                                  "--bootstrap by mistake, move it away instead, on every node");
}

}  // namespace

Result<std::vector<Remark>> compare_sources(const StateFile& plan, const std::vector<Seen>& now) {
  std::vector<Remark> remarks;
  SP_CHECK(check_own_log(plan, now.back()));
  for (size_t i = 0; i + 1 < now.size(); ++i) {
    const Seen& seen = now[i];
    const Source& then = *source_at(plan.evidence, seen.path);
    if (!seen.found.ok() && seen.found.error().code() == Code::refused)
      return Error(Code::refused, seen.found.error().message() + "; stop its service first");
    if (seen.superblock && !seen.found.ok() && seen.found.error().code() == Code::not_authorised)
      return seen.found.error();
    const Source* const same = seen.found.ok() ? &seen.found->sources.front() : nullptr;
    const bool is_it = same != nullptr && same->cluster == then.cluster &&
                       same->disk.has_value() == then.disk.has_value() &&
                       (!then.disk || same->disk->uuid == then.disk->uuid) &&
                       (!then.log || (same->log && same->log->log_id == then.log->log_id));
    if (!is_it)
      remarks.push_back({"not compared", seen.path + ": it is not on this node now"});
    else if (same->disk != then.disk || same->log != then.log)
      return changed(seen.path);
  }
  return remarks;
}

Status check_place(const StateFile& plan, ClusterId cluster, NodeId node) {
  if (plan.evidence.state->cluster.id != cluster)
    return Error(Code::refused, "the plan is of another cluster than sp.toml");
  if (plan.voter == node) return {};
  return Error(Code::refused, "in this plan node " + std::to_string(plan.voter) +
                                  " votes, and this is node " + std::to_string(node) +
                                  ": run it there, or make a plan with --sole-voter " +
                                  std::to_string(node));
}

void apply_plan(io::Host& host, StateFile plan, const std::string& state_dir,
                Callback<void(Result<std::vector<Remark>>)> done, const disk::Keyring& keys) {
  auto applying = std::make_shared<Applying>(host);
  applying->plan = std::move(plan);
  applying->state_dir = state_dir;
  applying->keys = keys;
  applying->done = std::move(done);
  host.reactor.post([applying] { applying->start(); });
}

}  // namespace sp::rescue
