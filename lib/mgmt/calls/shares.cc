// Calls about NFS shares (sp-share(8)).
#include <fmt/format.h>

#include <algorithm>
#include <sstream>

#include "api/calls/shares.h"
#include "cluster/map/network.h"
#include "cluster/map/share_options.h"
#include "cluster/map/target_rules.h"
#include "mgmt/calls/existing.h"
#include "mgmt/calls/target_steps.h"
#include "mgmt/planning/target_views.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

struct ShareSwitch {
  const char* member;
  const char* option;
  std::optional<bool> ShareSwitches::*wanted;
};
constexpr ShareSwitch share_switches[] = {
    {"readOnly", map::share_option::read_only, &ShareSwitches::read_only},
    {"noRootSquash", map::share_option::no_root_squash, &ShareSwitches::no_root_squash},
    {"anyPort", map::share_option::any_port, &ShareSwitches::any_port}};

Result<const map::Share*> share_named(const map::Map& map, const std::string& name) {
  for (const auto& [volume, share] : map.shares)
    if (share.name == name) return &share;
  return Error(Code::not_found,
               fmt::format("share '{}' does not exist; 'sp-share list' shows those that do",
                           name.substr(0, limits::name_bytes_max)));
}

struct ShareState {
  std::string_view state;
  std::string trouble;
};

ShareState state_of_share(const map::Map& map, const map::Share& share,
                          const Result<Reports>& reports) {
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

// Into an open object.
void put_share_settings(Json& json, const map::Map& map, const map::Share& share) {
  const bool v6 = share.ip.find(':') != std::string::npos;
  json.put("name", share.name)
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
  const auto file_system = share.options.find(map::share_option::file_system);
  json.put("fileSystem", file_system == share.options.end() ? "" : file_system->second);
  json.put_boolean("ownHandles", share.options.contains(map::share_option::own_handles));
}

void put_share(Json& json, const map::Map& map, const map::Share& share,
               const Result<Reports>& reports) {
  const ShareState state = state_of_share(map, share, reports);
  put_share_settings(json.begin_object(), map, share);
  json.put_number("node", share.owner == 0 ? 0 : service_of_client(share.owner).node)
      .put("state", state.state)
      .put("trouble", state.trouble)
      .end_object();
}

void set_share_clients(map::Share& row, const std::vector<std::string>& clients, Fields& faults) {
  row.clients.clear();
  for (const std::string& text : clients) {
    const auto network = map::Network::parse(text);
    if (!network)
      faults.fault(
          fmt::format("client '{}' is no network; write 10.0.0.0/24, fd00::/64 or one "
                      "address",
                      text.substr(0, 64)));
    else if (network->prefix > map::share_client_prefix_max && network->prefix != network->bits())
      faults.fault(
          fmt::format("client '{}': the file server takes prefixes up to {}, and single "
                      "addresses",
                      text, map::share_client_prefix_max));
    else
      row.clients += (row.clients.empty() ? "" : " ") + network->text();
  }
}

void set_share_switches(map::Share& row, const ShareSwitches& switches) {
  for (const ShareSwitch& one : share_switches) {
    if (switches.*one.wanted == true) row.options[one.option] = "yes";
    if (switches.*one.wanted == false) row.options.erase(one.option);
  }
}

void apply_share_settings(map::Share& row, const SpShareCreate& request, Fields& faults) {
  if (const auto network = map::Network::parse(request.address); network && network->prefix != 0)
    row.ip = network->ip(), row.prefix = network->prefix;
  else if (faults.object()["address"].text() != nullptr)
    faults.fault("address: write 10.0.0.50, 10.0.0.50/24 or fd00::50/64");
  set_share_clients(row, request.clients, faults);
  set_share_switches(row, request.switches);
  if (!request.file_system.empty())
    row.options[map::share_option::file_system] = request.file_system;
  if (request.own_handles) row.options[map::share_option::own_handles] = "yes";
}

// `erase`, `trustContent` and `force` say how a share begins, and are no settings.
Reply existing_share(Context& context, SpShareCreate request, Fields& faults) {
  const auto found = share_named(context.map(), request.name);
  if (!found.ok()) return nothing_exists;
  map::Share asked = **found;
  apply_share_settings(asked, request, faults);
  SP_CHECK(faults.finish());
  SP_TRY(asked.volume, export_key_named(context, request.volume));
  Differences differences;
  differences.add_rows(**found, asked, [&context](Json& json, const map::Share& row) {
    put_share_settings(json.begin_object(), context.map(), row);
    json.end_object();
  });
  return differences.verdict(fmt::format("share '{}'", asked.name), context.ok());
}

Reply share_create(Context& context, SpShareCreate request, Fields& faults) {
  map::Share row{.name = request.name};
  apply_share_settings(row, request, faults);
  SP_CHECK(faults.finish());
  if (request.erase) row.options[map::share_option::erase] = "yes";
  SP_TRY(const map::Volume* const volume, context.volume(request.volume));
  const bool needs_trust = context.map().cluster.node_keys_required || !volume->tenant.empty();
  if (needs_trust && !request.trust_content && !request.erase)
    row.options[map::share_option::only_empty] = "yes";
  const uint64_t least = request.file_system == "xfs" ? map::xfs_bytes_min : map::share_bytes_min;
  if (volume->size_bytes < least)
    return Error(Code::invalid, fmt::format("volume '{}' is too small for its file system; make it "
                                            "{} MiB at least",
                                            request.volume, least >> 20));
  row.volume = volume->id;
  row.options[map::share_option::id] = fmt::format("{:016x}", context.host().random.number());
  return context.commit_and_confirm(map::PutShare{.row = row, .force = request.force});
}

Reply shares_list(Context& context) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  std::map<std::string_view, const map::Share*> by_name;
  for (const auto& [volume, share] : context.map().shares) by_name[share.name] = &share;
  Json json;
  json.begin_array();
  for (const auto& [name, share] : by_name) put_share(json, context.map(), *share, reports);
  co_return json.end_array().take();
}

