// Calls about NFS shares (sp-share(8)).
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "api/fields.h"
#include "cluster/map/network.h"
#include "cluster/map/share_options.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls.h"
#include "mgmt/target_steps.h"
#include "mgmt/target_views.h"

namespace sp::api {

namespace {

struct ShareSwitch {
  const char* member;
  const char* option;
};
constexpr ShareSwitch share_switches[] = {{"readOnly", map::share_option::read_only},
                                          {"noRootSquash", map::share_option::no_root_squash},
                                          {"anyPort", map::share_option::any_port}};

const map::Share* share_argument(Context& context) {
  for (const auto& [volume, share] : context.map().shares)
    if (share.name == context.argument(0)) return &share;
  context.fail(names::does_not_exist,
               fmt::format("share '{}' does not exist; 'sp-share list' shows those that do",
                           context.argument(0).substr(0, limits::name_bytes_max)));
  return nullptr;
}

struct ShareState {
  std::string_view state;
  std::string trouble;
};

ShareState state_of_share(const map::Map& map, const map::Share& share,
                          const Context::Reports& reports) {
  if (share.owner == 0) return {"down", "no sp-nfs is up; start it on the nodes that may serve"};
  if (!reports.ok()) return {"unknown", reports.error().message()};
  ShareState found{"starting", ""};
  const std::string head = map::share_trouble_head(share.name);
  // A report that says "serving" may be of an earlier attachment.
  const map::Attachment* const row = map.attachment(share.volume, share.owner);
  const auto remote = map.remote_exports.find(share.volume);
  const bool ready = remote != map.remote_exports.end()
                         ? remote->second.granted != 0
                         : row != nullptr && row->state == map::AttachmentState::ready;
  for (const member::ServiceReport& report : *reports) {
    if (report.service != service_of_client(share.owner)) continue;
    const wire::TargetNews& news = report.report.news.target;
    for (const wire::TargetTrouble& trouble : news.troubles)
      if (trouble.text.starts_with(head)) found = {"failing", trouble.text.substr(head.size())};
    if (found.trouble.starts_with(map::hopeless_share)) found.state = "refused";
    if (ready && std::ranges::count(news.serving, share.volume) > 0) found.state = "served";
  }
  return found;
}

void put_share(Json& json, const map::Map& map, const map::Share& share,
               const Context::Reports& reports) {
  const ShareState state = state_of_share(map, share, reports);
  const bool v6 = share.ip.find(':') != std::string::npos;
  json.begin_object()
      .put("name", share.name)
      .put("volume", exported_name(map, share.volume))
      .put("address", fmt::format("{}/{}", share.ip, share.prefix))
      .put("source", fmt::format("{}{}{}:/{}", v6 ? "[" : "", share.ip, v6 ? "]" : "", share.name));
  if (const std::string member = member_of_export(map, share.volume); !member.empty())
    json.put("member", member);
  json.key("clients").begin_array();
  std::istringstream words(share.clients);
  for (std::string word; words >> word;) json.text(word);
  json.end_array();
  for (const ShareSwitch& one : share_switches)
    json.put_boolean(one.member, share.options.contains(one.option));
  json.put_number("node", share.owner == 0 ? 0 : service_of_client(share.owner).node)
      .put("state", state.state)
      .put("trouble", state.trouble)
      .end_object();
}

// What both a new share and a change can have.
void read_share_settings(Fields& fields, map::Share& row) {
  if (fields.has("clients")) row.clients.clear();
  for (const std::string& text : fields.texts("clients", map::networks_per_host_max)) {
    const auto network = map::Network::parse(text);
    if (!network)
      fields.fault(
          fmt::format("client '{}' is no network; write 10.0.0.0/24, fd00::/64 or one "
                      "address",
                      text.substr(0, 64)));
    else if (network->prefix > map::share_client_prefix_max && network->prefix != network->bits())
      fields.fault(
          fmt::format("client '{}': the file server takes prefixes up to {}, and single "
                      "addresses",
                      text, map::share_client_prefix_max));
    else
      row.clients += (row.clients.empty() ? "" : " ") + network->text();
  }
  for (const ShareSwitch& one : share_switches) {
    const auto on = fields.boolean(one.member);
    if (on && *on) row.options[one.option] = "yes";
    if (on && !*on) row.options.erase(one.option);
  }
}

Result<map::PutShare> new_share(Context& context) {
  map::PutShare command;
  map::Share& row = command.row;
  Fields fields(context.json());
  for (const char* member : {"name", "volume", "address", "clients"}) fields.require(member);
  row.name = fields.text("name").value_or("");
  const auto volume_name = fields.text("volume");
  if (const auto address = fields.text("address")) {
    const auto network = map::Network::parse(*address);
    if (network && network->prefix != 0)
      row.ip = network->ip(), row.prefix = network->prefix;
    else
      fields.fault("address: write 10.0.0.50, 10.0.0.50/24 or fd00::50/64");
  }
  read_share_settings(fields, row);
  const std::string file_system = fields.choice("fileSystem", {"xfs", "ext4"});
  if (!file_system.empty()) row.options[map::share_option::file_system] = file_system;
  if (fields.boolean("erase").value_or(false)) row.options[map::share_option::erase] = "yes";
  command.force = fields.boolean("force").value_or(false);
  const bool is_trusted = fields.boolean("trustContent").value_or(false);
  SP_CHECK(fields.finish());
  SP_TRY(const map::Volume* const volume, context.volume(*volume_name));
  // Both exist only from feature level 9 on, at which every node knows the option.
  const bool needs_trust = context.map().cluster.node_keys_required || !volume->tenant.empty();
  if (needs_trust && !is_trusted && !row.options.contains(map::share_option::erase))
    row.options[map::share_option::only_empty] = "yes";
  const uint64_t least = file_system == "xfs" ? map::xfs_bytes_min : map::share_bytes_min;
  if (volume->size_bytes < least)
    return Error(Code::invalid, fmt::format("volume '{}' is too small for its file system; make it "
                                            "{} MiB at least",
                                            *volume_name, least >> 20));
  row.volume = volume->id;
  row.options[map::share_option::id] = fmt::format("{:016x}", context.host().random.number());
  return command;
}

void shares_list(const ContextPtr& context) {
  context->reports([context](const Context::Reports& reports) {
    std::map<std::string_view, const map::Share*> by_name;
    for (const auto& [volume, share] : context->map().shares) by_name[share.name] = &share;
    Json json;
    json.begin_array();
    for (const auto& [name, share] : by_name) put_share(json, context->map(), *share, reports);
    context->reply(json.end_array().take());
  });
}

void share_describe(const ContextPtr& context) {
  context->reports([context](const Context::Reports& reports) {
    const map::Share* const share = share_argument(*context);
    if (share == nullptr) return;
    Json json;
    put_share(json, context->map(), *share, reports);
    context->reply(json.take());
  });
}

void share_create(const ContextPtr& context) {
  const auto command = new_share(*context);
  if (!command.ok()) return context->fail(command.error());
  context->command_and_confirm(*command);
}

void share_update(const ContextPtr& context) {
  context->in_turn([context] {
    const map::Share* const share = share_argument(*context);
    if (share == nullptr) return;
    map::PutShare command{.row = *share, .create = false};
    Fields fields(context->json());
    read_share_settings(fields, command.row);
    if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
    context->command_and_confirm(command);
  });
}

void share_move(const ContextPtr& context) {
  const map::Share* const share = share_argument(*context);
  if (share == nullptr) return;
  Fields fields(context->json());
  const auto node = fields.number("node", 1, UINT16_MAX);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  map::MoveExport command{share->volume, 0};
  if (node) {
    const auto id = static_cast<NodeId>(*node);
    if (id != *node || !context->map().nodes.contains(id))
      return context->fail(names::does_not_exist, fmt::format("node {} does not exist", *node));
    command.to = map::target_client(map::Protocol::nfs, id);
    if (!target_is_up(context->map(), map::Protocol::nfs, command.to))
      return context->fail(names::refused,
                           fmt::format("sp-nfs is not up on node {}; start it there", id));
  }
  context->command_and_confirm(command);
}

void share_delete(const ContextPtr& context) {
  const map::Share* const share = share_argument(*context);
  if (share == nullptr) return;
  const VolumeId key = share->volume;
  if (!context->map().remote_exports.contains(key))
    return context->command_and_confirm(map::DeleteExport{key});
  run_steps(context, {{{"", [key](Context&) { return decided(map::DeleteExport{key}); }}}}, {key},
            [context](const TargetReports&) { context->reply_ok(); });
}

}  // namespace

CallRows share_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpSharesList", shares_list,
       "List the shares with their node, their state and the reason why a share is not served, as "
       "sp-share(8) shows them.",
       needs(Role::viewer)},
      {"GET", "SpShareDescribe/{share}", share_describe, "Describe one share.",
       needs(Role::viewer)},
      {"POST", "SpShareCreate", share_create, "Create a share.", needs(Role::operator_)},
      {"POST", "SpShareUpdate/{share}", share_update, "Change a share.", needs(Role::operator_)},
      {"POST", "SpShareMove/{share}", share_move,
       "Move a share to the node in the argument \"node\".", needs(Role::operator_)},
      {"POST", "SpShareDelete/{share}", share_delete, "Delete a share.", needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
