#include "mgmt/system/routing.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/bound_snapshots.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/permits.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/host_tokens.h"
#include "mgmt/system/keeper.h"
#include "mgmt/system/locator.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

constexpr int routes_max = 4;  // of one request, if its volume keeps moving

std::string_view call_name(const Call& call) { return call.path.substr(0, call.path.find('/')); }

bool is_deletion(const Call& call) {
  return call_name(call) == "VolumeDelete" || call_name(call) == "SnapshotDelete";
}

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
  const std::string_view name = call_name(call);
  const Value& json = context.json();
  std::vector<std::string> subjects;
  if (name == "SnapshotDeleteById") {
    const std::string& id = context.argument(0);
    subjects.push_back(id.starts_with('~') ? id : "~" + id);
  } else if (name == "VolumeCreate") {
    subjects.push_back(json[json["parent"].is_null() ? "baseOn" : "parent"].text_or_empty());
  } else if (name == "VolumeBackup") {
    subjects.push_back(json["volume"].text_or_empty());
  } else if (name == "VolumesGroupBackup") {
    for (const Value& item : json["volumes"].elements()) subjects.push_back(item.text_or_empty());
  } else if (name == "SnapshotExport" || name == "SnapshotUnexport") {
    subjects.push_back(json["snapshot"].text_or_empty());
  } else if (name == "VolumesGroupSnapshot" || is_reassign(call)) {
    for (const Value& item :
         (is_reassign(call) ? reassign_items(json) : json["volumes"]).elements())
      subjects.push_back(item[item["snapshot"].is_null() ? "volume" : "snapshot"].text_or_empty());
  } else if (name != "SpVolumeUndelete" &&
             (call.path.ends_with("{volume}") || call.path.ends_with("{snapshot}"))) {
    subjects.push_back(context.argument(0));
  }
  // The call refuses these.
  if (subjects.size() > limits::attachments_per_client_max || std::ranges::count(subjects, "") != 0)
    return {};
  return subjects;
}

std::set<std::string> new_names_of(Context& context, const Call& call) {
  const std::string_view name = call_name(call);
  const Value& json = context.json();
  std::set<std::string> names;
  if (name == "VolumeCreate" || name == "VolumeSnapshot" || name == "SpVolumeUndelete" ||
      name.ends_with("FromRemote"))
    names.insert(json["name"].text_or_empty());
  if (const auto* const row = name == "SpVolumeUndelete" ? trashed_argument(context) : nullptr) {
    if (json["name"].is_null()) names.insert(row->name);
    for (const VolumeId id : map::bound_in_trash(context.map(), row->volume))
      names.insert(context.map().trash.at(id).name);
  }
  if (name == "VolumeUpdate" || name == "SnapshotUpdate")
    names.insert(json["rename"].text_or_empty());
  if (name == "VolumesGroupSnapshot")
    for (const Value& item : json["volumes"].elements()) names.insert(item["name"].text_or_empty());
  if (names.size() > limits::attachments_per_client_max) return {};
  std::erase_if(names, [&](const std::string& one) {
    const bool is_valid =
        check_name(NameKind::volume, one).empty() || check_name(NameKind::snapshot, one).empty();
    return !is_valid || !may_give_name(context, one) || is_here(context.core(), one);
  });
  return names;
}

// One after the other, in the order of the names, so that two requests cannot wait for each other.
void claim_names(const ContextPtr& context, std::set<std::string> names,
                 std::shared_ptr<void> place, const std::function<void()>& then) {
  if (names.empty()) {
    place.reset();
    return then();
  }
  const std::string name = names.extract(names.begin()).value();
  claim_name(context->core(), name,
             [context, rest = std::move(names), place = std::move(place),
              then](const Result<std::shared_ptr<void>>& claim) {
               if (!claim.ok()) return fail_for_member(*context, claim.error());
               context->hold(*claim);
               claim_names(context, rest, place, then);
             });
}

