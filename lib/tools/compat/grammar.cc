#include "tools/compat/grammar.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/client.h"
#include "platform/base/units.h"
#include "tools/cli/columns.h"
#include "tools/compat/iscsi_grammar.h"
#include "tools/compat/words.h"

namespace sp::compat {

namespace {

namespace columns = cli::columns;

constexpr uint64_t attach_wait_s = 60;  // without `timeout`

// A line of two words.
struct Listing {
  std::string_view object, word, call;
  const char* columns = nullptr;
};

constexpr Listing listings[] = {
    {"volume", "list", "VolumesList", columns::volumes},
    {"volume", "status", "VolumesGetStatus", columns::volume_status},
    {"volume", "quickStatus", "VolumesGetStatusQuick", columns::volume_status},
    {"volume", "usedSpace", "VolumesSpace", columns::volume_space},
    {"snapshot", "list", "SnapshotsList", columns::snapshots},
    {"snapshot", "space", "SnapshotsSpace", columns::snapshot_space},
    {"template", "list", "VolumeTemplatesList", columns::templates},
    {"template", "status", "VolumeTemplatesStatus", columns::template_status},
    {"attach", "list", "AttachmentsList", "client CLIENT number, volume VOLUME, rights RIGHTS"},
    {"placementGroup", "list", "PlacementGroupsList", columns::placement_groups},
    {"disk", "list", "DisksList", columns::disks},
    {"task", "list", "TasksList",
     "diskId DISK number, completedObjects DONE number, allObjects OBJECTS number"},
    {"service", "list", "ServicesList"},
    {"net", "list", "NetworkPeersList"},
    {"faultSet", "list", "FaultSetsList"},
    {"maintenance", "list", "MaintenanceList"},
    {"location", "list", "LocationsList"},
    {"balancer", "status", "VolumeBalancerStatus"},
    {"relocator", "status", "VolumeRelocatorStatus"},
};

enum class Operand { none, needed, optional, name_again };

struct Verb {
  std::string_view object, word, call;
  std::string_view keys{};  // that go with it, beside those of a policy
  bool policy = false;
  Operand operand = Operand::none;
  std::string_view operand_member{};
  std::string_view name_member{};  // empty: the name is a part of the path
  const char* columns = nullptr;   // it only reads
};

constexpr std::string_view policy_keys =
    "replication placeAll placeTail placeHead reuseServer iops bw limitType";

constexpr Verb verbs[] = {
    {"volume", "create", "VolumeCreate", "size template parent baseOn tag", true, Operand::none, "",
     "name"},
    {"volume", "update", "VolumeUpdate", "size shrinkOk rename template tag", true},
    {"volume", "snapshot", "VolumeSnapshot", "deleteAfter targetDeleteDate bound tag", false,
     Operand::optional, "name"},
    {"volume", "freeze", "VolumeFreeze", "deleteAfter targetDeleteDate"},
    {"volume", "rebase", "VolumeRebase", "", false, Operand::optional, "parentName"},
    {"volume", "revertToSnapshot", "VolumeRevert", "revertSize", false, Operand::needed,
     "toSnapshot"},
    {"volume", "backup", "VolumeBackup", "tag", false, Operand::needed, "location", "volume"},
    {"volume", "delete", "VolumeDelete", "onAttached", false, Operand::name_again},
    {.object = "volume", .word = "info", .call = "VolumeGetInfo", .columns = columns::volume},
    {"snapshot", "update", "SnapshotUpdate",
     "rename template tag deleteAfter targetDeleteDate bound", true},
    {"snapshot", "export", "SnapshotExport", "", false, Operand::needed, "location", "snapshot"},
    {"snapshot", "unexport", "SnapshotUnexport", "force", false, Operand::needed, "location",
     "snapshot"},
    {"snapshot", "delete", "SnapshotDelete", "", false, Operand::name_again},
    {.object = "snapshot", .word = "info", .call = "SnapshotGetInfo", .columns = columns::snapshot},
    {"template", "create", "VolumeTemplateCreate", "size", true, Operand::none, "", "name"},
    {"template", "update", "VolumeTemplateUpdate", "size rename propagate", true},
    {"template", "delete", "VolumeTemplateDelete", "", false, Operand::name_again},
    {.object = "template",
     .word = "info",
     .call = "VolumeTemplateDescribe",
     .columns = columns::templates},
    {"placementGroup", "update", "PlacementGroupUpdate", "addDisk rmDisk rename"},
    {"placementGroup", "delete", "PlacementGroupDelete", "", false, Operand::name_again},
    {.object = "placementGroup",
     .word = "list",
     .call = "PlacementGroupDescribe",
     .columns = columns::placement_groups},
};

Error wrong_line(std::string message) { return {Code::invalid, std::move(message)}; }

const Verb* find_verb(std::string_view object, std::string_view word) {
  for (const Verb& verb : verbs)
    if (verb.object == object && verb.word == word) return &verb;
  return nullptr;
}

bool takes(const Verb& verb, std::string_view key) {
  return is_among(key, verb.keys) || (verb.policy && is_among(key, policy_keys));
}

// What follows the name of an object.
struct Sentence {
  std::string object, name;
  const Verb* verb = nullptr;
  std::vector<std::string> keys;
  Body body;

