#include "mgmt/system/routing.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/bound_snapshots.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/requests/permits.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/host_tokens.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

namespace {

constexpr int routes_max = 4;  // of one request, if its volume keeps moving
constexpr auto claim_outlasts_timeout = std::chrono::seconds(10);

// Of the entries of this cluster's trash that the path names, the one created last; or null.
const map::Trashed* trashed_argument(const Context& context) {
  const map::Trashed* found = nullptr;
  for (const auto& [id, row] : context.map().trash) {
    if ((row.name == context.argument(0) ||
         "~" + global_id(context.map(), id) == context.argument(0)) &&
        context.sees(id))
      found = &row;
  }
  return found;
}

// The volumes and snapshots that the request is about, by name or id.
std::vector<std::string> subjects_of(const Context& context, const Call& call) {
  std::vector<std::string> subjects = marked_texts(call.members, context.json(), as::subject);
  if (call.has(subject_is_id))
    subjects = {(context.argument(0).starts_with('~') ? "" : "~") + context.argument(0)};
  else if (!call.has(subject_in_trash) &&
           (call.path.ends_with("{volume}") || call.path.ends_with("{snapshot}")))
    subjects = {context.argument(0)};
  // The call refuses these.
  if (subjects.size() > limits::attachments_per_client_max || std::ranges::count(subjects, "") != 0)
    return {};
  return subjects;
}

std::set<std::string> new_names_of(Context& context, const Call& call) {
  const std::vector<std::string> given = marked_texts(call.members, context.json(), as::new_name);
  std::set<std::string> names(given.begin(), given.end());
  if (const auto* const row = call.has(subject_in_trash) ? trashed_argument(context) : nullptr) {
    if (given.empty()) names.insert(row->name);
    for (const VolumeId id : map::bound_in_trash(context.map(), row->volume))
      names.insert(context.map().trash.at(id).name);
  }
  if (names.size() > limits::attachments_per_client_max) return {};
  std::erase_if(names, [&](const std::string& one) {
    const bool is_valid =
        check_name(NameKind::volume, one).empty() || check_name(NameKind::snapshot, one).empty();
    return !is_valid || !may_give_name(context, one) || is_here(context.core(), one);
  });
  return names;
}

// One after the other, in the order of the names, so that two requests cannot wait for each other.
Task<Status> claim_names(Context& context, std::set<std::string> names,
                         std::vector<io::AtExit>& claims) {
  if (names.empty()) co_return {};
  SP_CO_TRY(const auto place, wait_for_members(context));
  for (const std::string& name : names) {
    SP_AWAIT_VALUE(auto claim, claim_name(context.core(), name));
    if (!claim.ok()) co_return member_error(claim.error());
    claims.push_back(std::move(*claim));
  }
  co_return {};
}

// The Publisher needs seconds to find a name that exists twice. If it were deleted here before
// that, the same request would next reach the volume of the other member.
Task<Status> shadow_before_deletion(Context& context) {
  const std::string& name = context.argument(0);
  if (name.starts_with('~') || !is_here(context.core(), name) ||
      context.map().shadows.contains(name))
    co_return {};
  SP_CO_TRY(const auto place, wait_for_members(context));
  SP_AWAIT_VALUE(const ClusterId other, find_namesake(context.core(), name));
  // If the volume has moved during the search, the other member may have the same one.
  if (other != 0 && is_here(context.core(), name))
    SP_AWAIT_CHECK(context.propose(map::ChangeShadows{.added = {{name, other}}}));
  co_return {};
}

// The names in the request from which a volume gets its content. An id means the same everywhere.
std::vector<std::string> sources_named(const Context& context, const Call& call) {
  std::vector<std::string> names = marked_texts(call.members, context.json(), as::source);
  std::erase_if(names, [](const std::string& name) { return name.empty() || name[0] == '~'; });
  return names;
}

// A name that this member has, or had twice, means something else at the owner.
Status check_no_own_names(Context& context, const Call& call, ClusterId owner) {
  const map::Map& map = context.map();
  for (const std::string& name : sources_named(context, call))
    if (map.shadows.contains(name) || context.snapshot(name).ok() || context.volume(name).ok())
      return Error(Code::refused,
                   fmt::format("'{}' means a volume or snapshot of this member, and the request is "
                               "for '{}': name one of that member by its id",
                               name, member_name(map, owner)));
  for (const std::string& name : new_names_of(context, call))
    if (map.shadows.contains(name))
      return Error(
          Code::refused,
          fmt::format("the name '{0}' has existed twice, and cannot mean a volume of '{1}' "
                      "here: choose another, or run 'sp-system names --clear {0}'",
                      name, member_name(map, owner)));
  return {};
}

// When drivers have asked for snapshots with these names in other members.
struct SnapshotsElsewhere : std::map<std::string, io::Instant> {};
constexpr auto new_snapshots_known_for = std::chrono::minutes(10);
constexpr size_t new_snapshots_max = 4096;

void note_new_snapshot(Context& context, const Call& call) {
  auto& known = context.core().shared<SnapshotsElsewhere>();
  const io::Instant now = context.core().now();
  std::erase_if(known,
                [now](const auto& one) { return now - one.second > new_snapshots_known_for; });
  for (const std::string& name : marked_texts(call.members, context.json(), as::new_name))
    if (known.size() < new_snapshots_max) known[name] = now;
}

// Among the members that have the template, by their free space above the last tenth. A draw,
// because all callers would take the emptiest at the same time.
ClusterId draw_member(Context& context) {
  const map::Map& map = context.map();
  const std::string wanted = context.json()["template"].text_or_empty();
  ClusterId chosen = map.cluster.id;
  // Another member may lack the tenant.
  if (!context.caller().tenant.empty()) return chosen;
  uint64_t sum = 0;
  for (const ClusterId id : map::directory_members(map)) {
    const auto* const news =
        context.core().shared<SystemKeeper>().news_of(map.system_members.at(id));
    if (news == nullptr || is_silent(context.core(), id)) continue;
    const Value& summary = news->summary;
    const auto& templates = summary["templates"].elements();
    const bool has_template =
        wanted.empty() || std::ranges::count(templates, wanted, &Value::text_or_empty) != 0;
    const int64_t room = summary["space"]["capacity"].integer_or_zero() / 10 * 9 -
                         summary["space"]["used"].integer_or_zero();
    if (!has_template || room <= 0 || summary["severity"].text_or_empty() == "critical") continue;
    sum += static_cast<uint64_t>(room);
    if (context.host().random.below(sum) < static_cast<uint64_t>(room)) chosen = id;
  }
  return chosen;
}

// The owner of each subject. What no member has is left to this one, which says so in the words of
// the call.
Task<Result<std::vector<ClusterId>>> find_owners(Context& context, const Call* call,
                                                 std::vector<std::string> subjects) {
  const Caller& caller = context.caller();
  std::vector<ClusterId> owners(subjects.size(), context.map().cluster.id);
  const auto here = [&context](const std::string& name) { return is_here(context.core(), name); };
  if (std::ranges::all_of(subjects, here) || !may_have_volumes_elsewhere(context.map(), caller))
    co_return owners;
  SP_CO_TRY(const auto place, wait_for_members(context));
  Status all_found;
  for (size_t i = 0; i < subjects.size(); ++i) {
    const Sought sought{subjects[i], caller.tenant, call->method == "POST",
                        has_spare_place(context), caller.role == Role::host ? caller.token_id : 0};
    SP_AWAIT_VALUE(const Result<ClusterId> owner, locate(context.core(), sought));
    if (owner.ok())
      owners[i] = *owner;
    else if (owner.error().code() == Code::not_found)
      all_found = owner.error();
    else
      co_return member_error(owner.error());
  }
  const auto span = std::ranges::minmax(owners);
  if (span.min == span.max || (call->has(reassigns_subjects) && !context.careful()))
    co_return owners;
  SP_CO_CHECK(all_found);
  co_return Error(
      Code::refused,
      fmt::format("these volumes are in several members, such as '{}' and "
                  "'{}': make a request for each member",
                  member_name(context.map(), span.min), member_name(context.map(), span.max)));
}

// It may be a repeated deletion, or one out of the trash. Neither may reach a namesake. A volume
// that was created here after the deleted one counts as its successor, as if it had not moved.
Task<Status> check_is_successor(Context& context, ClusterId owner, VolumeId trashed) {
  SP_CO_TRY(const auto place, wait_for_members(context));
  SP_AWAIT_VALUE(const auto id, ask_for_id(context.core(), owner, context.argument(0)));
  if (!id.ok()) co_return member_error(id.error());
  const bool is_successor = id->cluster == context.map().cluster.id && id->serial > trashed;
  if (is_successor && !context.json()["now"].boolean_or_false()) co_return {};
  co_return Error(Code::refused,
                  fmt::format("'{}' is in the trash here, and exists in '{}': name its member "
                              "with --in, or use its id",
                              context.argument(0), member_name(context.map(), owner)));
}

Reply run_in(Context& context, const Call* call, std::string path, ClusterId owner) {
  if (owner == context.map().cluster.id) SP_AWAIT_RETURN(run_at_owner(context, call, owner));
  if (call->has(reassigns_subjects)) SP_CO_CHECK(check_own_clients(context));
  SP_CO_CHECK(check_no_own_names(context, *call, owner));
  if (const auto* const trashed = call->has(deletes_subject) ? trashed_argument(context) : nullptr)
    SP_AWAIT_CHECK(check_is_successor(context, owner, trashed->volume));
  SP_AWAIT(Response response, pass_to_owner(context, owner, path, to_json(context.json())));
  if (response.status == 200 && call->has(takes_snapshot) && !context.careful())
    note_new_snapshot(context, *call);
  co_return response;
}

// Owner by owner. The first failure ends the request. This member goes first, because it refuses
// the names that nobody has.
Reply reassign_in_parts(Context& context, std::string path, std::vector<ClusterId> owners) {
  SP_CO_CHECK(check_own_clients(context));
  const Value::Array& all = reassign_items(context.json()).elements();
  std::map<ClusterId, Value::Array> left;
  for (size_t i = 0; i < all.size(); ++i) left[owners[i]].push_back(all[i]);
  for (bool has_begun = false;; has_begun = true) {
    const ClusterId self = context.map().cluster.id;
    const ClusterId owner = left.contains(self) ? self : left.begin()->first;
    const std::string json = with_reassign_items(context.json(), left.extract(owner).mapped());
    SP_AWAIT(Response response, pass_to_owner(context, owner, path, json));
    if (response.status != 200 && has_begun)
      co_return Error(
          Code::timed_out,
          fmt::format("a part of the change was made, and that in '{}' has failed with {}",
                      member_name(context.map(), owner), error_name_in(response)));
    if (response.status != 200 || left.empty()) co_return response;
  }
}

// Whether nothing was changed, and another member may have the subjects by now.
bool may_have_moved(const Context& context, const Result<ReplyBody>& reply) {
  if (reply.ok()) {
    const std::string error = reply->relayed ? error_name_in(*reply->relayed) : "";
    return error == names::does_not_exist || error == names::try_again;
  }
  const Code code = reply.error().code();
  return (code == Code::not_found || code == Code::transient) && !context.has_changed() &&
         context.is_obsolete();
}

Reply follow_subjects(Context& context, const Call* call, std::string path,
                      std::vector<std::string> subjects) {
  const Value json = context.json();
  const auto is_away = [&context](const std::string& name) {
    return !is_here(context.core(), name);
  };
  SP_AWAIT(std::vector<ClusterId> owners, find_owners(context, call, subjects));
  for (int routes = 1;; ++routes) {
    std::vector<std::string> present = subjects;
    std::erase_if(present, is_away);
    context.is_obsolete = [present, is_away] { return std::ranges::any_of(present, is_away); };
    const bool is_split = std::ranges::count(owners, owners[0]) != std::ssize(owners);
    SP_AWAIT_VALUE(auto reply, is_split ? reassign_in_parts(context, path, owners)
                                        : run_in(context, call, path, owners[0]));
    if (routes == routes_max || !may_have_moved(context, reply)) co_return reply;
    context.end_turn();
    context.set_json(json);
    const std::vector<ClusterId> asked = owners;
    SP_AWAIT(owners, find_owners(context, call, subjects));
    if (reply.ok() && owners == asked) co_return reply;
  }
}

Reply route_by_request(Context& context, const Call* call, std::string path) {
  std::vector<std::string> subjects = subjects_of(context, *call);
  if (call->has(chooses_member) && !context.json()["cluster"].is_null()) {
    Value json = context.json();
    const std::string name = json["cluster"].text_or_empty();
    std::erase_if(*json.object(), [](const auto& member) { return member.first == "cluster"; });
    context.set_json(std::move(json));
    if (name != "any") {
      SP_TRY(const map::SystemMember* const member, named_member(context, name));
      return run_in(context, call, path, member->id);
    }
    if (subjects.empty()) return run_in(context, call, path, draw_member(context));
  }
  if (subjects.empty()) return run_at_owner(context, call, context.map().cluster.id);
  return follow_subjects(context, call, path, std::move(subjects));
}

// If the name is taken, the member that has it compares the settings.
Reply create_or_compare(Context& context, const Call* call, std::string path) {
  SP_AWAIT_VALUE(auto reply, route_by_request(context, call, path));
  const bool is_taken = reply.ok()
                            ? reply->relayed && error_name_in(*reply->relayed) == names::exists
                            : reply.error().code() == Code::exists;
  const std::vector<std::string> given = marked_texts(call->members, context.json(), as::new_name);
  if (!is_taken || given.empty()) co_return reply;
  context.end_turn();
  SP_AWAIT(const std::vector<ClusterId> owners, find_owners(context, call, given));
  SP_AWAIT_RETURN(run_in(context, call, path, owners.front()));
}

}  // namespace