// The Publisher needs seconds to find a name that exists twice. If it were deleted here before
// that, the same request would next reach the volume of the other member.
void shadow_before_deletion(const ContextPtr& context, const std::function<void()>& then) {
  const std::string& name = context->argument(0);
  if (name.starts_with('~') || !is_here(context->core(), name) ||
      context->map().shadows.contains(name))
    return then();
  const auto place = wait_for_members(*context);
  if (!place) return;
  find_namesake(context->core(), name, [context, place, then](ClusterId other) {
    // If the volume has moved during the search, the other member may have the same one.
    if (other == 0 || !is_here(context->core(), context->argument(0))) return then();
    context->command(map::ChangeShadows{.added = {{context->argument(0), other}}},
                     [then](uint64_t) { then(); });
  });
}

// The names in the request from which a volume gets its content. An id means the same everywhere.
std::vector<std::string> sources_named(const Context& context) {
  std::vector<std::string> names;
  for (const char* const key : {"toSnapshot", "parentName", "parent", "baseOn"}) {
    std::string name = context.json()[key].text_or_empty();
    if (!name.empty() && !name.starts_with('~')) names.push_back(std::move(name));
  }
  return names;
}

// A name that this member has, or had twice, means something else at the owner. True if it has
// refused the request.
bool refuse_own_names(Context& context, const Call& call, ClusterId owner) {
  const map::Map& map = context.map();
  for (const std::string& name : sources_named(context)) {
    if (!map.shadows.contains(name) && !context.snapshot(name).ok() && !context.volume(name).ok())
      continue;
    context.fail(names::refused,
                 fmt::format("'{}' means a volume or snapshot of this member, and the request is "
                             "for '{}': name one of that member by its id",
                             name, member_name(map, owner)));
    return true;
  }
  for (const std::string& name : new_names_of(context, call)) {
    if (!map.shadows.contains(name)) continue;
    context.fail(names::refused,
                 fmt::format("the name '{0}' has existed twice, and cannot mean a volume of '{1}' "
                             "here: choose another, or run 'sp-system names --clear {0}'",
                             name, member_name(map, owner)));
    return true;
  }
  return false;
}

constexpr auto new_snapshots_known_for = std::chrono::minutes(10);
constexpr size_t new_snapshots_max = 4096;

