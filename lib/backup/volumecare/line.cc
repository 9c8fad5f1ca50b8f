#include "backup/volumecare/line.h"

#include <algorithm>

#include "backup/volumecare/premises.h"
#include "backup/volumecare/sections.h"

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

// The tag may be another site's word: what is no number is left out, so that the volume is made.
void put_limits_of(api::Json& json, const care::Row& snapshot) {
  std::string text(snapshot.tag(care::tag::limits));
  std::replace(text.begin(), text.end(), ':', ' ');
  const std::vector<std::string> words = care::words_of(text);
  if (words.size() < 4 || (words[2] != "total" && words[2] != "perGiB")) return;
  json.put("limitType", words[2]);
  for (const auto& [member, word] :
       {std::pair{"iops", words[0]}, {"bw", words[1]}, {"guaranteedIops", words[3]}}) {
    const auto number = api::parse_json(word);
    if (word != "0" && number.ok() && (number->integer() != nullptr || number->real() != nullptr))
      json.key(member).raw(word);
  }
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

Call clone_snapshot(const care::Row& snapshot, const std::string& name, const care::Tags& tags,
                    const std::string& tenant) {
  api::Json json;
  json.begin_object().put("parent", "~" + snapshot.global_id);
  if (!name.empty()) json.put("name", name);
  if (!tenant.empty()) json.put("tenant", tenant);
  put_limits_of(json, snapshot);
  return post("VolumeCreate", put_texts(json, "tags", tags).end_object().take());
}

Call revert_volume(const std::string& global_id, const std::string& snapshot_id) {
  api::Json json;
  return post("VolumeRevert/~" + global_id,
              json.begin_object().put("toSnapshot", "~" + snapshot_id).end_object().take());
}

}  // namespace sp::keeper