Reply route_call(Context& context, const Call* call, std::string path) {
  if (call->has(lists_all_members))
    return may_have_volumes_elsewhere(context.map(), context.caller()) ? gather_list(context, path)
                                                                       : call->run(context);
  const Value& cluster = context.json()["cluster"];
  const bool may_be_anywhere = cluster.is_null() || cluster.text_or_empty() == "any";
  if (context.is_exist_ok() && call->has(chooses_member) && may_be_anywhere)
    return create_or_compare(context, call, std::move(path));
  return route_by_request(context, call, std::move(path));
}

bool updates_new_snapshot(Context& context, const Call& call) {
  if (!call.has(updates_snapshot) || context.careful() || context.request().member) return false;
  const auto& known = context.core().shared<SnapshotsElsewhere>();
  const auto found = known.find(context.argument(0));
  return found != known.end() &&
         context.host().clock.now() - found->second <= new_snapshots_known_for;
}

Reply run_at_owner(Context& context, const Call* call, ClusterId asker) {
  Core& core = context.core();
  const bool is_own = asker == core.map().cluster.id;
  context.set_asker(asker);
  if (call->has(deletes_subject) && !is_own && context.careful())
    context.note(
        fmt::format("it was in member '{}'", member_name(core.map(), core.map().cluster.id)));
  for (const std::string& name : sources_named(context, *call))
    if (!is_own && core.map().shadows.contains(name))
      co_return Error(Code::refused,
                      fmt::format("the name '{}' has existed twice: use the id", name));
  if (call->has(reassigns_subjects)) SP_AWAIT_CHECK(translate_clients(context, call, asker));
  if (call->has(deletes_subject) && is_own) SP_AWAIT_CHECK(shadow_before_deletion(context));
  std::vector<io::AtExit> claims;
  SP_AWAIT_CHECK(claim_names(context, new_names_of(context, *call), claims));
  if (!core.active())
    co_return Error(Code::transient,
                    "this management service has ceased to be the active one meanwhile");
  SP_AWAIT_VALUE(auto reply, call->run(context));
  // The command may still be agreed.
  if (!reply.ok() && reply.error().code() == Code::timed_out && !claims.empty())
    core.tasks.add(core.delay(claim_outlasts_timeout), [kept = std::move(claims)](Nothing) {});
  co_return reply;
}

}  // namespace sp::mgmt