void note_new_snapshot(Context& context) {
  auto& known = context.core().snapshots_elsewhere;
  const io::Instant now = context.host().clock.now();
  std::erase_if(known,
                [now](const auto& one) { return now - one.second > new_snapshots_known_for; });
  const std::string name = context.json()["name"].text_or_empty();
  if (!name.empty() && known.size() < new_snapshots_max) known[name] = now;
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
    const auto* const news = context.core().system->news_of(map.system_members.at(id));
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

class Route : public std::enable_shared_from_this<Route> {
 public:
  Route(ContextPtr context, const Call& call, std::string_view path)
      : context_(std::move(context)), call_(call), path_(path) {}

  void start() {
    subjects_ = subjects_of(*context_, call_);
    if (call_name(call_) == "VolumeCreate" && !context_->json()["cluster"].is_null())
      return place();
    look_up();
  }

 private:
  ClusterId self() const { return context_->map().cluster.id; }

  void place() {
    Value json = context_->json();
    const std::string name = json["cluster"].text_or_empty();
    std::erase_if(*json.object(), [](const auto& member) { return member.first == "cluster"; });
    context_->set_json(std::move(json));
    if (name == "any") return subjects_.empty() ? go_to(draw_member(*context_)) : look_up();
    subjects_.clear();
    if (const map::SystemMember* const member = named_member(*context_, name)) go_to(member->id);
  }

  void look_up() {
    owners_.assign(subjects_.size(), self());
    missing_.reset();
    const auto here = [this](const std::string& name) { return is_here(context_->core(), name); };
    if (std::ranges::all_of(subjects_, here) ||
        !may_have_volumes_elsewhere(context_->map(), context_->caller()))
      return found();
    place_ = wait_for_members(*context_);
    if (place_) look_up(0);
  }

  // What no member has is left to this one, which says so in the words of the call.
  void look_up(size_t index) {
    if (index == subjects_.size()) {
      place_.reset();
      return found();
    }
    const Caller& caller = context_->caller();
    locate(context_->core(),
           {subjects_[index], caller.tenant, call_.method == "POST", has_spare_place(*context_),
            caller.role == Role::host ? caller.token_id : 0},
           [route = shared_from_this(), index](const Result<ClusterId>& owner) {
             if (!owner.ok() && owner.error().code() == Code::no_space)
               return route->context_->fail(names::busy, owner.error().message());
             if (!owner.ok() && owner.error().code() != Code::not_found)
               return fail_for_member(*route->context_, owner.error());
             if (owner.ok())
               route->owners_[index] = *owner;
             else
               route->missing_ = owner.error();
             route->look_up(index + 1);
           });
  }

  void found() {
    const std::set<ClusterId> owners(owners_.begin(), owners_.end());
    if (refusal_ && owners_ == refused_by_) return context_->end_elsewhere(*refusal_);
    refused_by_ = owners_;
    if (owners.size() <= 1) return go_to(owners.empty() ? self() : *owners.begin());
    const bool needs_one_member = !is_reassign(call_) || context_->careful();
    if (needs_one_member && missing_) return context_->fail(*missing_);
    if (needs_one_member)
      return context_->fail(names::refused,
                            fmt::format("these volumes are in several members, such as '{}' and "
                                        "'{}': make a request for each member",
                                        member_name(context_->map(), *owners.begin()),
                                        member_name(context_->map(), *owners.rbegin())));
    if (check_own_clients(*context_)) reassign_in_parts(owners);
  }

  void go_to(ClusterId owner) {
    if (owner == self()) return run_here();
    if (is_reassign(call_) && !check_own_clients(*context_)) return;
    if (refuse_own_names(*context_, call_, owner)) return;
    const map::Trashed* const trashed = is_deletion(call_) ? trashed_argument(*context_) : nullptr;
    if (trashed != nullptr) return delete_if_successor(owner, trashed->volume);
    pass_to(owner);
  }

  // It may be a repeated deletion, or one out of the trash. Neither may reach a namesake. A volume
  // that was created here after the deleted one counts as its successor, as if it had not moved.
  void delete_if_successor(ClusterId owner, VolumeId trashed) {
    const auto place = wait_for_members(*context_);
    if (!place) return;
    const auto judge = [route = shared_from_this(), place, owner,
                        trashed](const Result<map::GlobalId>& id) {
      Context& context = *route->context_;
      if (!id.ok()) return fail_for_member(context, id.error());
      const bool is_successor = id->cluster == route->self() && id->serial > trashed;
      if (is_successor && !context.json()["now"].boolean_or_false()) return route->pass_to(owner);
      context.fail(names::refused,
                   fmt::format("'{}' is in the trash here, and exists in '{}': name its member "
                               "with --in, or use its id",
                               context.argument(0), member_name(context.map(), owner)));
    };
    ask_for_id(context_->core(), owner, context_->argument(0), judge);
  }

  void pass_to(ClusterId owner) {
    pass_to_owner(context_, owner, path_, to_json(context_->json()),
                  [route = shared_from_this()](Response response) {
                    if (response.status == 200 && call_name(route->call_) == "VolumeSnapshot" &&
                        !route->context_->careful())
                      note_new_snapshot(*route->context_);
                    route->end_unless_moved(std::move(response));
                  });
  }

  void end_unless_moved(Response response) {
    const std::string error = error_name_in(response);
    const bool may_have_moved = error == names::does_not_exist || error == names::try_again;
    if (!may_have_moved || subjects_.empty() || ++routes_ == routes_max)
      return context_->end_elsewhere(std::move(response));
    refusal_ = std::move(response);
    look_up();
  }

  // The Context owns the two functions, so they must not own it.
  void run_here() {
    std::vector<std::string> present;
    for (const std::string& name : subjects_)
      if (is_here(context_->core(), name)) present.push_back(name);
    Context* const raw = context_.get();
    if (!present.empty() && routes_ + 1 < routes_max)
      context_->if_moved(
          [raw, present] {
            return !std::ranges::all_of(
                present, [raw](const std::string& name) { return is_here(raw->core(), name); });
          },
          [raw, &call = call_, path = path_, json = raw->json(), routes = routes_ + 1] {
            raw->set_json(json);
            const auto again = std::make_shared<Route>(raw->shared_from_this(), call, path);
            again->routes_ = routes;
            again->start();
          });
    run_at_owner(context_, call_, self());
  }

  // Owner by owner. The first failure ends the request. This member goes first, because it refuses
  // the names that nobody has.
  void reassign_in_parts(std::set<ClusterId> left, bool has_begun = false) {
    const ClusterId owner = left.contains(self()) ? self() : *left.begin();
    left.erase(owner);
    const Value::Array& all = reassign_items(context_->json()).elements();
    Value::Array items;
    for (size_t i = 0; i < all.size(); ++i)
      if (owners_[i] == owner) items.push_back(all[i]);
    pass_to_owner(
        context_, owner, path_, with_reassign_items(context_->json(), items),
        [route = shared_from_this(), left, has_begun, owner](Response response) {
          if (response.status != 200 && has_begun)
            return route->context_->fail(
                names::timeout,
                fmt::format("a part of the change was made, and that in '{}' has failed with {}",
                            member_name(route->context_->map(), owner), error_name_in(response)));
          if (response.status != 200 || left.empty())
            return route->end_unless_moved(std::move(response));
          route->reassign_in_parts(left, true);
        });
  }

  const ContextPtr context_;
  const Call& call_;
  const std::string path_;
  std::vector<std::string> subjects_;
  std::vector<ClusterId> owners_;  // of the subjects
  std::shared_ptr<void> place_;
  int routes_ = 0;
  std::optional<Error> missing_;     // a subject that no member has
  std::optional<Response> refusal_;  // of the last owners, which may be wrong by now
  std::vector<ClusterId> refused_by_;
};

}  // namespace

