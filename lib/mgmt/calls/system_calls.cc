// Calls about the system that this cluster is a member of (sp-system(7)).
#include <fmt/format.h>

#include "api/fields.h"
#include "mgmt/status/parts.h"
#include "mgmt/system/forms.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"
#include "mgmt/system/ties.h"

namespace sp::api {

namespace {

constexpr auto spread_within = std::chrono::seconds(10);
constexpr auto list_retry_pause = std::chrono::milliseconds(50);
constexpr int list_tries_max = 20;

using NextList = std::function<Result<map::MemberList>()>;

// The keeper changes the list too. So `next` runs again if the list has changed meanwhile.
void change_members(const ContextPtr& context, const NextList& next,
                    const std::function<void()>& then, int tries = list_tries_max) {
  const auto list = next();
  if (!list.ok() && list.error().code() == Code::unreachable)
    return context->fail(names::cluster_unreachable, list.error().message());
  if (!list.ok()) return context->fail(list.error());
  const map::MemberList& before = context->map().system_members;
  if (*list == before || context->json()["dryRun"].boolean_or_false()) return then();
  context->command_or(
      map::change_between(before, *list), [then](uint64_t) { then(); },
      [=](const Error& error) {
        if (error.code() != Code::stale || tries == 1) return false;
        context->wait([] { return false; }, list_retry_pause,
                      [=](bool) { change_members(context, next, then, tries - 1); });
        return true;
      });
}

Result<map::MemberCard> usable_card(Context& context) {
  if (context.map().cluster.feature_level < map::level_of_systems)
    return Error(Code::refused, fmt::format("a member of a system needs feature level {}: upgrade "
                                            "all nodes, and run 'sp-node raise-level'",
                                            map::level_of_systems));
  map::MemberCard card = own_card(context.map());
  const NodeId node = context.core().options.self.node;
  if (!context.core().options.access.links ||
      !trust_in(card.id, card.contact.keys).nodes.contains(node))
    return Error(Code::refused, fmt::format("management node {} has not enrolled a key. Wait until "
                                            "'sp-node keys' shows one",
                                            node));
  return card;
}

Status check_all_answer(Context& context) {
  const Courier& courier = context.core().system->courier();
  for (const auto* peer : map::peers_of(context.map().system_members, context.map().cluster.id)) {
    if (!courier.is_unreachable(*peer)) continue;
    std::string text = unreachable_text(*peer, courier.trouble_of(*peer));
    if (peer->state == map::MemberState::active)
      text += fmt::format(". Start it, or run 'sp-system forget {}' if it is lost", peer->name);
    return Error(Code::unreachable, "members can change only while all answer, and " + text);
  }
  return {};
}

// `is_recorded`: an epoch has the change. Otherwise the members go on with it by themselves.
void reply_changed(const ContextPtr& context, const std::string& name, bool is_recorded) {
  Json json;
  json.begin_object().put_boolean("ok", true).put("name", name);
  json.put_boolean("recorded", is_recorded).key("waitsFor").begin_array();
  const map::Map& map = context->map();
  for (const auto* peer : map::peers_of(map.system_members, map.cluster.id))
    if (peer->name != name && is_silent(context->core(), peer->id)) json.text(peer->name);
  context->reply(json.end_array().end_object().take());
}

void system_show(const ContextPtr& context) {
  Json json;
  put_members(json.begin_object(), *context);
  context->reply(json.end_object().take());
}

void system_card(const ContextPtr& context) {
  const auto card = usable_card(*context);
  card.ok() ? context->reply(card_json(*card)) : context->fail(card.error());
}

Result<map::MemberList> list_with(Context& context, const map::MemberCard& card) {
  SP_TRY(const map::MemberCard own, usable_card(context));
  if (card.id == own.id && card.contact.keys == own.contact.keys)
    return Error(Code::invalid, "this is the card of this cluster: give that of the new member");
  if (is_silent(context.core(), card.id)) {
    if (auto next = map::with_restored(context.map().system_members, card)) {
      SP_CHECK(map::check_list(*next));
      return std::move(*next);
    }
  }
  const auto membership = [&] { return context.host().random.number() | 1; };
  const map::MemberList list = map::founded(context.map().system_members, own, membership());
  auto next = map::added(list, own.id, context.core().system->shown(), card, membership());
  if (next.ok()) SP_CHECK(map::check_list(*next));
  if (next.ok() ? map::epoch_of(*next) > map::epoch_of(list)
                : next.error().code() == Code::transient)
    SP_CHECK(check_all_answer(context));
  return next;
}

void system_add(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("card");
  const auto name = fields.text("as");
  const bool is_dry_run = fields.boolean("dryRun").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  auto card = read_card(context->json()["card"]);
  if (!card.ok()) return context->fail(card.error());
  card->name = name.value_or(card->name);
  change_members(
      context, [context, card = *card] { return list_with(*context, card); },
      [context, card = *card, is_dry_run] {
        const map::MemberList& list = context->map().system_members;
        const auto row = list.find(card.id);
        const bool is_listed = row != list.end() && row->second.is_listed();
        Json json;
        json.begin_object().put_boolean("ok", true);
        json.put("name", is_listed ? row->second.name : card.name);
        if (!is_dry_run) json.key("invitation").raw(list_json(list));
        context->reply(json.end_object().take());
      });
}

void system_join(const ContextPtr& context) {
  Fields fields(context->json());
  fields.require("invitation");
  const bool is_dry_run = fields.boolean("dryRun").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const auto invitation = read_list(context->json()["invitation"]);
  if (!invitation.ok()) return context->fail(invitation.error());
  if (!context->may_wait()) return;
  const ClusterId self = context->map().cluster.id;
  const auto next = [context, list = *invitation]() -> Result<map::MemberList> {
    SP_TRY(const map::MemberCard own, usable_card(*context));
    return map::joined(context->map().system_members, own, list);
  };
  change_members(context, next, [context, self, is_dry_run, list = *invitation] {
    const std::string name = list.at(self).name;
    if (is_dry_run) return reply_changed(context, name, false);
    const auto state = [context, self] { return context->map().system_members.at(self).state; };
    context->wait([state] { return state() != map::MemberState::joining; }, spread_within,
                  [context, state, name](bool is_over) {
                    if (state() == map::MemberState::left)
                      return context->fail(names::refused,
                                           "the system has withdrawn this invitation");
                    reply_changed(context, name, is_over);
                  });
  });
}

Status check_end(Context& context, const map::SystemMember& member, bool is_lost, bool force,
                 const TiesOfPeers& ties) {
  const bool is_own = member.id == context.map().cluster.id;
  const bool is_joining = member.state == map::MemberState::joining;
  if (!is_lost) {
    if (!member.stays() || (is_joining && !is_own)) return {};
    SP_CHECK(check_all_answer(context));
    return check_no_ties(context.map(), ties, member.id);
  }
  if (is_own)
    return Error(Code::refused,
                 fmt::format("'{0}' is this cluster: use 'sp-system leave {0}'", member.name));
  const bool answers = !context.core().system->courier().is_unreachable(member);
  if (force || !member.stays() || (!answers && !is_joining)) return {};
  return Error(
      Code::refused,
      fmt::format("cluster '{0}' {1}, and a forgotten cluster can never come back. Use "
                  "'sp-system leave {0}', or give --force",
                  member.name,
                  is_joining ? "has not joined yet" : "has answered in the last few seconds"));
}

void end_member(const ContextPtr& context, bool is_lost, const TiesOfPeers& ties) {
  Fields fields(context->json());
  const bool force = is_lost && fields.boolean("force").value_or(false);
  const bool is_dry_run = fields.boolean("dryRun").value_or(false);
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const ClusterId self = context->map().cluster.id;
  const map::MemberList& list = context->map().system_members;
  const map::SystemMember* const found = find_member(list, context->argument(0));
  if (found == nullptr || map::peers_of(list, self).empty())
    return context->fail(names::does_not_exist,
                         fmt::format("'{}' is no member of a system with this cluster: see "
                                     "'sp-system list'",
                                     context->argument(0).substr(0, 200)));
  if (!context->may_wait()) return;
  const auto is_over = [context, id = found->id, membership = found->membership] {
    const auto row = context->map().system_members.find(id);
    return row == context->map().system_members.end() || row->second.membership != membership ||
           !row->second.is_listed();
  };
  const auto next = [=, id = found->id]() -> Result<map::MemberList> {
    const map::MemberList& now = context->map().system_members;
    if (is_over()) return now;
    // The system may know nothing of its invitation, and then never answers.
    if (!is_lost && id == self && now.at(id).state == map::MemberState::joining &&
        !check_all_answer(*context).ok())
      return map::dismissed(now, self);
    SP_CHECK(check_end(*context, now.at(id), is_lost, force, ties));
    return map::marked(now, self, id, is_lost);
  };
  change_members(context, next, [=, name = found->name] {
    const bool can_end = !is_dry_run && check_all_answer(*context).ok();
    context->wait(is_over, can_end ? spread_within : io::Duration::zero(),
                  [context, name](bool is_recorded) { reply_changed(context, name, is_recorded); });
  });
}

void system_leave(const ContextPtr& context) {
  ask_for_ties(context, [context](const TiesOfPeers& ties) { end_member(context, false, ties); });
}

void system_forget(const ContextPtr& context) { end_member(context, true, {}); }

void system_news(const ContextPtr& context) {
  const auto& claim = context->request().member;
  if (!claim || !claim->role.empty())
    return context->fail(names::refused, "only the management service of a member sends news");
  context->core().system->answer_news(context);
}

void system_step(const ContextPtr& context) {
  const auto& claim = context->request().member;
  if (!claim || !claim->role.empty())
    return context->fail(names::refused, "only the management service of a member asks for steps");
  run_step(context->argument(0), {context->core().shared_from_this(), claim->cluster,
                                  context->json(), [context](Result<std::string> json) {
                                    if (json.ok()) return context->reply(std::move(json).value());
                                    context->fail_command(json.error());
                                  }});
}

void system_names(const ContextPtr& context) {
  const map::Map& map = context->map();
  Json json;
  json.begin_array();
  for (const auto& [name, row] : map.shadows) {
    json.begin_object().put("name", name).put("alsoIn", member_name(map, row.other));
    json.put_boolean("here", context->volume_names().find(map, name) != nullptr).end_object();
  }
  context->reply(json.end_array().take());
}

void system_name_clear(const ContextPtr& context) {
  if (const Status status = Fields(context->json()).finish(); !status.ok())
    return context->fail(status.error());
  context->command(map::ChangeShadows{.removed = {context->argument(0)}},
                   [context](uint64_t) { context->reply_ok(); });
}

}  // namespace

CallRows system_calls() {
  static constexpr Call rows[] = {
      {"GET", "SpSystem", system_show, "List the members of the system, with their last summaries.",
       needs(Role::viewer)},
      {"GET", "SpSystemCard", system_card,
       "Return the public facts that a system needs in order to add this cluster.",
       needs(Role::viewer)},
      {"POST", "SpSystemAdd", system_add, "Add a cluster to the system, and return its invitation.",
       needs(Role::admin)},
      {"POST", "SpSystemJoin", system_join, "Join the system that has invited this cluster.",
       needs(Role::admin)},
      {"POST", "SpSystemLeave/{member}", system_leave, "Take a member out of the system.",
       needs(Role::admin)},
      {"POST", "SpSystemForget/{member}", system_forget,
       "Permanently remove a member that is lost.", needs(Role::admin)},
      {"POST", "SpSystemNews", system_news,
       "Exchange the member list and a summary with another member.", needs(Role::admin)},
      {"POST", "SpSystemStep/{step}", system_step,
       "Answer another member about the directory, guests or a move.", needs(Role::admin)},
      {"GET", "SpSystemNames", system_names,
       "List the names that were seen both here and in another member.", needs(Role::viewer)},
      {"POST", "SpSystemNameClear/{name}", system_name_clear,
       "Let such a name mean the volume of another member again.", needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
