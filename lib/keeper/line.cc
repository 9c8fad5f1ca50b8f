#include "keeper/line.h"

#include "api/premises.h"

namespace sp::keeper {

namespace {

api::Json& put_texts(api::Json& json, std::string_view name, const care::Tags& texts) {
  json.key(name).begin_object();
  for (const auto& [key, value] : texts) json.put(key, value);
  return json.end_object();
}

std::string with_tags(const care::Tags& tags) {
  api::Json json;
  return put_texts(json.begin_object(), "tags", tags).end_object().take();
}

const char* deletion(bool for_good) { return for_good ? R"({"now":true})" : ""; }

}  // namespace

Call get(std::string path, std::vector<std::string> members) {
  return {.path = std::move(path), .members = std::move(members)};
}

Call post(std::string path, std::string json) { return {std::move(path), true, std::move(json)}; }

Call set_pairs(const std::string& bucket, const care::Tags& pairs,
               std::optional<uint64_t> version) {
  api::Json json;
  put_texts(json.begin_object(), "set", pairs);
  if (version) json.put_number("runIfVersionIs", *version);
  return post("KV/Set/" + bucket, json.end_object().take());
}

Call take_point(const care::Take& take, const care::Tags& more, int64_t delete_after_s) {
  api::Json json;
  json.begin_object().key("volumes").begin_array();
  for (const care::Take::Item& item : take.items) {
    json.begin_object().put("volume", "~" + item.volume_id).put("name", item.name);
    put_texts(json, "tags", item.tags).end_object();
  }
  put_texts(json.end_array(), "tags", more);
  if (delete_after_s != 0) json.key("deleteAfter").number(delete_after_s);
  return post("VolumesGroupSnapshot", json.end_object().take());
}

Call tag_snapshot(const care::Row& snapshot, const care::Tags& tags) {
  return post("SnapshotUpdate/~" + snapshot.global_id, with_tags(tags));
}

Call tag_volume(const std::string& global_id, const care::Tags& tags) {
  return post("VolumeUpdate/~" + global_id, with_tags(tags));
}

Call purge_snapshots(const std::vector<care::Row>& snapshots, const BucketVersions& buckets,
                     bool for_good) {
  api::Json json;
  json.begin_object().put_boolean("now", for_good).key("volumes").begin_array();
  for (const care::Row& snapshot : snapshots) api::put_seen(json, snapshot, true);
  json.end_array().key("buckets").begin_object();
  for (const auto& [name, version] : buckets) json.put_number(name, version);
  return post("SpPurge", json.end_object().end_object().take());
}

Call delete_volume(const std::string& global_id, bool for_good) {
  return post("VolumeDelete/~" + global_id, deletion(for_good));
}

Call clone_snapshot(const care::Row& snapshot, const std::string& name, const care::Tags& tags) {
  api::Json json;
  json.begin_object().put("parent", "~" + snapshot.global_id);
  if (!name.empty()) json.put("name", name);
  return post("VolumeCreate", put_texts(json, "tags", tags).end_object().take());
}

Call revert_volume(const std::string& global_id, const std::string& snapshot_id) {
  api::Json json;
  return post("VolumeRevert/~" + global_id,
              json.begin_object().put("toSnapshot", "~" + snapshot_id).end_object().take());
}

}  // namespace sp::keeper
