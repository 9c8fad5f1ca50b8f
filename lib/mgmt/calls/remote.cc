// Calls about snapshots at other sites. Management has no link to them: it leaves a wish for
// `sp-replicate run` (sites/errands.h), and waits for what becomes of it.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/owner.h"
#include "mgmt/calls/sites.h"
#include "mgmt/policy.h"

namespace sp::api {

namespace {

// Several runs of the timer, and less than clients wait.
constexpr auto wish_patience = std::chrono::seconds(240);
constexpr size_t wishes_max = 4096, wishes_per_request_max = 256;

using Wishes = std::map<std::string, std::string>;

const Wishes& pairs_in(const map::Map& map, const char* bucket) {
  static const Wishes none;
  const auto at = map.buckets.find(bucket);
  return at == map.buckets.end() ? none : at->second.pairs;
}

// The run takes a wish away, or puts an error in its place.
void wish_for(const ContextPtr& context, const Wishes& wishes, std::function<void(Context&)> then) {
  const Wishes& before = pairs_in(context->map(), wishes_bucket);
  map::SetBucket set{.name = wishes_bucket, .set = wishes};
  if (before.size() >= wishes_max)  // refusals that nobody has waited for
    for (const auto& [key, text] : before)
      if (text.starts_with(R"({"error")") && set.set.size() < 2 * wishes_per_request_max)
        set.set.emplace(key, "");
  if (before.size() >= wishes_max && set.set.size() == wishes.size())
    return context->fail(names::busy, "too many wishes wait: does 'sp-replicate run' run?");
  if (!context->may_wait()) return;
  Context* const raw = context.get();  // it outlives the wait
  const auto settled = [raw, wishes] {
    const Wishes& now = pairs_in(raw->map(), wishes_bucket);
    return std::none_of(wishes.begin(), wishes.end(), [&now](const auto& wish) {
      const auto at = now.find(wish.first);
      return at != now.end() && !at->second.starts_with(R"({"error")");
    });
  };
  const auto tell = [raw, wishes, then = std::move(then)](bool over) {
    if (!over)
      return raw->fail(names::timeout,
                       "it is not done yet, and 'sp-replicate run' goes on with it: ask again; "
                       "'sp-replicate site list' says when that ran last");
    const Wishes& now = pairs_in(raw->map(), wishes_bucket);
    for (const auto& [key, text] : wishes) {
      const auto left = now.contains(key) ? parse_json(now.at(key)) : Result<Value>(Value());
      if (left.ok() && left->is_null()) continue;
      const Value error = left.ok() ? (*left)["error"] : Value();
      const ErrorKind* const kind = error_kind(error["name"].text_or_empty());
      return raw->fail(kind == nullptr ? error_kind(Code::failed) : *kind,
                       error["descr"].text_or_empty());
    }
    then(*raw);
  };
  set_in_bucket(context, set, [raw, settled, tell] { raw->wait(settled, wish_patience, tell); });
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

Result<Wanted> read_wanted(Context& context, NameKind kind) {
  Fields fields(context.json());
  fields.require("remoteLocation");
  fields.require("remoteId");
  if (kind == NameKind::volume) fields.require("name");
  const auto location = fields.text("remoteLocation"), id = fields.text("remoteId");
  Wanted wanted{.location = location.value_or(""),
                .name = fields.name("name", kind).value_or(""),
                .tags = fields.tags("tags")};
  if (fields.boolean("export").value_or(false))
    fields.fault("export: only the other site can export its snapshots (SnapshotExport there)");
  if (const Policy policy(fields); !policy.empty())
    if (const map::Template* const row = choose_template(fields, context.map(), policy))
      wanted.template_name = row->name;
  SP_CHECK(fields.finish());
  SP_TRY(wanted.key, wish_key(context.map(), *location, "fetch", *id));
  wanted.id = "~" + wanted.key.substr(wanted.key.rfind('/') + 1);
  if (!wanted.name.empty() && context.map().find_volume(wanted.name) != nullptr)
    return Error(Code::exists, fmt::format("'{}' exists already", wanted.name));
  return wanted;
}

std::string fetch_wish(const Wanted& wanted, bool is_for_snapshot) {
  Json json;
  json.begin_object().put("template", wanted.template_name);
  if (is_for_snapshot) {
    json.put("name", wanted.name).key("tags").begin_object();
    for (const auto& [name, value] : wanted.tags) json.put(name, value);
    json.end_object();
  }
  return json.end_object().take();
}

// A cluster that was set up again gives out ids a second time. So a snapshot that was taken here
// is the one at the site only if it has gone there.
bool stands_for_copy_at(const map::Volume& snapshot, const std::string& location) {
  return snapshot.tags.contains(site_tag::origin) || is_shared_with(snapshot, location);
}

// A backup that has yet to go there, while the site is not known to have another one of that id.
bool is_on_its_way(const map::Map& map, const map::Volume& snapshot, const Wanted& wanted) {
  if (!snapshot.tags.contains(site_tag::to + wanted.location)) return false;
  const Wishes& lists = pairs_in(map, copies_bucket);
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

void clone_wanted(Context& context, const Wanted& wanted) {
  auto snapshot = known_here(context, wanted);
  // The run has fetched nothing, because the original is here.
  if (!snapshot.ok() && snapshot.error().code() == Code::not_found)
    snapshot = with_wanted_id(context, wanted);
  if (!snapshot.ok()) return context.fail(snapshot.error());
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
  context.command(clone, [self = context.shared_from_this()](uint64_t) { self->reply_ok(); });
}

Result<Wishes> read_expiries(Context& context) {
  Fields fields(context.json());
  fields.require("remoteSnapshots");
  const Value* const list = fields.find("remoteSnapshots");
  if (list != nullptr &&
      (list->elements().empty() || list->elements().size() > wishes_per_request_max))
    fields.fault(fmt::format("remoteSnapshots must be a list of 1 to {}", wishes_per_request_max));
  SP_CHECK(fields.finish());
  Wishes wishes;
  for (const Value& element : list->elements()) {
    Fields one(element);
    one.require("location");
    one.require("globalSnapshotId");
    const auto location = one.text("location"), id = one.text("globalSnapshotId");
    const auto after = one.number("deleteAfter", 0, UINT32_MAX);
    const auto date = one.number("targetDeleteDate", 0, uint64_t{1} << 40);
    if (after.has_value() == date.has_value())
      one.fault(
          "give deleteAfter or targetDeleteDate: a copy stays within reach until it is deleted");
    SP_CHECK(one.finish());
    SP_TRY(const std::string key, wish_key(context.map(), *location, "expire", *id));
    const uint64_t at_s = date ? *date : static_cast<uint64_t>(context.time_ms() / 1000) + *after;
    wishes[key] = fmt::format(R"({{"at":{}}})", at_s);
  }
  return wishes;
}

Result<std::string> remote_snapshots(const map::Map& map) {
  SP_TRY(const Sites sites, sites_in(map));
  std::multimap<std::string, const map::Volume*> local;  // by the id of the origin
  for (const auto& [id, row] : map.volumes)
    if (map::is_snapshot(map, id) && !map::is_in_trash(map, id))
      local.emplace(global_id_of(identity_of(map, row)), &row);
  Json json;
  json.begin_object().key("snapshots").begin_array();
  for (const auto& [location, text] : pairs_in(map, copies_bucket)) {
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

void snapshots_remote_list(const ContextPtr& context) {
  const auto text = remote_snapshots(context->map());
  text.ok() ? context->reply(*text) : context->fail(text.error());
}

void snapshot_from_remote(const ContextPtr& context) {
  const auto wanted = read_wanted(*context, NameKind::snapshot);
  if (!wanted.ok()) return context->fail(wanted.error());
  const auto refuse = [id = wanted->id](Context& call, const map::Volume& here) {
    call.fail(names::exists,
              fmt::format("{} is here already, as '{}'", id, shown_name(call.map(), here)));
  };
  if (const auto here = known_here(*context, *wanted); here.ok()) return refuse(*context, **here);
  wish_for(context, {{wanted->key, fetch_wish(*wanted, true)}},
           [refuse, wanted = *wanted](Context& over) {
             const auto original = with_wanted_id(over, wanted);
             const bool is_fetched = known_here(over, wanted).ok() || !original.ok();
             is_fetched ? over.reply_ok() : refuse(over, **original);
           });
}

void volume_from_remote(const ContextPtr& context) {
  const auto wanted = read_wanted(*context, NameKind::volume);
  if (!wanted.ok()) return context->fail(wanted.error());
  if (known_here(*context, *wanted).ok()) return clone_wanted(*context, *wanted);
  wish_for(context, {{wanted->key, fetch_wish(*wanted, false)}},
           [wanted = *wanted](Context& over) { clone_wanted(over, wanted); });
}

void snapshots_remote_unexport(const ContextPtr& context) {
  const auto wishes = read_expiries(*context);
  if (!wishes.ok()) return context->fail(wishes.error());
  wish_for(context, *wishes, [](Context& over) { over.reply_ok(); });
}

}  // namespace

CallRows remote_calls() {
  static constexpr Call rows[] = {
      {"GET", "SnapshotsRemoteList", snapshots_remote_list,
       "List the backups and exported snapshots at other sites, as of the last run of "
       "sp-replicate(8).",
       needs(Role::viewer)},
      {"POST", "SnapshotFromRemote", snapshot_from_remote, "Fetch a snapshot from another site.",
       needs(Role::volumes)},
      {"POST", "VolumeFromRemote", volume_from_remote,
       "Like SnapshotFromRemote, and create a volume from the fetched snapshot.",
       needs(Role::volumes)},
      {"POST", "SnapshotsRemoteUnexport", snapshots_remote_unexport,
       "Ask other sites to delete their copies of snapshots at a given time.", needs(Role::admin)},
  };
  return rows;
}

}  // namespace sp::api
