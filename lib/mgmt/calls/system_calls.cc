// Calls about the system that this cluster is a member of (sp-system(7)).
#include <fmt/format.h>

#include "api/calls/system.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/calls/existing.h"
#include "mgmt/planning/forms.h"
#include "mgmt/status/parts.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"
#include "mgmt/system/ties.h"

namespace sp::mgmt {

namespace {

constexpr auto spread_within = std::chrono::seconds(10);
constexpr auto list_retry_pause = std::chrono::milliseconds(50);
constexpr int list_tries_max = 20;

using NextList = std::function<Result<map::MemberList>()>;

// The keeper changes the list too. So `next` runs again if the list has changed meanwhile.
Task<Status> change_members(Context& context, NextList next) {
  for (int tries = 1;; ++tries) {
    const auto list = next();
    if (!list.ok()) co_return member_error(list.error());
    const map::MemberList& before = context.map().system_members;
    if (*list == before) co_return {};
    SP_AWAIT(const auto proposed, context.try_propose(map::change_between(before, *list)));
    if (!proposed.refusal) co_return {};
    if (proposed.refusal->code() != Code::stale || tries == list_tries_max)
      co_return context.explain(*proposed.refusal);
    SP_AWAIT_CHECK(context.wait([] { return false; }, list_retry_pause));
  }
}

Result<map::MemberCard> usable_card(Context& context) {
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
  const Courier& courier = context.core().shared<SystemKeeper>().courier();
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
std::string members_changed(Context& context, const std::string& name, bool is_recorded) {
  Json json;
  json.begin_object().put_boolean("ok", true).put("name", name);
  json.put_boolean("recorded", is_recorded).key("waitsFor").begin_array();
  const map::Map& map = context.map();
  for (const auto* peer : map::peers_of(map.system_members, map.cluster.id))
    if (peer->name != name && is_silent(context.core(), peer->id)) json.text(peer->name);
  return json.end_array().end_object().take();
}

Reply system_show(Context& context) {
  Json json;
  put_members(json.begin_object(), context);
  return json.end_object().take();
}

Reply system_card(Context& context) {
  SP_TRY(const map::MemberCard card, usable_card(context));
  return card_json(card);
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
  auto next =
      map::added(list, own.id, context.core().shared<SystemKeeper>().shown(), card, membership());
  if (next.ok()) SP_CHECK(map::check_list(*next));
  if (next.ok() ? map::epoch_of(*next) > map::epoch_of(list)
                : next.error().code() == Code::transient)
    SP_CHECK(check_all_answer(context));
  return next;
}

std::string member_added(const Context& context, const map::MemberCard& card) {
  const map::MemberList& list = context.map().system_members;
  const auto row = list.find(card.id);
  const bool is_listed = row != list.end() && row->second.is_listed();
  Json json;
  json.begin_object().put_boolean("ok", true);
  json.put("name", is_listed ? row->second.name : card.name);
  if (!context.is_dry_run()) json.key("invitation").raw(list_json(list));
  return json.end_object().take();
}

Reply system_add(Context& context, SpSystemAdd request) {
  SP_CO_TRY(map::MemberCard card, read_card(request.card));
  card.name = request.name.value_or(card.name);
  SP_AWAIT_CHECK(change_members(context, [&] { return list_with(context, card); }));
  co_return member_added(context, card);
}

// The card is from before the cluster joined. Other repetitions succeed by themselves.
Reply existing_member(Context& context, SpSystemAdd request) {
  SP_TRY(const map::MemberCard card, read_card(request.card));
  const map::MemberList& list = context.map().system_members;
  if (card.membership != 0 || card.id == context.map().cluster.id || !list.contains(card.id))
    return nothing_exists;
  if (list.at(card.id).state != map::MemberState::joining &&
      (is_silent(context.core(), card.id) || !map::with_restored(list, card)))
    return nothing_exists;
  const std::string& name = list.at(card.id).name;
  Differences differences;
  differences.add("its name", name, request.name.value_or(card.name));
  if (const map::MemberContact& known = list.at(card.id).contact;
      known.version <= card.contact.version) {
    differences.add("its addresses", known.addresses, card.contact.addresses);
    if (known.keys != card.contact.keys) differences.add_sentence("it has other keys");
  }
  return differences.verdict(fmt::format("member '{}'", name), member_added(context, card));
}

Reply system_join(Context& context, SpSystemJoin request) {
  SP_CO_TRY(const map::MemberList invitation, read_list(request.invitation));
  SP_CO_CHECK(context.check_may_wait());
  const auto next = [&]() -> Result<map::MemberList> {
    SP_TRY(const map::MemberCard own, usable_card(context));
    return map::joined(context.map().system_members, own, invitation);
  };
  SP_AWAIT_CHECK(change_members(context, next));
  const ClusterId self = context.map().cluster.id;
  const std::string& name = invitation.at(self).name;
  if (context.is_dry_run()) co_return members_changed(context, name, false);
  const auto state = [&] { return context.map().system_members.at(self).state; };
  SP_AWAIT(const bool is_over,
           context.wait([&] { return state() != map::MemberState::joining; }, spread_within));
  if (state() == map::MemberState::left)
    co_return Error(Code::refused, "the system has withdrawn this invitation");
  co_return members_changed(context, name, is_over);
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
  const bool answers = !context.core().shared<SystemKeeper>().courier().is_unreachable(member);
  if (force || !member.stays() || (!answers && !is_joining)) return {};
  return Error(
      Code::refused,
      fmt::format("cluster '{0}' {1}, and a forgotten cluster can never come back. Use "
                  "'sp-system leave {0}', or give --force",
                  member.name,
                  is_joining ? "has not joined yet" : "has answered in the last few seconds"));
}

Reply end_member(Context& context, SpSystemForget request, bool is_lost, TiesOfPeers ties) {
  const ClusterId self = context.map().cluster.id;
  const map::MemberList& list = context.map().system_members;
  const map::SystemMember* const found = find_member(list, request.member);
  if (found == nullptr || map::peers_of(list, self).empty())
    co_return Error(Code::not_found,
                    fmt::format("'{}' is no member of a system with this cluster: see "
                                "'sp-system list'",
                                request.member.substr(0, 200)));
  SP_CO_CHECK(context.check_may_wait());
  const std::string name = found->name;
  const auto is_over = [&context, id = found->id, membership = found->membership] {
    const auto row = context.map().system_members.find(id);
    return row == context.map().system_members.end() || row->second.membership != membership ||
           !row->second.is_listed();
  };
  const auto next = [&, id = found->id]() -> Result<map::MemberList> {
    const map::MemberList& now = context.map().system_members;
    if (is_over()) return now;
    // The system may know nothing of its invitation, and then never answers.
    if (!is_lost && id == self && now.at(id).state == map::MemberState::joining &&
        !check_all_answer(context).ok())
      return map::dismissed(now, self);
    SP_CHECK(check_end(context, now.at(id), is_lost, request.force, ties));
    return map::marked(now, self, id, is_lost);
  };
  SP_AWAIT_CHECK(change_members(context, next));
  const bool can_end = !context.is_dry_run() && check_all_answer(context).ok();
  SP_AWAIT(const bool is_recorded,
           context.wait(is_over, can_end ? spread_within : io::Duration::zero()));
  co_return members_changed(context, name, is_recorded);
}

Reply system_leave(Context& context, SpSystemLeave request, Fields& faults) {
  SP_AWAIT(const TiesOfPeers ties, ask_all_peers(context, TiesStep()));
  SP_CO_CHECK(faults.finish());
  SP_AWAIT_RETURN(end_member(context, {.member = request.member}, false, ties));
}

Reply system_forget(Context& context, SpSystemForget request) {
  return end_member(context, std::move(request), true, {});
}

// This call and the next one carry messages that mgmt/system declares.
Reply system_news(Context& context) {
  const auto& claim = context.request().member;
  if (!claim || !claim->role.empty())
    return Error(Code::refused, "only the management service of a member sends news");
  return context.core().shared<SystemKeeper>().answer_news(*claim, context.json());
}

Reply system_step(Context& context) {
  const auto& claim = context.request().member;
  if (!claim || !claim->role.empty())
    co_return Error(Code::refused, "only the management service of a member asks for steps");
  SP_AWAIT_VALUE(auto answer,
                 run_step(context.core(), claim->cluster, context.argument(0), context.json()));
  if (!answer.ok()) co_return context.explain(answer.error());
  co_return std::move(*answer);
}

Reply system_names(Context& context) {
  const map::Map& map = context.map();
  Json json;
  json.begin_array();
  for (const auto& [name, row] : map.shadows) {
    json.begin_object().put("name", name).put("alsoIn", member_name(map, row.other));
    json.put_boolean("here", context.volume_names().find(map, name) != nullptr).end_object();
  }
  return json.end_array().take();
}

Reply system_name_clear(Context& context) {
  SP_CHECK(check_no_members(context));
  return context.commit(map::ChangeShadows{.removed = {context.argument(0)}});
}

}  // namespace

CallRows system_calls() {
  return {
      {{"GET", "SpSystem", "List the members of the system, with their last summaries.",
        needs(Role::viewer)},
       system_show},
      {{"GET", "SpSystemCard",
        "Return the public facts that a system needs in order to add this cluster.",
        needs(Role::viewer)},
       system_card},
      Call(system_add).or_existing(existing_member),
      system_join,
      system_leave,
      system_forget,
      {{"POST", "SpSystemNews", "Exchange the member list and a summary with another member.",
        needs(Role::admin)},
       system_news},
      {{"POST", "SpSystemStep/{step}",
        "Answer another member about the directory, guests or a move.", needs(Role::admin)},
       system_step},
      {{"GET", "SpSystemNames", "List the names that were seen both here and in another member.",
        needs(Role::viewer)},
       system_names},
      {{"POST", "SpSystemNameClear/{name}",
        "Let such a name mean the volume of another member again.", needs(Role::operator_)},
       system_name_clear},
  };
}

}  // namespace sp::mgmt
