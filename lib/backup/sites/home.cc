#include "backup/sites/home.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/stream/catalogue.h"
#include "backup/volumecare/requests.h"
#include "cluster/map/volume_guards.h"

namespace sp::sites {

namespace {

constexpr auto map_patience = std::chrono::seconds(60);
// Nobody is told when only the index of the map rises.
constexpr auto index_interval = std::chrono::milliseconds(5);

std::string point_key(const Pairs& tags, std::string_view site) {
  const auto entity = tags.find(care::tag::entity), slot = tags.find(care::tag::slot);
  if (entity == tags.end() || slot == tags.end()) return "";
  return fmt::format("point {} {} {}", site, care::entity_from_tag(entity->second), slot->second);
}

// What is gone needs no change.
Task<Status> unless_gone(Task<Status> change) {
  co_await change;
  const Status status = change.take();
  co_return status.ok() || status.error().code() == Code::not_found ? Status() : status;
}

}  // namespace

Home::Home(io::Host& host, api::AsyncClient& client)
    : host_(host), client_(client), waits_(host.reactor) {}

std::string Home::id() const { return api::location_id(map().cluster.id); }
std::string Home::path_of(VolumeId volume) const { return "~" + api::global_id(map(), volume); }

// It waits for the index, not for what it has changed: somebody else may have changed that again.
Task<Status> Home::change(api::EncodedCall call) {
  SP_AWAIT(api::Value answer, client_.send(call));
  SP_CO_TRY(const api::Changed made,
            api::decode_answer<api::Changed>({"POST", call.path, ""}, std::move(answer)));
  SP_AWAIT_RETURN(
      until("the map to have a change", [&] { return map().index >= made.generation; }));
}

Task<Status> Home::until(const char* what, std::function<bool()> holds) {
  const io::Instant deadline = host_.clock.now() + map_patience;
  while (!holds()) {
    if (host_.clock.now() >= deadline)
      co_return Error(Code::timed_out, fmt::format("waited in vain for {}: see sp-status", what));
    SP_AWAIT_DONE(io::best_effort(waits_.until(holds, index_interval)));
    SP_AWAIT_DONE(io::next_turn(host_.reactor));  // not inside the notice of a change
  }
  co_return {};
}

Task<Result<Pairs>> Home::read_bucket(std::string bucket) {
  SP_AWAIT(api::Bucket read, keeper::read_bucket(client_, std::move(bucket)));
  co_return std::move(read.pairs);
}

Task<Status> Home::write_bucket(std::string bucket, Pairs pairs) {
  const api::BucketSet request{bucket, std::move(pairs)};
  SP_AWAIT_VALUE(const Status set, change(request));
  if (set.ok() || set.error().code() != Code::not_found) co_return set;
  SP_AWAIT_DONE(io::best_effort(change(api::BucketCreate{bucket})));
  SP_AWAIT_RETURN(change(request));
}

Task<Result<api::Site>> Home::read_site(std::string name) {
  SP_AWAIT(const Pairs sites, read_bucket(api::sites_bucket));
  if (!sites.contains(name))
    co_return Error(Code::not_found,
                    fmt::format("there is no site {}: 'sp-replicate site set' makes one",
                                care::in_quotes(name)));
  co_return api::parse_site(name, sites.at(name), fmt::format("{}/{}", api::sites_bucket, name));
}

Task<Result<care::Config>> Home::read_policies() {
  SP_AWAIT(const Pairs pairs, read_bucket(care::config_bucket));
  if (!pairs.contains(care::config_key)) co_return care::Config();
  co_return care::parse_config(pairs.at(care::config_key), "the policies of sp-vcctl");
}

Task<Status> Home::tag_snapshot(VolumeId snapshot, const Pairs& tags) {
  const map::Volume* const now = row(snapshot);
  const auto is_set = [now](const auto& tag) { return api::tag_of(*now, tag.first) == tag.second; };
  if (now == nullptr || std::ranges::all_of(tags, is_set)) return Status();
  return unless_gone(change(keeper::tag_snapshot(api::global_id(map(), snapshot), tags)));
}

Task<Status> Home::tag_volume(VolumeId volume, const Pairs& tags) {
  return change(keeper::tag_volume(api::global_id(map(), volume), tags));
}

// What a user has made something else of stays: now, or before the deletion is agreed.
Task<Status> Home::remove_volume(VolumeId volume) {
  const map::Volume* const seen = row(volume);
  if (seen == nullptr || !is_landing(*seen)) co_return {};
  const api::SpPurge purge{.volumes = std::vector{keeper::as_seen(row_of(map(), *seen), false)},
                           .now = true};
  SP_AWAIT_DONE(io::best_effort(until("a volume to be detached", [&] { return !holds(volume); })));
  SP_AWAIT_RETURN(unless_gone(change(purge)));
}

const map::Volume* Home::row(VolumeId id) const {
  const auto at = map().volumes.find(id);
  return at == map().volumes.end() || !api::is_shown(map(), id) ? nullptr : &at->second;
}

std::vector<const map::Volume*> Home::indexed(const std::string& key) {
  const auto& volumes = map().volumes;
  for (auto at = volumes.upper_bound(indexed_to_); at != volumes.end(); ++at) {
    const map::Volume& volume = at->second;
    indexed_to_ = volume.id;
    const auto token = api::tag_of(volume, replicate::token_tag);
    const auto from = api::tag_of(volume, api::site_tag::from);
    if (!token.empty() && !from.empty())
      index_.emplace(fmt::format("landing {} {}", from, token.substr(0, token.find(':'))),
                     volume.id);
    index_.emplace(api::identity_of(map(), volume), volume.id);
    if (std::string point = from.empty() ? "" : point_key(volume.tags, from); !point.empty())
      index_.emplace(std::move(point), volume.id);
  }
  std::vector<const map::Volume*> rows;
  for (auto at = index_.lower_bound(key); at != index_.end() && at->first == key; ++at)
    if (const map::Volume* const found = row(at->second)) rows.push_back(found);
  return rows;
}

const map::Volume* Home::snapshot(const std::string& identity, const std::string& site) {
  if (!api::is_identity(identity)) return nullptr;
  for (const map::Volume* found : indexed(identity))
    if (map::is_snapshot(map(), found->id) && (site.empty() || api::is_shared_with(*found, site)))
      return found;
  return nullptr;
}

const map::Volume* Home::same_as(const care::Row& theirs) {
  const std::string identity(theirs.tag(api::site_tag::origin));
  if (!api::is_identity(identity)) return nullptr;
  const bool is_of_point = theirs.tags.contains(care::tag::slot);
  for (const map::Volume* found : indexed(identity)) {
    const bool is_plain_copy = found->tags.contains(api::site_tag::origin) &&
                               !found->tags.contains(api::site_tag::from) &&
                               !found->tags.contains(care::tag::slot);
    if (map::is_snapshot(map(), found->id) && !(is_of_point && is_plain_copy)) return found;
  }
  return nullptr;
}

const map::Volume* Home::landing(const std::string& identity, const std::string& site) {
  for (const map::Volume* found : indexed(fmt::format("landing {} {}", site, identity)))
    if (!map::is_snapshot(map(), found->id) && is_landing(*found)) return found;
  return nullptr;
}

std::vector<const map::Volume*> Home::companions(const Pairs& tags, const std::string& site) {
  return indexed(point_key(tags, site));
}

bool is_landing(const map::Volume& volume) { return map::is_being_received(volume); }

care::Row row_of(const map::Map& map, const map::Volume& volume) {
  const auto lineage = map.lineages.find(volume.id);
  return {.serial = volume.id,
          .name = api::shown_name(map, volume),
          .global_id = api::global_id(map, volume.id),
          .template_name = volume.template_name,
          .size_bytes = volume.size_bytes,
          .created_s = std::max<int64_t>(volume.created_ms, 0) / 1000,
          .delete_at_s =
              lineage == map.lineages.end() ? 0 : std::max<int64_t>(lineage->second.delete_at_s, 0),
          .tags = {volume.tags.begin(), volume.tags.end()},
          .tenant = map::owner_named(map, volume.tenant)};
}

care::Points points_in(const map::Map& map, const std::function<bool(const map::Volume&)>& chosen) {
  std::vector<care::Row> rows;
  const std::string slot = care::tag::slot;
  for (const auto& [id, volume] : map.volumes)
    if (volume.tags.contains(slot) && map::is_snapshot(map, id) && api::is_shown(map, id) &&
        chosen(volume))
      rows.push_back(row_of(map, volume));
  return care::points_of(std::move(rows));
}

care::Estate own_estate(const map::Map& map, care::Config config, VolumeId horizon) {
  std::vector<care::Row> volumes, snapshots;
  const std::string slot = care::tag::slot, origin = care::tag::origin;
  for (const auto& [id, row] : map.volumes) {
    if (!api::is_shown(map, id)) continue;
    if (!map::is_snapshot(map, id))
      volumes.push_back(row_of(map, row));
    else if (id <= horizon && row.tags.contains(slot) && !row.tags.contains(origin))
      snapshots.push_back(row_of(map, row));
  }
  return care::estate_of(std::move(config), std::move(volumes), std::move(snapshots));
}

bool is_called(const care::Point& point, const std::string& word) {
  const auto stem = [](std::string_view name) { return name.substr(0, name.find('+')); };
  if (word.find('=') != std::string::npos && stem(word) != stem(point.entity)) return false;
  return point.entity == word || std::ranges::any_of(point.disks(), [&](const care::Row& row) {
           return care::volume_name_of(row) == word ||
                  std::ranges::count(care::names_for(point.entity, row), word) != 0;
         });
}

std::string kept_there(const care::Policy& policy) {
  return fmt::format("{} {}", policy.remote_keep.last, fmt::join(policy.remote_keep.periods, " "));
}

void put_pairs(api::Json& json, std::string_view key, const Pairs& pairs) {
  json.key(key).begin_object();
  for (const auto& [name, value] : pairs) json.put(name, value);
  json.end_object();
}

Pairs pairs_of(const api::Value& object) {
  Pairs pairs;
  for (const auto& [name, value] : object.members()) pairs.emplace(name, value.text_or_empty());
  return pairs;
}

}  // namespace sp::sites
