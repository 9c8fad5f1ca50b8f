// Calls about snapshots at other sites. Management has no link to them: it leaves a wish for
// `sp-replicate run` (sites/errands.h), and waits for what becomes of it.
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/backups.h"
#include "cluster/map/owner.h"
#include "mgmt/calls/sites.h"
#include "mgmt/planning/policy.h"
#include "mgmt/planning/settings.h"

namespace sp::mgmt {

namespace {

// Several runs of the timer, and less than clients wait.
constexpr auto wish_patience = std::chrono::seconds(240);
constexpr size_t wishes_max = 4096;

using Wishes = std::map<std::string, std::string>;

// The run removes a wish that it has fulfilled, or puts the body of an API error in its place.
bool is_refused_wish(const std::string& stored) { return stored.starts_with(R"({"error")"); }

Error refusal_of_wish(const std::string& stored) {
  const Result<Value> body = parse_json(stored);
  const Value error = body.ok() ? (*body)["error"] : Value();
  return received_error(error["name"].text_or_empty(), error["descr"].text_or_empty());
}

Task<Status> wish_for(Context& context, Wishes wishes) {
  const auto stored = [&context]() -> const Wishes& {
    return pairs_of(context.map(), wishes_bucket);
  };
  Wishes changes = wishes;
  if (stored().size() >= wishes_max) {
    for (const auto& [key, text] : stored())  // refusals that nobody has waited for
      if (is_refused_wish(text) && changes.size() < 2 * SnapshotsRemoteUnexport::snapshots_max)
        changes.emplace(key, "");
    if (changes.size() == wishes.size())
      co_return error_named(names::busy, "too many wishes wait: does 'sp-replicate run' run?");
  }
  SP_CO_CHECK(context.check_may_wait());
  SP_AWAIT_CHECK(context.put_pairs(wishes_bucket, std::move(changes)));
  const auto is_settled = [&stored](const Wishes::value_type& wish) {
    return !stored().contains(wish.first) || is_refused_wish(stored().at(wish.first));
  };
  SP_AWAIT(const bool is_over,
           context.wait([&] { return std::ranges::all_of(wishes, is_settled); }, wish_patience));
  if (!is_over)
    co_return Error(Code::timed_out,
                    "it is not done yet, and 'sp-replicate run' goes on with it: ask again; "
                    "'sp-replicate site list' says when that ran last");
  for (const auto& [key, text] : wishes)
    if (stored().contains(key)) co_return refusal_of_wish(stored().at(key));
  co_return {};
}

Result<std::string> wish_key(const map::Map& map, const std::string& location, const char* verb,
                             std::string id) {
  if (id.starts_with('~')) id.erase(0, 1);
  if (!is_identity(id + ".0"))
    return Error(Code::invalid, fmt::format("{} is no global id", care::in_quotes(id)));
  SP_TRY(const Site site, site_named(map, location));
  if (site.can_be_called()) return fmt::format("{}/{}/{}", location, verb, id);
  return Error(
      Code::refused,
      fmt::format("location {} cannot be called: it has no bridge with a host key", location));
}

struct Wanted {
  std::string location, key, id, name, template_name;  // `id`: "~GLOBALID"
  std::map<std::string, std::string> tags;
};

Result<Wanted> wanted_by(Context& context, const SnapshotFromRemote& request, Fields& faults) {
  Wanted wanted{.location = request.location, .name = request.name, .tags = request.tags};
  wanted.template_name = wanted_template(faults, context.map(), request.placement, nullptr, "");
  SP_CHECK(faults.finish());
  SP_TRY(wanted.key, wish_key(context.map(), request.location, "fetch", request.remote_id));
  wanted.id = "~" + wanted.key.substr(wanted.key.rfind('/') + 1);
  if (!wanted.name.empty() && context.map().find_volume(wanted.name) != nullptr)
    return Error(Code::exists, fmt::format("'{}' exists already", wanted.name));
  return wanted;
}

Task<Status> fetch_wanted(Context& context, const Wanted& wanted, bool is_for_snapshot) {
  Json json;
  json.begin_object().put("template", wanted.template_name);
  if (is_for_snapshot) json.put("name", wanted.name).key("tags").raw(encode(wanted.tags));
  return wish_for(context, {{wanted.key, json.end_object().take()}});
}

// A cluster that was set up again gives out ids a second time. So a snapshot that was taken here
// is the one at the site only if it has gone there.
bool stands_for_copy_at(const map::Volume& snapshot, const std::string& location) {
  return snapshot.tags.contains(site_tag::origin) || is_shared_with(snapshot, location);
}

// A backup that has yet to go there, while the site is not known to have another one of that id.
bool is_on_its_way(const map::Map& map, const map::Volume& snapshot, const Wanted& wanted) {
  if (!snapshot.tags.contains(site_tag::to + wanted.location)) return false;
  const Wishes& lists = pairs_of(map, copies_bucket);
  if (!lists.contains(wanted.location)) return true;
  const auto heard = parse_json(lists.at(wanted.location));
  return !heard.ok() ||
         std::ranges::none_of((*heard)["snapshots"].elements(), [&](const Value& row) {
           return "~" + row["remoteId"].text_or_empty() == wanted.id;
         });
}

// A copy has an id of this cluster as well, which may be the wanted one by chance.
Result<const map::Volume*> with_wanted_id(Context& context, const Wanted& wanted) {
  auto found = context.snapshot(wanted.id);
  if (!found.ok() || "~" + global_id_of(identity_of(context.map(), **found)) == wanted.id)
    return found;
  return Error(Code::not_found, wanted.id + " is not here");
}

// Code::not_found: the site has to be asked.
Result<const map::Volume*> known_here(Context& context, const Wanted& wanted) {
  auto found = with_wanted_id(context, wanted);
  if (found.ok() && (stands_for_copy_at(**found, wanted.location) ||
                     is_on_its_way(context.map(), **found, wanted)))
    return found;
  const auto copies = copies_of(context.map(), wanted.id.substr(1));
  if (copies.size() == 1) return context.snapshot("~" + global_id(context.map(), copies[0]->id));
  if (!copies.empty())
    return Error(Code::refused, fmt::format("{} snapshots are copies of {}: clone one by its name",
                                            copies.size(), wanted.id));
  return Error(Code::not_found, wanted.id + " is not here");
}

Reply clone_wanted(Context& context, const Wanted& wanted) {
  auto snapshot = known_here(context, wanted);
  // The run has fetched nothing, because the original is here.
  if (!snapshot.ok() && snapshot.error().code() == Code::not_found)
    snapshot = with_wanted_id(context, wanted);
  SP_CHECK(snapshot);
  // Another site may have an unrelated tenant of the same name.
  const map::Map& map = context.map();
  const map::Owner owner = map::owner_from_tag(tag_of(**snapshot, map::owner_tag));
  const bool is_ours =
      identity_of(map, **snapshot).starts_with(location_id(map.cluster.id) + ".") &&
      map::check_has_owner(map, owner).ok();
  if (!is_ours && !owner.is_none() && context.careful())
    context.note(fmt::format("it does not get the tenant '{}' of its snapshot", owner.name));
  const map::CloneVolume clone{.snapshot = (*snapshot)->id,
                               .name = wanted.name,
                               .limits = (*snapshot)->limits,
                               .tags = wanted.tags,
                               .created_ms = context.time_ms(),
                               .tenant = is_ours ? owner.name : ""};
  return context.commit(clone);
}

Reply snapshots_remote_list(Context& context) {
  const map::Map& map = context.map();
  SP_TRY(const Sites sites, sites_in(map));
  std::multimap<std::string, const map::Volume*> local;  // by the id of the origin
  for (const auto& [id, row] : map.volumes)
    if (map::is_snapshot(map, id) && !map::is_in_trash(map, id))
      local.emplace(global_id_of(identity_of(map, row)), &row);
  Json json;
  json.begin_object().key("snapshots").begin_array();
  for (const auto& [location, text] : pairs_of(map, copies_bucket)) {
    if (!sites.contains(location)) continue;
    SP_TRY(const Value heard, parse_json(text));
    if (!heard["tooMany"].is_null())
      return Error(Code::refused,
                   fmt::format("location {0} has more snapshots for this cluster than "
                               "can be kept here: see 'sp-replicate list {0}'",
                               location));
    for (const Value& row : heard["snapshots"].elements()) {
      json.begin_object().put("location", location);
      for (const auto& [key, value] : row.members()) json.key(key).raw(to_json(value));
      const map::Volume* own = nullptr;
      for (auto [at, end] = local.equal_range(row["remoteId"].text_or_empty()); at != end; ++at)
        if (stands_for_copy_at(*at->second, location)) own = at->second;
      if (own != nullptr) json.put("localSnapshot", shown_name(map, *own));
      json.end_object();
    }
  }
  return json.end_array().end_object().take();
}

Reply snapshot_from_remote(Context& context, SnapshotFromRemote request, Fields& faults) {
  SP_CO_TRY(const Wanted wanted, wanted_by(context, request, faults));
  auto here = known_here(context, wanted);
  if (!here.ok()) {
    SP_AWAIT_CHECK(fetch_wanted(context, wanted, true));
    here = with_wanted_id(context, wanted);  // the run fetches nothing if the original is here
    if (known_here(context, wanted).ok() || !here.ok()) co_return context.ok();
  }
  co_return Error(Code::exists, fmt::format("{} is here already, as '{}'", wanted.id,
                                            shown_name(context.map(), **here)));
}

Reply volume_from_remote(Context& context, VolumeFromRemote request, Fields& faults) {
  SP_CO_TRY(const Wanted wanted, wanted_by(context, request, faults));
  if (!known_here(context, wanted).ok()) SP_AWAIT_CHECK(fetch_wanted(context, wanted, false));
  SP_AWAIT_RETURN(clone_wanted(context, wanted));
}

Reply snapshots_remote_unexport(Context& context, SnapshotsRemoteUnexport request) {
  Wishes wishes;
  for (const Value& element : request.snapshots.received.elements()) {
    Fields faults(element);
    const auto item = read_deferred<SnapshotsRemoteUnexport::Item>(faults);
    SP_CO_CHECK(faults.finish());
    SP_CO_TRY(const auto key, wish_key(context.map(), item.location, "expire", item.global_id));
    const int64_t at_s = item.date_s ? *item.date_s : context.time_ms() / 1000 + *item.after_s;
    wishes[key] = fmt::format(R"({{"at":{}}})", at_s);
  }
  SP_AWAIT_CHECK(wish_for(context, std::move(wishes)));
  co_return context.ok();
}

}  // namespace

CallRows remote_calls() {
  return {{{"GET", "SnapshotsRemoteList",
            "List the backups and exported snapshots at other sites, as of the last run of "
            "sp-replicate(8).",
            needs(Role::viewer)},
           snapshots_remote_list},
          snapshot_from_remote,
          volume_from_remote,
          snapshots_remote_unexport};
}

}  // namespace sp::mgmt
