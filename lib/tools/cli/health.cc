#include "tools/cli/health.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include "platform/base/units.h"
#include "tools/cli/acknowledge.h"
#include "tools/cli/background_work.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/progress.h"

namespace sp::cli {

namespace {

std::string counts(const api::Value& value) {
  return fmt::format("{} of {}", value["up"].integer_or_zero(), value["all"].integer_or_zero());
}

std::string bytes(const api::Value& value, const OutputOptions& output) {
  const auto number = static_cast<uint64_t>(value.integer_or_zero());
  return output.exact ? std::to_string(number) : format_size(number);
}

// "degraded", "recovering", ...: only what there is.
std::string sets_text(const api::Value& sets) {
  std::string text = fmt::format("{}", sets["all"].integer_or_zero());
  for (const char* state : {"waiting", "readOnly", "degraded", "recovering", "migrating"}) {
    if (const int64_t count = sets[state].integer_or_zero(); count > 0)
      text += fmt::format(", {} {}", count, state);
  }
  return text;
}

std::string bands_text(const api::Value& bands) {
  std::string text = bands["all"].text_or_empty();
  for (const char* state : {"down", "degraded", "crowded", "filling"})
    if (const int64_t count = bands[state].integer_or_zero(); count > 0)
      text += fmt::format(", {} {}", count, state);
  if (bands["down"].integer_or_zero() > 0) return text;
  const int64_t stands = bands["stands"].integer_or_zero();
  return text + (stands == 0
                     ? fmt::format("; {} stand no more loss", bands["noSpare"].integer_or_zero())
                     : fmt::format("; all stand {} more loss{}", stands, stands == 1 ? "" : "es"));
}

// Empty where no disk lies on a drive.
std::string drives_text(const api::Value& drives) {
  std::string text;
  if (const int64_t all = drives["all"].integer_or_zero(); all > 0)
    text = fmt::format("{}, {} direct", all, drives["direct"].integer_or_zero());
  if (const int64_t* wear = drives["highestWearPercent"].integer())
    text += fmt::format(", highest wear {} %", *wear);
  if (const int64_t count = drives["disksUnknown"].integer_or_zero(); count > 0)
    text += fmt::format("{}health unknown for {} disk{}", text.empty() ? "" : "; ", count,
                        count == 1 ? "" : "s");
  return text;
}

std::string volumes_text(const api::Value& volumes, const OutputOptions& output) {
  std::string text =
      fmt::format("{}, {} attachments, {}", volumes["all"].integer_or_zero(),
                  volumes["attached"].integer_or_zero(), bytes(volumes["size"], output));
  if (const int64_t count = volumes["snapshots"].integer_or_zero(); count > 0)
    text += fmt::format(", {} snapshots", count);
  return text;
}

std::string tasks_text(const api::Value& tasks) {
  int64_t all = 0, done = 0, recoveries = 0, moves = 0, columns = 0, stripes = 0, stripes_done = 0;
  for (const auto& task : tasks.elements()) {
    if (task["kind"].text_or_empty() == "columns") {
      columns += task["columns"].integer_or_zero();
      stripes += task["objectsAll"].integer_or_zero();
      stripes_done += task["objectsCompleted"].integer_or_zero();
      continue;
    }
    const bool moves_volume = task["kind"].text_or_empty() == "move";
    ++(moves_volume ? moves : recoveries);
    all += task["objectsAll"].integer_or_zero();
    done += task["objectsCompleted"].integer_or_zero();
  }
  std::string text;
  if (recoveries > 0)
    text = fmt::format("{} recoveries, {} of {} objects done", recoveries, done, all);
  if (columns > 0)
    text += fmt::format("{}{} columns are filled, {} of {} stripes done", text.empty() ? "" : "; ",
                        columns, stripes_done, stripes);
  if (moves > 0) text += fmt::format("{}{} volumes are moved", text.empty() ? "" : "; ", moves);
  return text.empty() ? "none" : text;
}

std::string room_text(const api::Value& room, const OutputOptions& output) {
  return fmt::format("{}: {} nodes up, voting {}, {} disks up, {} of {} used",
                     room["name"].text_or_empty(), counts(room["nodes"]), counts(room["voters"]),
                     counts(room["disks"]), bytes(room["space"]["used"], output),
                     bytes(room["space"]["capacity"], output));
}

std::string member_text(const api::Value& member, const OutputOptions& output) {
  const api::Value& summary = member["summary"];
  const std::string name = member["name"].text_or_empty(), state = member["state"].text_or_empty();
  if (state != "active" || summary.is_null()) return fmt::format("{}: {}", name, state);
  std::vector<std::string> codes;
  for (const auto& warning : summary["warnings"].elements())
    if (const std::string code = warning["code"].text_or_empty();
        std::ranges::count(codes, code) == 0)
      codes.push_back(code);
  return fmt::format(
      "{}: {}{}, {} nodes up, {} of {} used, {} volumes", name, summary["severity"].text_or_empty(),
      codes.empty() ? "" : fmt::format(" ({})", fmt::join(codes, ", ")), counts(summary["nodes"]),
      bytes(summary["space"]["used"], output), bytes(summary["space"]["capacity"], output),
      summary["volumes"]["all"].integer_or_zero());
}

std::string as_tsv(const api::Value& status) {
  Table table({{"severity", ""}, {"text", ""}, {"code", ""}});
  table.add({std::string("overall"), status["severity"].text_or_empty(), std::string()});
  for (const auto& warning : status["warnings"].elements())
    table.add({warning["severity"].text_or_empty(), warning["text"].text_or_empty(),
               warning["code"].text_or_empty()});
  OutputOptions output;
  output.format = Format::tsv;
  output.no_header = true;
  return table.format(output);
}

Result<api::Value> poll_health(Remote& remote, bool with_progress) {
  const auto deadline = std::chrono::steady_clock::now() + remote.timeout;
  while (true) {
    auto status = remote.get("SpStatus");
    const bool healthy = status.ok() && is_settled(*status);
    if (healthy || std::chrono::steady_clock::now() >= deadline) return status;
    if (with_progress && status.ok())
      show_progress(fmt::format("{}; tasks: {}; disk sets: {}",
                                (*status)["severity"].text_or_empty(),
                                tasks_text((*status)["tasks"]), sets_text((*status)["sets"])));
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
}

}  // namespace

int health_exit_code(const api::Value& status) {
  if (!status["cluster"]["quorum"].boolean_or_false()) return exit_unreachable;
  const std::string severity = status["severity"].text_or_empty();
  return severity == "ok" ? exit_done : severity == "warning" ? exit_transient : exit_failed;
}

Result<api::Value> await_health(Remote& remote) { return poll_health(remote, false); }

Result<api::Value> await_health_with_progress(Remote& remote) {
  auto status = poll_health(remote, true);
  clear_progress();
  return status;
}

std::string health_text(const api::Value& status, const OutputOptions& output) {
  if (output.format == Format::json) return api::to_json(status) + "\n";
  if (output.format == Format::tsv) return as_tsv(status);
  const auto& cluster = status["cluster"];
  const std::string then = cluster["quorum"].boolean_or_false() ? "" : ", when last known";
  const std::pair<const char*, std::string> lines[] = {
      {"cluster",
       cluster["index"].integer_or_zero() == 0
           ? "not known yet, NO QUORUM"
           : fmt::format("{} ({}), {}, feature level {}", cluster["name"].text_or_empty(),
                         cluster["id"].text_or_empty(), then.empty() ? "quorum" : "NO QUORUM",
                         cluster["featureLevel"].integer_or_zero())},
      {"health", status["severity"].text_or_empty()},
      {"nodes", counts(status["nodes"]) + " up, voting " + counts(status["voters"]) + then},
      {"servers", counts(status["servers"]) + " up" + then},
      {"clients", counts(status["clients"]) + " up" + then},
      {"management", fmt::format("{} up, active on node {}{}", counts(status["mgmt"]),
                                 cluster["activeMgmt"].integer_or_zero(), then)},
      {"disks", fmt::format("{} up, {} of {} used{}", counts(status["disks"]),
                            bytes(status["space"]["used"], output),
                            bytes(status["space"]["capacity"], output), then)},
      {"disk sets", sets_text(status["sets"])},
      {"volumes", volumes_text(status["volumes"], output)},
      {"tasks", tasks_text(status["tasks"])},
  };
  const std::string drives = drives_text(status["drives"]);
  std::string text;
  for (const auto& [name, value] : lines) {
    text += fmt::format("{:<12}{}\n", name, value);
    if (name == std::string_view("nodes"))
      for (const api::Value& room : status["rooms"].elements())
        text += fmt::format("{:<12}{}{}\n", "room", room_text(room, output), then);
    if (name == std::string_view("nodes") && status["networks"]["all"].integer_or_zero() > 1 &&
        then.empty())
      text += fmt::format("{:<12}{}; {} of {} ways are bad\n", "networks",
                          status["networks"]["all"].integer_or_zero(),
                          status["networks"]["badWays"].integer_or_zero(),
                          status["networks"]["ways"].integer_or_zero());
    if (name == std::string_view("clients") && status["targets"]["all"].integer_or_zero() > 0)
      text += fmt::format("{:<12}{} up{}\n", "targets", counts(status["targets"]), then);
    if (name == std::string_view("disks") && !drives.empty())
      text += fmt::format("{:<12}{}\n", "drives", drives);
    if (name == std::string_view("disk sets") && status["bands"]["all"].integer_or_zero() > 0)
      text += fmt::format("{:<12}{}\n", "bands", bands_text(status["bands"]));
  }
  std::set<std::string> referred;
  for (const auto& warning : status["warnings"].elements()) {
    const std::string code = warning["code"].text_or_empty();
    text += fmt::format("{:<12}{}", warning["severity"].text_or_empty(),
                        warning["text"].text_or_empty());
    if (referred.insert(code).second) text += fmt::format(" (see sp-recovery(7), {})", code);
    text += "\n";
  }
  for (const auto& member : status["system"]["members"].elements())
    if (!member["own"].boolean_or_false())
      text += fmt::format("{:<12}{}\n", "member", member_text(member, output));
  return text;
}

}  // namespace sp::cli