void route_call(const ContextPtr& context, const Call& call, std::string_view path) {
  if (!is_system_list(call)) return std::make_shared<Route>(context, call, path)->start();
  if (!may_have_volumes_elsewhere(context->map(), context->caller())) return call.run(context);
  gather_list(context, path);
}

bool updates_new_snapshot(Context& context, const Call& call) {
  if (call_name(call) != "SnapshotUpdate" || context.careful() || context.request().member)
    return false;
  const auto& known = context.core().snapshots_elsewhere;
  const auto found = known.find(context.argument(0));
  return found != known.end() &&
         context.host().clock.now() - found->second <= new_snapshots_known_for;
}

void run_at_owner(const ContextPtr& context, const Call& call, ClusterId asker) {
  context->set_asker(asker);
  const map::Map& map = context->map();
  if (is_deletion(call) && asker != map.cluster.id && context->careful())
    context->note(fmt::format("it was in member '{}'", member_name(map, map.cluster.id)));
  for (const std::string& name : sources_named(*context)) {
    if (asker != map.cluster.id && map.shadows.contains(name))
      return context->fail(names::refused,
                           fmt::format("the name '{}' has existed twice: use the id", name));
  }
  const auto run = [context, &call] { context->run(call); };
  if (is_reassign(call)) return translate_clients(context, call, asker, run);
  if (is_deletion(call) && asker == map.cluster.id) return shadow_before_deletion(context, run);
  std::set<std::string> names = new_names_of(*context, call);
  if (names.empty()) return run();
  if (auto place = wait_for_members(*context))
    claim_names(context, std::move(names), std::move(place), run);
}

}  // namespace sp::api
