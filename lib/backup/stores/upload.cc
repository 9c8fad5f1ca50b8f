#include "backup/stores/upload.h"

#include <algorithm>

#include "backup/sites/transfer.h"
#include "platform/base/planted.h"

namespace sp::stores {

namespace {

// The increments of an almost empty volume soon outgrow it, by their headers alone.
constexpr uint64_t outgrown_bytes_min = 1U << 20;

bool can_extend(const Index& index, const PointFile& next, int64_t time_s,
                const ChainLimits& limits) {
  const auto is_damaged = [&index](const std::string& id) { return index.is_damaged(id); };
  return (std::ranges::none_of(next.chain, is_damaged) ||
          SP_PLANTED_BUG(stores_builds_on_damage)) &&
         next.chain.size() <= increments_max &&
         next.increment_bytes <= limits.stretch * std::max(next.full_bytes, outgrown_bytes_min) &&
         std::abs(time_s - next.full_time_s) < limits.stretch * limits.age_s;
}

Upload full_upload(const LocalPoint& local) {
  Upload upload{local};
  upload.file.full_time_s = local.point.time_s;
  for (size_t i = 0; i < local.identities.size(); ++i) {
    upload.parcels.push_back({static_cast<VolumeId>(local.point.snapshots[i].serial)});
    upload.file.snapshots.push_back({local.identities[i]});
  }
  return upload;
}

// A volume that is new, or that has moved to another template, gets no base.
void build_on(Upload& upload, sites::Home& home, const care::Point& parent, PointFile chain) {
  chain.snapshots = upload.file.snapshots;
  bool has_base = false;
  for (size_t i = 0; i < upload.parcels.size(); ++i) {
    const care::Row* const before =
        parent.of_volume(care::mark_of_snapshot(upload.local.point.snapshots[i]));
    if (before == nullptr) continue;
    const map::Volume* const base = home.row(static_cast<VolumeId>(before->serial));
    const map::Volume* const snapshot = home.row(upload.parcels[i].snapshot);
    if (base == nullptr || snapshot == nullptr || !sites::can_compare(*snapshot, *base)) continue;
    upload.parcels[i].base = base->id;
    chain.snapshots[i].base = api::identity_of(home.map(), *base);
    has_base = has_base || i < upload.local.point.disks().size();
  }
  if (has_base) upload.file = std::move(chain);
}

void continue_after(Upload& upload, const std::vector<Objects>& listings) {
  // An interrupted `run --full` stays a full copy.
  for (size_t i = 0; i < listings.size(); ++i)
    if (upload.parcels[i].base != 0 && !longest_progress(listings[i], "").empty())
      upload = full_upload(upload.local);
  for (size_t i = 0; i < listings.size(); ++i) {
    std::vector<PartName>& parts = upload.file.snapshots[i].parts;
    parts = longest_progress(listings[i], upload.file.snapshots[i].base);
    while (!parts.empty() && parts.back().end > upload.local.point.snapshots[i].size_bytes)
      parts.pop_back();
  }
}

// A part that was being written can have its full size and still lack content. Such parts are the
// last ones. Those of earlier attempts were read when the next attempt began.
Task<Status> drop_unfinished_parts(Index& index, StoredSnapshot& snapshot) {
  std::vector<PartName>& parts = snapshot.parts;
  if (SP_PLANTED_BUG(stores_resumes_unread)) co_return {};
  for (size_t i = parts.size() - std::min(parts.size(), puts_at_once); i < parts.size(); ++i) {
    SP_AWAIT_VALUE(const auto content, get_part(index, snapshot.identity, parts[i]));
    if (content.ok()) continue;
    if (!is_of_one_object(content.error())) co_return content.error();
    parts.resize(is_withheld(content.error()) ? 0 : i);  // older parts are archived, too
  }
  co_return {};
}

}  // namespace

const char* Upload::how() const {
  return file.stored_bytes() != 0 ? "resumed" : is_full() ? "full" : "increment";
}

std::vector<PartName> longest_progress(const Objects& objects, const std::string& base) {
  std::vector<PartName> all;
  for (const Object& object : objects)
    if (PartName part; part.from_text(object.name))
      if (part.base == base && part.size_bytes == object.size_bytes) all.push_back(part);
  std::ranges::sort(all, {}, [](const PartName& part) {
    return std::tie(part.start, part.attempt, part.number);
  });
  // The parts that lead back to the beginning, by their end and their link.
  std::map<std::pair<uint64_t, uint32_t>, size_t> connected;
  bool is_connected = false;
  for (size_t i = 0; i < all.size(); ++i) {
    const PartName& part = all[i];
    is_connected = part.number == 0
                       ? part.start == 0 || connected.contains({part.start, part.after})
                       : is_connected && part.follows(&all[i - 1]);
    if (is_connected && part.end > part.start) connected[{part.end, part.link()}] = i;
  }
  std::vector<PartName> parts;
  if (connected.empty()) return parts;
  for (auto next = connected.rbegin()->first; next.first != 0;) {
    const size_t last = connected.at(next);
    for (size_t back = 0; back <= all[last].number; ++back) parts.push_back(all[last - back]);
    next = {parts.back().start, parts.back().after};
  }
  std::ranges::reverse(parts);
  return parts;
}

Task<Result<Upload>> plan_upload(sites::Home& home, Index& index, ChainLimits limits,
                                 LocalPoint local, std::optional<LocalPoint> parent) {
  Upload upload = full_upload(local);
  if (parent && index.with_key(parent->key) != nullptr) {
    const std::string id = index.with_key(parent->key)->name.id;
    SP_AWAIT_VALUE(auto file, index.get_point(id));
    if (!file.ok() && !is_of_one_object(file.error())) co_return file.error();
    if (file.ok()) file->chain.push_back(id);
    if (file.ok() && can_extend(index, *file, local.point.time_s, limits))
      build_on(upload, home, parent->point, *file);
  }
  if (local.sent != sent::begun) co_return upload;
  std::vector<Objects> listings;
  for (const std::string& identity : local.identities) {
    SP_AWAIT(listings.emplace_back(), index.store().list(data_folder(index.cluster(), identity),
                                                         ObjectStore::Depth::all_files));
  }
  continue_after(upload, listings);
  co_return upload;
}

Task<Result<uint64_t>> upload_point(sites::Home& home, Index& index, std::string store,
                                    Upload upload, PartOptions options, Progress progress) {
  const care::Point& point = upload.local.point;
  PointFile& file = upload.file;
  SP_CO_CHECK(sites::check_not_outdated(home, upload.parcels));
  SP_AWAIT_CHECK(tag_as_sent(home, point, store, sent::begun));
  for (StoredSnapshot& snapshot : file.snapshots)
    SP_AWAIT_CHECK(drop_unfinished_parts(index, snapshot));
  const uint64_t bytes_before = file.stored_bytes();
  uint64_t done = 0, total = 0;
  for (const care::Row& row : point.snapshots) total += row.size_bytes;
  const auto moved = [&](uint64_t offset) { progress(point.entity, done + offset, total); };
  for (size_t i = 0; i < upload.parcels.size(); ++i) {
    StoredSnapshot& snapshot = file.snapshots[i];
    upload.parcels[i].start = snapshot.parts.empty() ? 0 : snapshot.parts.back().end;
    auto sink =
        make_part_writer(home.host(), index.store(),
                         data_folder(index.cluster(), snapshot.identity), options, snapshot, moved);
    SP_AWAIT_CHECK(sites::send_stream(home, upload.parcels[i], std::move(sink)));
    done += snapshot.size_bytes;
  }
  // The reads may have waited for a disk until its loss was accepted.
  SP_CO_CHECK(sites::check_not_outdated(home, upload.parcels));
  (upload.is_full() ? file.full_bytes : file.increment_bytes) += file.stored_bytes();
  file.stored_s = home.now_s();
  uint64_t serial = 0;
  if (upload.newer_serial != 0) {
    file.stored_s = std::clamp<int64_t>(point.time_s, 1, file.stored_s);
    serial = std::min(static_cast<uint64_t>(file.stored_s), upload.newer_serial - 1);
  }
  SP_AWAIT_CHECK(index.add_point(
      {serial, name_label(point.entity), name_label(point.slot), upload.local.key}, file));
  SP_AWAIT_CHECK(tag_as_sent(home, point, store, sent::stored));
  co_return file.stored_bytes() - bytes_before;
}

}  // namespace sp::stores
