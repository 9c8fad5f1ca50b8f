#include "tools/admin/system_verbs.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdio>

#include "api/calls/system.h"
#include "cluster/map/global_id.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr char member_columns[] =
    "name NAME, state STATE, health=summary.severity HEALTH, nodesUp NODES_UP number, "
    "nodes NODES number, used USED size, capacity CAPACITY size, volumes VOLUMES number, "
    "findings=summary.findings FINDINGS number, ageMs AGE milliseconds, clusterId ID, own OWN "
    "boolean";

// `what`: "a card", for errors.
Result<api::Value> read_document(const std::string& path, const char* what) {
  const auto text = read_piped_text(path, limits::api_json_bytes_max);
  if (!text.ok()) return Error(Code::invalid, text.error().message());
  auto json = api::parse_json(*text);
  if (json.ok() && json->object() != nullptr) return json;
  return Error(Code::invalid,
               fmt::format("{} {} {}", path == "-" ? "standard input" : path,
                           text->empty() ? "is empty. Give" : "does not hold", what));
}

int tell_change(const Remote& remote, const Result<api::Value>& data, const char* would,
                const char* done) {
  if (!data.ok()) return remote.failed(data.error());
  const std::string name = (*data)["name"].text_or_empty();
  for (const api::Value& silent : (*data)["waitsFor"].elements())
    fmt::print(stderr,
               "warning: '{}' does not answer. From this change until it answers or is forgotten, "
               "new names, and the names of volumes in other members, need --in\n",
               silent.text_or_empty());
  if (remote.dry_run) return remote.told(data, fmt::format("{} '{}'", would, name));
  if (!(*data)["recorded"].boolean_or_false())
    fmt::print(stderr,
               "note: not all members have answered. The change is complete when they do: see "
               "'sp-system list'\n");
  return remote.told(data, fmt::format("{} '{}'", done, name));
}

// Its state may be from before it joined.
bool is_unreachable_member(const api::Value& system, const api::Value& card) {
  const std::string hex = card["id"].text_or_empty();
  ClusterId id = 0;
  std::from_chars(hex.data(), hex.data() + hex.size(), id, 16);
  return std::ranges::any_of(system["members"].elements(), [id](const api::Value& member) {
    return member["clusterId"].text_or_empty() == map::location_text(id) &&
           member["state"].text_or_empty() == "unreachable";
  });
}

}  // namespace

int list_members(Remote& remote) {
  auto data = remote.get("SpSystem");
  if (!data.ok()) return remote.failed(data.error());
  api::Value members = data->take("members");
  if (members.elements().empty() && remote.output.format == Format::table)
    fmt::print(stderr, "this cluster is in no system: see sp-system(7)\n");
  if (members.array() != nullptr && remote.output.format != Format::json) {
    for (api::Value& row : *members.array()) {
      const api::Value summary = row["summary"];
      const auto add = [&](const char* key, const api::Value& value) {
        row.object()->emplace_back(key, value.is_null() ? api::Value(std::string("-")) : value);
      };
      add("nodesUp", summary["nodes"]["up"]);
      add("nodes", summary["nodes"]["all"]);
      add("used", summary["space"]["used"]);
      add("capacity", summary["space"]["capacity"]);
      add("volumes", summary["volumes"]["all"]);
      if (summary.is_null()) add("ageMs", summary);
    }
  }
  return remote.print(members, member_columns);
}

int print_card(Remote& remote) {
  const auto card = remote.get("SpSystemCard");
  return remote.told(card, card.ok() ? api::to_json(*card) : "");
}

int add_member(Remote& remote, const SystemValues& values) {
  const auto card = read_document(values.file, "the output of 'sp-system card'");
  if (!card.ok()) return remote.failed(card.error());
  const auto system = remote.get("SpSystem");
  if (!system.ok()) return remote.failed(system.error());
  // A member that is unreachable because its keys have changed may be the recorder itself.
  const bool is_renewal = (*card)["membership"].text_or_empty() != std::string(16, '0');
  if (!is_renewal && !is_unreachable_member(*system, *card))
    remote.set_member((*system)["recorder"].text_or_empty());
  const auto data = remote.call(api::SpSystemAdd{*card, if_given(values.as)});
  if (!data.ok() || remote.dry_run) return tell_change(remote, data, "add member", "");
  fmt::print("{}\n", api::to_json((*data)["invitation"]));
  fmt::print(stderr, "{} member '{}'\n",
             is_renewal ? "renewed the addresses and keys of" : "invited",
             (*data)["name"].text_or_empty());
  return exit_done;
}

int join_system(Remote& remote, const SystemValues& values) {
  const auto invitation = read_document(values.file, "the output of 'sp-system add'");
  if (!invitation.ok()) return remote.failed(invitation.error());
  const auto data = remote.call(api::SpSystemJoin{*invitation});
  std::vector<std::string> others;
  for (const api::Value& member : (*invitation)["members"].elements()) {
    const std::string name = member["name"].text_or_empty();
    if (data.ok() && member["state"].text_or_empty() == "active" &&
        name != (*data)["name"].text_or_empty())
      others.push_back("'" + name + "'");
  }
  const std::string system = fmt::format("the system of {} as", fmt::join(others, ", "));
  return tell_change(remote, data, ("join " + system).c_str(), ("joined " + system).c_str());
}

int leave_system(Remote& remote, const SystemValues& values) {
  const auto data = remote.call(api::SpSystemLeave{values.name});
  return tell_change(remote, data, "remove member", "removed member");
}

int shadowed_names(Remote& remote, const SystemValues& values) {
  if (values.name.empty())
    return remote.list("SpSystemNames", "name NAME, here HERE boolean, alsoIn ALSO_IN");
  return remote.change(plain_post("SpSystemNameClear", values.name),
                       fmt::format("cleared '{}'", values.name));
}

int forget_member(Remote& remote, const SystemValues& values) {
  const auto data = remote.call(api::SpSystemForget{.member = values.name, .force = values.force});
  return tell_change(remote, data, "forget member", "forgot member");
}

}  // namespace sp::cli
