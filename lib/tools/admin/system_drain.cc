#include "tools/admin/system_drain.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <set>

#include "backup/volumecare/point.h"
#include "cluster/map/replica.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

// Each of these has waited for the whole timeout, and so would all the others.
constexpr int silent_failures_max = 3;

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
    leaving_ = handled_;
    note_clones(volumes, snapshots);
    std::vector<Item> items;
    std::set<std::string> families;
    for (const api::Value& row : volumes.elements()) {
      families.insert(row["name"].text_or_empty());
      if (!handled_.contains(row["name"].text_or_empty())) items.push_back({&row, false});
    }
    // The others go along with their volumes, and replicas are deleted with their last clones.
    std::set<std::string> machines;  // that have a volume in a recovery point, by its label
    for (const api::Value& row : snapshots.elements())
      if (families.contains(row["onVolume"].text_or_empty()))
        machines.insert(row["tags"][care::tag::entity].text_or_empty());
    machines.erase("");
    for (const api::Value& row : snapshots.elements())
      if (row["tags"][map::replica_tag].is_null() &&
          !families.contains(row["onVolume"].text_or_empty()) &&
          !machines.contains(row["tags"][care::tag::entity].text_or_empty()))
        items.push_back({&row, true});
    SP_CHECK(send_clones_first(std::move(items)));
    if (handled_.empty())
      say(fmt::format("'{}' has no volumes and no snapshots; what is in its trash stays there",
                      values_.name));
    SP_CHECK(name_what_stays("SpTargetExports", "export", "sp-target unexport", exports_));
    SP_CHECK(name_what_stays("SpSharesList", "share", "sp-share delete", shares_));
    return code_;
  }

  // A drain that has stopped still tells which moves it has begun.
  void print_json(bool is_complete) const {
    if (!is_complete && moves_.empty()) return;
    api::Json json;
    json.begin_object().put_boolean("dryRun", remote_.dry_run);
    json.put_boolean("changed", !moves_.empty()).put_boolean("complete", is_complete);
    put_outcomes(json.key("moves"), moves_, "to");
    put_outcomes(json.key("staying"), staying_, "reason");
    put_names(json.key("exports"), exports_);
    put_names(json.key("shares"), shares_);
    fmt::print("{}\n", json.end_object().take());
  }

 private:
  using Names = std::vector<std::string>;

  struct Outcome {
    Names names;
    std::string text;  // where they go, or why they stay
  };

  struct Destination {
    std::string name;
    int64_t free_bytes = 0;  // less what this drain has sent there
  };

  struct Item {
    const api::Value* row = nullptr;
    bool is_snapshot = false;
    std::set<std::string> clones{};    // that stand on it or on its machine, and are not of that
    std::set<std::string> together{};  // what moves with it, and itself
  };

  static void put_names(api::Json& json, const Names& names) {
    json.begin_array();
    for (const std::string& name : names) json.text(name);
    json.end_array();
  }

  static void put_outcomes(api::Json& json, const std::vector<Outcome>& all, const char* text_key) {
    json.begin_array();
    for (const Outcome& outcome : all) {
      put_names(json.begin_object().key("names"), outcome.names);
      json.put(text_key, outcome.text).end_object();
    }
    json.end_array();
  }

  void say(const std::string& line) const {
    if (remote_.output.format != Format::json) fmt::print("{}\n", line);
  }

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

  // For each image, the volumes that stand on it. A snapshot of a volume counts as that volume.
  void note_clones(const api::Value& volumes, const api::Value& snapshots) {
    std::set<std::string> names;
    for (const api::Value& row : volumes.elements()) names.insert(row["name"].text_or_empty());
    std::map<std::string, const api::Value*> by_name;
    for (const api::Value& row : snapshots.elements()) by_name[row["name"].text_or_empty()] = &row;
    for (const api::Value& volume : volumes.elements()) {
      const std::string name = volume["name"].text_or_empty();
      for (auto below = by_name.find(volume["parentName"].text_or_empty()); below != by_name.end();
           below = by_name.find((*below->second)["parentName"].text_or_empty())) {
        const std::string on = (*below->second)["onVolume"].text_or_empty();
        if (on != name) clones_[names.contains(on) ? on : below->first].insert(name);
      }
    }
  }

  // A clone shares the blocks of its image at the destination only if the image is not leaving.
  Status send_clones_first(std::vector<Item> items) {
    for (Item& item : items) find_clones(item);
    const auto is_handled = [this](const std::string& name) { return handled_.contains(name); };
    while (!items.empty()) {
      auto later = std::stable_partition(items.begin(), items.end(), [&](const Item& item) {
        return std::ranges::all_of(item.clones, is_handled);
      });
      if (later == items.begin()) ++later;  // machines that are clones of each other
      for (auto item = items.begin(); item != later; ++item)
        if (!is_handled((*item->row)["name"].text_or_empty())) SP_CHECK(send_unless_needed(*item));
      items.erase(items.begin(), later);
    }
    return {};
  }

  void find_clones(Item& item) {
    item.together =
        clones_.empty() ? std::set{(*item.row)["name"].text_or_empty()} : moving_with(item);
    for (const std::string& name : item.together)
      if (const auto found = clones_.find(name); found != clones_.end())
        item.clones.insert(found->second.begin(), found->second.end());
    for (const std::string& name : item.together) item.clones.erase(name);
  }

  Status send_unless_needed(const Item& item) {
    const auto is_leaving = [this](const std::string& clone) { return leaving_.contains(clone); };
    if (std::ranges::none_of(item.clones, is_leaving)) return send(*item.row, item.is_snapshot);
    handled_.insert(item.together.begin(), item.together.end());
    leaving_.insert(item.together.begin(), item.together.end());
    const Error waits(Code::transient,
                      fmt::format("the move of {} waits until clones have left: then drain again",
                                  fmt::join(item.together, ", ")));
    staying_.push_back({Names(item.together.begin(), item.together.end()), waits.message()});
    const int code = remote_.failed(waits);
    if (code_ == exit_done) code_ = code;
    return {};
  }

  // The volumes of its virtual machine, or the snapshots that are left of that.
  std::set<std::string> moving_with(const Item& item) {
    const std::string name = (*item.row)["name"].text_or_empty();
    if (const auto known = remains_.find(name); known != remains_.end()) return *known->second;
    const auto names = std::make_shared<std::set<std::string>>(std::set{name});
    for (const Destination& destination : destinations_) {
      const auto plan =
          ask((*item.row)["globalId"].text_or_empty(), item.is_snapshot, destination.name, true);
      if (!plan.ok()) continue;
      for (const api::Value& other : (*plan)[item.is_snapshot ? "remains" : "volumes"].elements()) {
        names->insert(other.text_or_empty());
        if (item.is_snapshot) remains_[other.text_or_empty()] = names;
      }
      break;
    }
    return *names;
  }

  // Their hosts know the portals of this member.
  Status name_what_stays(const char* call, const char* kind, const char* command, Names& volumes) {
    SP_TRY(const api::Value rows, remote_.get(call));
    for (const api::Value& row : rows.elements()) {
      volumes.push_back(row["volume"].text_or_empty());
      say(fmt::format(
          "the {} of {} stays in '{}': before that member leaves, end it ({}) and create it in the "
          "volume's member",
          kind, volumes.back(), values_.name, command));
    }
    return {};
  }

  Result<api::Value> ask(const std::string& id, bool is_snapshot, const std::string& to,
                         bool dry_run) {
    api::MemberMoveOptions options = values_.accepted;
    options.dry_run = dry_run;
    if (!is_snapshot)
      return remote_.call(api::SpVolumeMove{.volume = "~" + id, .to = to, .options = options});
    return remote_.call(api::SnapshotMoveToRemote{
        .move = {.name = "~" + id, .cluster = to, .on_attached = "export", .options = options},
        .with_remains = true});
  }

  static bool may_pass(const Error& error) {
    return error.code() == Code::transient || error.code() == Code::unreachable;
  }

  // Fails only if no further request can succeed.
  Status send(const api::Value& row, bool is_snapshot) {
    const std::string name = row["name"].text_or_empty();
    handled_.insert(name);
    std::ranges::stable_sort(destinations_, std::greater(), &Destination::free_bytes);
    std::optional<Error> why;
    const std::string id = row["globalId"].text_or_empty();
    const size_t count = destinations_.size();
    std::vector<size_t> turns(count);
    std::iota(turns.begin(), turns.end(), 0);
    for (size_t turn = 0; turn < turns.size(); ++turn) {
      Destination& destination = destinations_[turns[turn]];
      // A member of which a safeguard warns gets its turn after all others.
      const bool has_choice = count > 1 && turn < count;
      auto begun = ask(id, is_snapshot, destination.name, remote_.dry_run || has_choice);
      if (has_choice && begun.ok() && !(*begun)["note"].is_null()) {
        turns.push_back(turn);
        continue;
      }
      if (has_choice && begun.ok() && !remote_.dry_run)
        begun = ask(id, is_snapshot, destination.name, false);
      if (begun.ok() && (*begun)["isMoving"].boolean_or_false()) return {};
      if (begun.ok()) {
        constexpr int64_t copies = 3;
        destination.free_bytes -= (*begun)["bytes"].integer_or_zero() * copies;
        Names names{name};
        leaving_.insert(name);
        for (const api::Value& other : (*begun)[is_snapshot ? "remains" : "volumes"].elements()) {
          leaving_.insert(other.text_or_empty());
          if (handled_.insert(other.text_or_empty()).second) names.push_back(other.text_or_empty());
        }
        say(fmt::format("{} {} to '{}'", remote_.dry_run ? "would do: move" : "moving",
                        fmt::join(names, ", "), destination.name));
        if (const std::string note = (*begun)["note"].text_or_empty(); !note.empty())
          fmt::print(stderr, "note: {}\n", note);
        moves_.push_back({std::move(names), destination.name});
        silent_failures_ = 0;
        return {};
      }
      if (begun.error().code() == Code::not_found) return {};
      if (begun.error().code() == Code::not_authorised) return begun.error();
      if (begun.error().code() == Code::timed_out)
        return Error(begun.error()).with("the move of " + name + " may have begun");
      if (!why || (may_pass(begun.error()) && !may_pass(*why))) why = begun.error();
    }
    const Error stays(why && may_pass(*why) ? why->code() : Code::refused,
                      fmt::format("{} stays: {}", name, why ? why->message() : ""));
    staying_.push_back({Names{name}, stays.message()});
    if (may_pass(stays) && ++silent_failures_ == silent_failures_max)
      return Error(stays).with("the drain stops");
    const int code = remote_.failed(stays);
    if (code_ == exit_done || !may_pass(stays)) code_ = code;
    return {};
  }

  Remote& remote_;
  const SystemValues& values_;
  std::vector<Destination> destinations_;
  std::set<std::string> handled_;
  std::set<std::string> leaving_;  // of these: they move, or wait for their clones
  std::map<std::string, std::set<std::string>> clones_;
  std::map<std::string, std::shared_ptr<std::set<std::string>>> remains_;  // by each of them
  std::vector<Outcome> moves_, staying_;
  Names exports_, shares_;  // by their volumes
  int code_ = exit_done, silent_failures_ = 0;
};

}  // namespace

int drain_member(Remote& remote, const SystemValues& values) {
  Drain drain(remote, values);
  const Result<int> code = drain.run();
  if (remote.output.format == Format::json) drain.print_json(code.ok());
  return code.ok() ? *code : remote.failed(code.error());
}

}  // namespace sp::cli