  const std::string* key_unfit_for(const Verb& chosen) const {
    for (const std::string& key : keys)
      if (!takes(chosen, key)) return &key;
    return nullptr;
  }
};

Status read_operand(Words& words, Sentence& sentence) {
  const Verb& verb = *sentence.verb;
  if (verb.operand == Operand::name_again) {
    const auto again = words.value(verb.word);
    if (again.ok() && *again == sentence.name) return {};
    return wrong_line(fmt::format("repeat '{}' after {} as confirmation: nothing was done",
                                  sentence.name, verb.word));
  }
  const bool given = !words.next().empty() && !takes(verb, words.next());
  if (verb.operand == Operand::needed || (verb.operand == Operand::optional && given)) {
    SP_TRY(const std::string operand, words.value(verb.word));
    sentence.body.put_text(std::string(verb.operand_member), operand);
  }
  return {};
}

Status read_sentence(Words& words, Sentence& sentence) {
  for (std::string word = words.keyword(); !word.empty(); word = words.keyword()) {
    if (const Verb* verb = find_verb(sentence.object, word)) {
      if (sentence.verb != nullptr)
        return wrong_line(fmt::format("{} and {} exclude each other", sentence.verb->word, word));
      sentence.verb = verb;
      SP_CHECK(read_operand(words, sentence));
      continue;
    }
    bool is_key = false;
    std::vector<std::string_view> known;
    for (const Verb& verb : verbs) {
      if (verb.object != sentence.object) continue;
      is_key = is_key || takes(verb, word);
      known.push_back(verb.word);
    }
    if (!is_key)
      return wrong_line(fmt::format("'{}' is neither a key of a {} nor one of its verbs: {}", word,
                                    sentence.object, fmt::join(known, ", ")));
    sentence.keys.push_back(word);
    SP_CHECK(sentence.body.take(word, words));
  }
  return {};
}

ApiCall call_of(const Verb& verb, const std::string& name, Body body) {
  ApiCall call{std::string(verb.call), std::nullopt};
  if (verb.name_member.empty())
    call.path += "/" + api::path_part(name);
  else
    body.put_text(std::string(verb.name_member), name);
  if (verb.columns == nullptr) call.json = body.json();
  return call;
}

// Without a verb an object is changed, or made when it is not there and the words can make one.
std::optional<ApiCall> creation_of(Sentence sentence) {
  const Verb* create = find_verb(sentence.object, "create");
  std::erase(sentence.keys, "propagate");  // a new template has no volumes
  sentence.body.drop("propagate");
  const Body& body = sentence.body;
  const bool enough = body.has("size") || body.has("template") || body.has("placeAll");
  if (create == nullptr || !enough || body.has("sizeAdd") || sentence.name.starts_with('~') ||
      sentence.key_unfit_for(*create) != nullptr)
    return std::nullopt;
  return call_of(*create, sentence.name, body);
}

Result<Translation> translate_named(const std::string& object, Words& words) {
  Sentence sentence{.object = object};
  SP_TRY(sentence.name, words.value(object));
  SP_CHECK(read_sentence(words, sentence));
  Translation translation;
  const Verb* verb = sentence.verb;
  if (verb == nullptr) {
    if (sentence.keys.empty())
      return wrong_line(fmt::format("say what to do with {} '{}'", object, sentence.name));
    const bool child = sentence.body.has("parent") || sentence.body.has("baseOn");
    verb = find_verb(object, child ? "create" : "update");
    if (!child) translation.if_absent = creation_of(sentence);
  }
  if (const std::string* key = sentence.key_unfit_for(*verb))
    return wrong_line(fmt::format("{} does not go with {}", *key, verb->word));
  translation.call = call_of(*verb, sentence.name, sentence.body);
  translation.columns = verb->columns;
  translation.upright = true;
  return translation;
}

// What follows the name in attach and detach.
struct Wish {
  std::string mode;
  std::vector<uint64_t> clients;
  bool all = false;
  uint64_t wait_s = attach_wait_s;
  Body body;
};

Status read_wish(const std::string& word, bool attach, Words& words, const Caller& caller,
                 Wish& wish) {
  if (word == "here" && caller.own_id.empty())
    return wrong_line(
        "here: storpool.conf has no SP_OURID for this host; add the host to sp.toml and run "
        "storpool_mkconf, or write client N");
  if (word == "here" || word == "client") {
    SP_TRY(const std::string id, word == "here" ? Result(caller.own_id) : words.value(word));
    auto client = parse_number(id, UINT16_MAX);
    if (!client.ok()) return std::move(client).error().with(word == "here" ? "SP_OURID" : word);
    wish.clients.push_back(*client);
  } else if (word == "all" && !attach) {
    wish.all = true;
  } else if (word == "mode" && attach) {
    SP_TRY(wish.mode, words.value(word));
    if (!is_among(wish.mode, "rw ro")) return wrong_line("mode is rw or ro");
  } else if (word == "timeout") {
    SP_TRY(const std::string time, words.value(word));
    SP_TRY(wish.wait_s, parse_seconds(time));
  } else if (word == "noWait") {
    wish.wait_s = 0;
  } else if (is_among(word, "force onRemoteAttached")) {
    return wish.body.take(word, words);
  } else {
    return wrong_line(fmt::format("'{}' is none of here, client, {}, timeout, noWait, force", word,
                                  attach ? "mode" : "all"));
  }
  return {};
}

Result<Translation> translate_attachment(const std::string& verb, Words& words,
                                         const Caller& caller) {
  const bool attach = verb == "attach";
  const std::string kind = words.keyword();
  if (!is_among(kind, "volume snapshot"))
    return wrong_line(fmt::format("{} takes volume NAME or snapshot NAME", verb));
  Wish wish{.mode = !attach ? "detach" : kind == "volume" ? "rw" : "ro"};
  SP_TRY(const std::string name, words.value(kind));
  for (std::string word = words.keyword(); !word.empty(); word = words.keyword())
    SP_CHECK(read_wish(word, attach, words, caller, wish));
  if (wish.all == !wish.clients.empty())
    return wrong_line(fmt::format("say where: here{} or client N", attach ? "" : ", all"));
  if (kind == "snapshot") wish.body.drop("onRemoteAttached");  // the API has it for volumes only
  wish.body.put_text(kind, name);
  wish.body.put(wish.mode,
                wish.all ? "\"all\"" : fmt::format("[{}]", fmt::join(wish.clients, ",")));
  return Translation{
      .call = {"VolumesReassignWait", fmt::format(R"({{"attachTimeout":{},"reassign":[{}]}})",
                                                  wish.wait_s, wish.body.json())},
      .waits = std::chrono::seconds(wish.wait_s)};
}

Result<Translation> translate_line(Words& words, const Caller& caller) {
  const std::string object = words.keyword();
  if (object == "iscsi") return translate_iscsi(words);
  std::vector<std::string_view> objects{"detach", "iscsi"}, lists;
  for (const Listing& listing : listings) {
    if (std::find(objects.begin(), objects.end(), listing.object) == objects.end())
      objects.push_back(listing.object);
    if (listing.object != object) continue;
    if (words.count() == 1 && words.next() == listing.word)
      return Translation{.call = {std::string(listing.call), std::nullopt},
                         .columns = listing.columns};
    lists.push_back(listing.word);
  }
  if (is_among(object, "attach detach")) return translate_attachment(object, words, caller);
  if (find_verb(object, "update") != nullptr) return translate_named(object, words);
  if (!lists.empty())
    return wrong_line(fmt::format("{} has only {}; storpool_req makes any other call", object,
                                  fmt::join(lists, ", ")));
  return wrong_line(fmt::format("begin with one of {}", fmt::join(objects, ", ")));
}

constexpr std::string_view across_clusters = "MultiCluster/";

}  // namespace

Result<Translation> translate(const std::vector<std::string>& arguments, const Caller& caller) {
  Words words(arguments);
  SP_TRY(Translation translation, translate_line(words, caller));
  if (caller.multi_cluster) {
    translation.call.path.insert(0, across_clusters);
    if (translation.if_absent) translation.if_absent->path.insert(0, across_clusters);
  }
  return translation;
}

Result<ApiCall> plain_call(const std::vector<std::string>& words, const std::string& json,
                           bool post, bool multi_cluster) {
  if (words.empty() || std::find(words.begin(), words.end(), "") != words.end())
    return wrong_line("name a call of sp-api(7), and its arguments; none may be empty");
  if (!json.empty()) {
    if (auto parsed = api::parse_json(json); !parsed.ok())
      return std::move(parsed).error().with("--json");
  }
  std::string path(multi_cluster ? across_clusters : "");
  for (const char c : words.front()) path += c == '/' ? "/" : api::path_part({&c, 1});
  for (size_t i = 1; i < words.size(); ++i) path += "/" + api::path_part(words[i]);
  if (post) return ApiCall{path, json};
  return ApiCall{json.empty() ? path : path + "?json=" + api::path_part(json), std::nullopt};
}

}  // namespace sp::compat
