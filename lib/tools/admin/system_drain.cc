#include "tools/admin/system_drain.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/map/replica.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

class Drain {
 public:
  Drain(Remote& remote, const SystemValues& values) : remote_(remote), values_(values) {}

  Result<int> run() {
    SP_CHECK(find_destinations());
    remote_.set_member(values_.name);
    SP_TRY(const api::Value moves, remote_.get("SpVolumesMoving"));
    for (const api::Value& move : moves.elements())
      if (!move["to"].is_null()) handled_.insert(move["volume"].text_or_empty());
    SP_TRY(const api::Value volumes, remote_.get("VolumesList"));
    SP_TRY(const api::Value snapshots, remote_.get("SnapshotsList"));
    for (const api::Value& row : volumes.elements())
      if (!handled_.contains(row["name"].text_or_empty())) SP_CHECK(send(row, false));
    // The others go along with their volumes, and replicas are deleted with their last clones.
    for (const api::Value& row : snapshots.elements()) {
      if (row["tags"][map::replica_tag].is_null() &&
          !handled_.contains(row["name"].text_or_empty()) &&
          !handled_.contains(row["onVolume"].text_or_empty()))
        SP_CHECK(send(row, true));
    }
    if (handled_.empty()) fmt::print("'{}' has no volumes and no snapshots\n", values_.name);
    SP_CHECK(name_what_stays("SpTargetExports", "export", "sp-target unexport"));
    SP_CHECK(name_what_stays("SpSharesList", "share", "sp-share delete"));
    return code_;
  }

 private:
  struct Destination {
    std::string name;
    int64_t free_bytes = 0;  // less what this drain has sent there
  };

  Status find_destinations() {
    SP_TRY(const api::Value system, remote_.get("SpSystem"));
    bool is_member = false;
    for (const api::Value& member : system["members"].elements()) {
      const std::string name = member["name"].text_or_empty();
      const api::Value& space = member["summary"]["space"];
      is_member = is_member || name == values_.name;
      if (name != values_.name && member["state"].text_or_empty() == "active" &&
          (values_.to.empty() || values_.to == name))
        destinations_.push_back(
            {name, space["capacity"].integer_or_zero() - space["used"].integer_or_zero()});
    }
    if (!is_member)
      return Error(
          Code::not_found,
          fmt::format("the system has no member '{}': see 'sp-system list'", values_.name));
    if (destinations_.empty() && !values_.to.empty())
      return Error(
          Code::invalid,
          fmt::format("--to: '{}' is no other active member: see 'sp-system list'", values_.to));
    if (destinations_.empty())
      return Error(Code::refused, "no other member is active: see 'sp-system list'");
    return {};
  }

  // Their hosts know the portals of this member.
  Status name_what_stays(const char* call, const char* kind, const char* command) {
    SP_TRY(const api::Value rows, remote_.get(call));
    for (const api::Value& row : rows.elements())
      fmt::print(
          "the {} of {} stays in '{}': before that member leaves, end it ({}) and create it in the "
          "volume's member\n",
          kind, row["volume"].text_or_empty(), values_.name, command);
    return {};
  }

  Result<api::Value> ask(const std::string& id, bool is_snapshot, const std::string& to) {
    api::Json json;
    json.begin_object().put(is_snapshot ? "cluster" : "to", to);
    if (is_snapshot) json.put("onAttached", "export");
    if (values_.dry_run) json.put_boolean("dryRun", true);
    return remote_.post((is_snapshot ? "SnapshotMoveToRemote/~" : "SpVolumeMove/~") + id,
                        json.end_object().take());
  }

  // Fails only if no further request can succeed.
  Status send(const api::Value& row, bool is_snapshot) {
    const std::string name = row["name"].text_or_empty();
    handled_.insert(name);
    std::ranges::stable_sort(destinations_, std::greater(), &Destination::free_bytes);
    std::string why;
    for (Destination& destination : destinations_) {
      const auto begun = ask(row["globalId"].text_or_empty(), is_snapshot, destination.name);
      if (begun.ok()) {
        constexpr int64_t copies = 3;
        destination.free_bytes -= (*begun)["bytes"].integer_or_zero() * copies;
        std::string names = name;
        for (const api::Value& other : (*begun)["volumes"].elements())
          if (handled_.insert(other.text_or_empty()).second) names += ", " + other.text_or_empty();
        fmt::print("{} {} to '{}'\n", values_.dry_run ? "would do: move" : "moving", names,
                   destination.name);
        return {};
      }
      if (begun.error().code() == Code::not_found) return {};
      if (begun.error().code() == Code::not_authorised) return begun.error();
      if (why.empty()) why = begun.error().message();
    }
    code_ = remote_.failed(Error(Code::refused, fmt::format("{} stays: {}", name, why)));
    return {};
  }

  Remote& remote_;
  const SystemValues& values_;
  std::vector<Destination> destinations_;
  std::set<std::string> handled_;
  int code_ = exit_done;
};

}  // namespace

int drain_member(Remote& remote, const SystemValues& values) {
  const Result<int> code = Drain(remote, values).run();
  return code.ok() ? *code : remote.failed(code.error());
}

}  // namespace sp::cli
