#include "backup/volumecare/requests.h"

namespace sp::keeper {

Task<Result<api::Bucket>> read_bucket(api::AsyncClient& client, std::string name) {
  SP_AWAIT_VALUE(Result<api::Bucket> bucket, client.call(api::BucketList{std::move(name)}));
  if (!bucket.ok() && bucket.error().code() == Code::not_found) co_return api::Bucket();
  co_return std::move(bucket);
}

care::Row row_of(api::ListedVolume listed) {
  care::Row row{.serial = listed.id,
                .name = std::move(listed.name),
                .global_id = std::move(listed.global_id),
                .template_name = std::move(listed.template_name),
                .size_bytes = listed.size_bytes,
                .created_s = listed.created_s,
                .delete_at_s = listed.delete_at_s,
                .older_than_loss = listed.older_than_loss,
                .stands_on_loss = listed.stands_on_loss,
                .tenant = {std::move(listed.tenant), listed.tenant_generation},
                .locked_s = listed.locked_s};
  while (!listed.tags.empty())
    row.tags.insert(row.tags.end(), listed.tags.extract(listed.tags.begin()));
  row.limits = care::limits_text(listed.iops.text_or_empty(), listed.bandwidth.text_or_empty(),
                                 listed.limit_type, std::to_string(listed.guaranteed_iops),
                                 listed.fine_limits);
  return row;
}

api::SeenVolume as_seen(const care::Row& row, bool is_snapshot) {
  return {
      row.global_id, row.name, is_snapshot, row.delete_at_s, {row.tags.begin(), row.tags.end()}};
}

api::VolumesGroupSnapshot take_point(const care::Take& take, const care::Tags& more,
                                     int64_t delete_after_s) {
  std::vector<api::VolumesGroupSnapshot::Item> items;
  items.reserve(take.items.size());
  for (const care::Take::Item& item : take.items)
    items.push_back({"~" + item.volume_id, item.name, {item.tags.begin(), item.tags.end()}});
  api::VolumesGroupSnapshot group{.volumes = std::move(items), .tags = {more.begin(), more.end()}};
  if (delete_after_s != 0) group.expiry.after_s = delete_after_s;
  return group;
}

api::SnapshotUpdate tag_snapshot(const std::string& global_id, const Pairs& tags) {
  return {.snapshot = "~" + global_id, .tags = tags};
}

api::VolumeUpdate tag_volume(const std::string& global_id, const Pairs& tags) {
  return {.volume = "~" + global_id, .tags = tags};
}

api::SpPurge purge_snapshots(const std::vector<care::Row>& snapshots) {
  std::vector<api::SeenVolume> seen;
  seen.reserve(snapshots.size());
  for (const care::Row& snapshot : snapshots) seen.push_back(as_seen(snapshot, true));
  return {.volumes = std::move(seen)};
}

}  // namespace sp::keeper
