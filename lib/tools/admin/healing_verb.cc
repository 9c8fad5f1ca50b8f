#include "tools/admin/healing_verb.h"

#include <fmt/format.h>

#include "api/calls/disks.h"
#include "platform/base/units.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

constexpr char healing_columns[] =
    "healing HEALING boolean, afterSeconds AFTER_SECONDS number, moveRate MOVE_RATE size, "
    "splitting SPLITTING boolean, rebuilding REBUILDING boolean";

std::string disk_numbers(const api::Value& disks) {
  std::string text;
  for (const api::Value& disk : disks.elements())
    text += fmt::format("{}{}", text.empty() ? "" : ", ", disk.integer_or_zero());
  return text;
}

void print_waiting(const char* title, const api::Value& verdict) {
  if (verdict["disks"].elements().empty()) return;
  const std::string reason(verdict["reason"].text_or_empty());
  fmt::print("{:<11}{} ({})\n", title, disk_numbers(verdict["disks"]),
             reason.empty() ? "the free space is being checked" : reason);
}

int show_healing(Remote& remote) {
  const auto answer = remote.get("SpHealing");
  if (!answer.ok()) return remote.failed(answer.error());
  const api::Value& data = *answer;
  if (remote.output.format == Format::json) {
    fmt::print("{}\n", api::to_json(data));
    return exit_done;
  }
  if (remote.output.format == Format::tsv) return remote.print(data, healing_columns);
  const auto on_or_off = [&](const char* name) {
    return data[name].boolean_or_false() ? "on" : "off";
  };
  const auto rate = static_cast<uint64_t>(data["moveRate"].integer_or_zero());
  fmt::print("healing    {}\nafter      {}\nmove rate  {}\nsplitting  {}\n", on_or_off("healing"),
             format_duration(std::chrono::seconds(data["afterSeconds"].integer_or_zero())),
             rate == 0 ? "no limit" : format_size(rate) + "/s for each server",
             on_or_off("splitting"));
  print_waiting("down", data["down"]);
  if (!data["healed"].elements().empty())
    fmt::print("healed     {}{}\n", disk_numbers(data["healed"]),
               data["rebuilding"].boolean_or_false() ? " (copies are being rebuilt)" : "");
  print_waiting("back", data["back"]);
  return exit_done;
}

int show_or_set_healing(Remote& remote, const HealingValues& v) {
  const bool has_after = v.after.count() >= 0;
  if (v.heal.empty() && v.split.empty() && !has_after && !v.move_rate) return show_healing(remote);
  api::SpHealingSet request{.move_rate = v.move_rate};
  if (!v.heal.empty()) request.healing = v.heal == "on";
  if (!v.split.empty()) request.splitting = v.split == "on";
  if (has_after) request.after_s = std::min<int64_t>(v.after.count() / 1000, UINT32_MAX);
  return remote.change(request, "the settings are changed");
}

}  // namespace

void add_healing_verb(Options& options, Remote& remote, HealingValues& v) {
  remote
      .changing(options.verb(
          "healing", "Show the settings and the state of self-healing, or change the settings."))
      .choice("--heal", {"on", "off"}, v.heal,
              "Whether the cluster rebuilds the copies of disks that stay down (default: on).")
      .duration("--after", v.after,
                "How long a disk is down before its copies are rebuilt (0: the default, 30m).")
      .size(
          "--move-rate", v.move_rate,
          "Bytes a second that a server sends for data that lacks no copy (0: the default, 100M).")
      .choice("--split", {"on", "off"}, v.split,
              "Whether disk sets split when a template gets more disks (default: on).")
      .check([&v]() -> Status {
        if (v.after.count() <= 0 || v.after.count() % 1000 == 0) return {};
        return Error(Code::invalid, "--after: give whole seconds");
      })
      .run([&remote, &v] { return show_or_set_healing(remote, v); });
}

}  // namespace sp::cli
