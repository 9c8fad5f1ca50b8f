#include "tools/compat/iscsi_grammar.h"

#include <fmt/format.h>

#include "api/target_words.h"
#include "platform/base/units.h"

namespace sp::compat {

namespace {

using Commands = std::vector<std::string>;  // of POST iSCSIConfig, each as JSON

Error wrong_iscsi(std::string_view fits) {
  return {Code::invalid, fmt::format("iscsi takes {}; see storpool(8)", fits)};
}

std::string command_of(std::string_view name, const Body& body) {
  return fmt::format(R"({{"{}":{}}})", name, body.json());
}

std::string command_of(std::string_view name, const char* member, const std::string& value) {
  Body body;
  body.put_text(member, value);
  return command_of(name, body);
}

// Portal groups and initiators have the same verbs.
struct NamedKind {
  const char *create, *remove, *add_net, *member;
};

Result<Commands> of_named(const NamedKind& kind, Words& words) {
  SP_TRY(const std::string name, words.value(kind.member));
  Commands commands;
  for (std::string word = words.keyword(); !word.empty(); word = words.keyword()) {
    Body body;
    if (word == "create" || word == "delete") {
      body.put_text("name", name);
      commands.push_back(command_of(word == "create" ? kind.create : kind.remove, body));
    } else if (word == "addNet") {
      SP_TRY(const std::string net, words.value(word));
      body.put_text(kind.member, name);
      body.put_text("net", net);
      commands.push_back(command_of(kind.add_net, body));
    } else if (word == "chap") {
      return Error(Code::invalid,
                   "chap: every user of this host can read a command line; give the secret by "
                   "'sp-target update-host --user USER --secret-file FILE'");
    } else {
      return wrong_iscsi("create, delete or addNet after the name");
    }
  }
  if (commands.empty()) return wrong_iscsi("create, delete or addNet after the name");
  return commands;
}

// Pairs of key and value in any order; each of `keys` once.
Result<Commands> of_pairs(std::string_view command, const std::vector<std::string_view>& keys,
                          Words& words) {
  const Error wrong = wrong_iscsi(fmt::format("each of {} once here", fmt::join(keys, ", ")));
  std::vector<std::string_view> left = keys;
  Body body;
  for (std::string key = words.keyword(); !key.empty(); key = words.keyword()) {
    if (std::erase(left, key) == 0) return wrong;
    SP_TRY(const std::string value, words.value(key));
    if (key == "address") {
      SP_TRY(const api::PortalWords portal, api::parse_portal(value));
      body.put_text(
          "ip", portal.prefix == 0 ? portal.ip : fmt::format("{}/{}", portal.ip, portal.prefix));
      if (portal.port != 0) body.put("port", std::to_string(portal.port));
    } else if (key == "controller") {
      auto id = parse_number(value, UINT16_MAX);
      if (!id.ok()) return std::move(id).error().with(key);
      body.put(key, std::to_string(*id));
    } else {
      body.put_text(key == "volume" ? "volumeName" : key, value);
    }
  }
  if (!left.empty()) return wrong;
  return Commands{command_of(command, body)};
}

Result<Commands> of_one_name(std::string_view command, const char* member, Words& words) {
  SP_TRY(const std::string name, words.value(command));
  if (words.count() != 0) return wrong_iscsi("one name here");
  return Commands{command_of(command, member, name)};
}

Result<Commands> of_config(Words& words) {
  const std::string object = words.keyword();
  if (object == "setBaseName") return of_one_name(object, "name", words);
  if (object == "portalGroup")
    return of_named(
        {"createPortalGroup", "deletePortalGroup", "portalGroupAddNetwork", "portalGroup"}, words);
  if (object == "initiator")
    return of_named({"createInitiator", "deleteInitiator", "initiatorAddNetwork", "initiator"},
                    words);
  if (is_among(object, "export unexport"))
    return of_pairs(object == "export" ? "export" : "exportDelete",
                    {"volume", "portalGroup", "initiator"}, words);
  if (!is_among(object, "portal target"))
    return wrong_iscsi(
        "setBaseName, portalGroup, portal, initiator, target, export or unexport after config");
  const std::string verb = words.keyword();
  if (!is_among(verb, "create delete")) return wrong_iscsi("create or delete after " + object);
  if (object == "target") return of_one_name(verb + "Target", "volumeName", words);
  if (verb == "delete") return of_pairs("deletePortal", {"address"}, words);
  return of_pairs("createPortal", {"portalGroup", "address", "controller"}, words);
}

}  // namespace

Result<Translation> translate_iscsi(Words& words) {
  std::string line = words.keyword();
  if (line == "config" && words.count() != 0) {
    SP_TRY(const Commands commands, of_config(words));
    return Translation{
        .call = {"iSCSIConfig", fmt::format(R"({{"commands":[{}]}})", fmt::join(commands, ","))}};
  }
  for (std::string word = words.keyword(); !word.empty(); word = words.keyword())
    line += " " + word;
  if (line == "sessions list") return Translation{.call = {"iSCSISessionsInfo", std::nullopt}};
  if (line == "interfaces list") return Translation{.call = {"iSCSInterfacesInfo", std::nullopt}};
  for (const char* listing : {"config", "basename", "portalGroup list", "portalGroup list portals",
                              "initiator list", "initiator list exports", "target list"})
    if (line == listing) return Translation{.call = {"iSCSIConfig", std::nullopt}};
  return wrong_iscsi(
      "config, basename, or list after portalGroup, initiator, target, sessions or interfaces");
}

}  // namespace sp::compat
