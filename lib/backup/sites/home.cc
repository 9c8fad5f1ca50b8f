#include "backup/sites/home.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/client.h"
#include "api/fields.h"
#include "backup/stream/catalogue.h"
#include "backup/volumecare/premises.h"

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
Done unless_gone(Done done) {
  return [done = std::move(done)](const Status& status) {
    done(status.ok() || status.error().code() == Code::not_found ? Status() : status);
  };
}

}  // namespace

Home::Home(io::Host& host, CallApi api) : host_(host), api_(std::move(api)), again_(host.reactor) {}

std::string Home::id() const { return api::location_id(map().cluster.id); }
std::string Home::path_of(VolumeId volume) const { return "~" + api::global_id(map(), volume); }

void Home::get(const std::string& call, Gives<api::Value> answered) {
  api_(call, std::nullopt, life_.guard(std::move(answered)));
}

// It waits for the index, not for what it has changed: somebody else may have changed that again.
void Home::post(const std::string& call, const std::string& json, Done done) {
  api_(call, json, life_.guard([this, done = std::move(done)](const Result<api::Value>& answer) {
    if (!answer.ok()) return done(answer.error());
    const auto index = static_cast<uint64_t>((*answer)["generation"].integer_or_zero());
    until(
        "the map to have a change", [this, index] { return map().index >= index; }, done);
  }));
}

void Home::until(std::string what, std::function<bool()> holds, Done done) {
  const auto wait = waits_.insert(waits_.end(), {std::move(holds), std::move(done),
                                                 std::make_unique<io::Timer>(host_.reactor)});
  wait->deadline->arm(map_patience, [this, wait, what = std::move(what)] {
    const Done late = std::move(wait->done);
    waits_.erase(wait);
    late(Error(Code::timed_out, fmt::format("waited in vain for {}: see sp-status", what)));
  });
  changed();
}

void Home::changed() {
  if (waits_.empty() || std::exchange(looks_, true)) return;
  host_.reactor.post(life_.guard([this] {
    looks_ = false;
    std::vector<Done> over;
    waits_.remove_if([this, &over](Wait& wait) {
      if (!wait.holds()) return false;
      over.emplace_back(life_.guard(std::move(wait.done)));
      return true;
    });
    if (!waits_.empty()) again_.arm(index_interval, [this] { changed(); });
    for (const Done& done : over) done({});
  }));
}

void Home::read_bucket(const std::string& bucket, Gives<Pairs> pairs) {
  get("KV/List/" + bucket, [pairs = std::move(pairs)](const Result<api::Value>& answer) {
    if (answer.ok()) return pairs(pairs_of((*answer)["pairs"]));
    answer.error().code() == Code::not_found ? pairs(Pairs()) : pairs(answer.error());
  });
}

void Home::write_bucket(const std::string& bucket, const Pairs& pairs, Done done) {
  api::Json json;
  put_pairs(json.begin_object(), "set", pairs);
  const std::string body = json.end_object().take();
  post("KV/Set/" + bucket, body, [this, bucket, body, done = std::move(done)](const Status& set) {
    if (set.ok() || set.error().code() != Code::not_found) return done(set);
    post("KV/Create/" + bucket, "",
         [this, bucket, body, done](const Status&) { post("KV/Set/" + bucket, body, done); });
  });
}

void Home::read_site(const std::string& name, Gives<api::Site> site) {
  read_bucket(api::sites_bucket, [name, site = std::move(site)](const Result<Pairs>& pairs) {
    if (!pairs.ok()) return site(pairs.error());
    const auto text = pairs->find(name);
    if (text == pairs->end())
      return site(Error(Code::not_found,
                        fmt::format("there is no site {}: 'sp-replicate site set' makes one",
                                    care::in_quotes(name))));
    site(api::parse_site(name, text->second, fmt::format("{}/{}", api::sites_bucket, name)));
  });
}

void Home::read_policies(Gives<care::Config> config) {
  read_bucket(care::config_bucket, [config = std::move(config)](const Result<Pairs>& pairs) {
    if (!pairs.ok()) return config(pairs.error());
    const auto text = pairs->find(care::config_key);
    if (text == pairs->end()) return config(care::Config());
    config(care::parse_config(text->second, "the policies of sp-vcctl"));
  });
}

void Home::tag_snapshot(VolumeId snapshot, const Pairs& tags, Done done) {
  const map::Volume* const now = row(snapshot);
  if (now == nullptr || std::all_of(tags.begin(), tags.end(), [now](const auto& tag) {
        return api::tag_of(*now, tag.first) == tag.second;
      }))
    return until(
        "", [] { return true; }, std::move(done));
  api::Json json;
  put_pairs(json.begin_object(), "tags", tags);
  post("SnapshotUpdate/" + path_of(snapshot), json.end_object().take(),
       unless_gone(std::move(done)));
}

// What a user has made something else of stays: now, or before the deletion is agreed.
void Home::remove_volume(VolumeId volume, Done done) {
  const map::Volume* const seen = row(volume);
  if (seen == nullptr || !is_landing(*seen))
    return until(
        "", [] { return true; }, std::move(done));
  api::Json json;
  json.begin_object().put_boolean("now", true).key("volumes").begin_array();
  api::put_seen(json, row_of(map(), *seen), false).end_array().end_object();
  until(
      "a volume to be detached", [this, volume] { return !holds(volume); },
      [this, body = json.take(), done = std::move(done)](const Status&) {
        post("SpPurge", body, unless_gone(done));
      });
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

bool is_landing(const map::Volume& volume) {
  return volume.tags.contains(replicate::token_tag) &&
         volume.name.ends_with(replicate::landing_ending);
}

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
  return point.entity == word ||
         std::any_of(point.snapshots.begin(), point.snapshots.end(), [&](const care::Row& row) {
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