Reply share_describe(Context& context) {
  SP_AWAIT_VALUE(const Result<Reports> reports, context.reports());
  SP_CO_TRY(const map::Share* const share, share_named(context.map(), context.argument(0)));
  Json json;
  put_share(json, context.map(), *share, reports);
  co_return json.take();
}

Reply share_update(Context& context, SpShareUpdate request, Fields& faults) {
  SP_AWAIT_DONE(context.take_turn());
  SP_CO_TRY(const map::Share* const share, share_named(context.map(), request.share));
  map::PutShare command{.row = *share, .create = false};
  if (request.clients) set_share_clients(command.row, *request.clients, faults);
  SP_CO_CHECK(faults.finish());
  set_share_switches(command.row, request.switches);
  SP_AWAIT_RETURN(context.commit_and_confirm(command));
}

Reply share_move(Context& context, SpShareMove request, Fields& faults) {
  SP_TRY(const map::Share* const share, share_named(context.map(), request.share));
  SP_CHECK(faults.finish());
  map::MoveExport command{share->volume, 0};
  if (const NodeId id = request.node; id != 0) {
    if (!context.map().nodes.contains(id))
      return Error(Code::not_found, fmt::format("node {} does not exist", id));
    command.to = map::target_client(map::Protocol::nfs, id);
    if (!target_is_up(context.map(), map::Protocol::nfs, command.to))
      return Error(Code::refused, fmt::format("sp-nfs is not up on node {}; start it there", id));
  }
  return context.commit_and_confirm(command);
}

Reply share_delete(Context& context) {
  SP_TRY(const map::Share* const share, share_named(context.map(), context.argument(0)));
  const map::DeleteExport command{share->volume};
  if (!context.map().remote_exports.contains(share->volume))
    return context.commit_and_confirm(command);
  return commit_target_change(context, {{step_of(command)}, {share->volume}});
}

}  // namespace

CallRows share_calls() {
  return {
      {{"GET", "SpSharesList",
        "List the shares with their node, their state and the reason why a share is not served, as "
        "sp-share(8) shows them.",
        needs(Role::viewer)},
       shares_list},
      {{"GET", "SpShareDescribe/{share}", "Describe one share.", needs(Role::viewer)},
       share_describe},
      {{"POST", "SpShareDelete/{share}", "Delete a share.", needs(Role::operator_)}, share_delete},
      Call(share_create).or_existing(existing_share),
      share_update,
      share_move};
}

}  // namespace sp::mgmt
