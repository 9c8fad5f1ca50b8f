// The verbs by which a site looks at what is shared with it, and reads it.
#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/reading.h"
#include "backup/sites/server.h"

namespace sp::sites {

namespace {

constexpr size_t list_page_bytes = 512u << 10, kin_max = 4096;

std::vector<VolumeId> chosen_rows(Home& home, const std::string& site, const api::Value& json) {
  const map::Map& map = home.map();
  const std::string which = json["which"].text_or_empty(), entity = json["entity"].text_or_empty();
  const auto is_shared = [&site](const map::Volume& row) { return api::is_shared_with(row, site); };
  std::vector<VolumeId> ids;
  if (which == "others" || which == "one") {
    const std::string global_id = json["id"].text_or_empty();
    for (const auto& [id, row] : map.volumes) {
      if (!is_shared(row) || !map::is_snapshot(map, id)) continue;
      if (which == "one" ? api::global_id_of(api::identity_of(map, row)) == global_id
                         : !row.tags.contains(care::tag::slot) ||
                               row.tags.contains(api::site_tag::exported + site))
        ids.push_back(id);
    }
    return ids;
  }
  for (const auto& [id, series] : points_in(map, is_shared)) {
    const auto is_meant = [&entity](const care::Point& point) { return is_called(point, entity); };
    if (!entity.empty() && std::none_of(series.begin(), series.end(), is_meant)) continue;
    for (const care::Point& point : series) {
      if (which == "newest" && &point != care::newest_whole(series)) continue;
      for (const care::Row& row : point.snapshots) ids.push_back(static_cast<VolumeId>(row.serial));
    }
  }
  return ids;
}

// As care::row_of() reads it. About how many bytes that is.
size_t put_row(api::Json& json, const map::Map& map, const map::Volume& volume,
               const std::string& site) {
  const care::Row row = row_of(map, volume);
  Pairs tags = {{api::site_tag::origin, api::identity_of(map, volume)}};
  if (row.tag(care::tag::from) == site) tags.emplace(care::tag::from, site);
  size_t bytes = 1024;
  for (const auto& [name, value] : row.tags) {
    if ((name.starts_with("sp-") && name != api::site_tag::fetched) || bytes > list_page_bytes)
      continue;
    tags.emplace(name, value);
    bytes += name.size() + value.size() + 8;
  }
  json.begin_object().put_number("visibleVolumeId", row.serial).put("name", row.name);
  json.put("globalId", row.global_id).put_number("size", row.size_bytes);
  json.put_number("creationTimestamp", static_cast<uint64_t>(row.created_s));
  put_pairs(json.put_number("targetDeleteDate", static_cast<uint64_t>(row.delete_at_s)), "tags",
            tags);
  json.end_object();
  return bytes;
}

}  // namespace

Server::Reply Server::list(Question& question) {
  auto at = static_cast<size_t>(question.json["after"].integer_or_zero());
  if (at == 0) listed_ = chosen_rows(home_, site_.name, question.json);
  api::Json json;
  json.begin_object().key("snapshots").begin_array();
  for (size_t bytes = 0; at < listed_.size() && bytes < list_page_bytes; ++at)
    if (const map::Volume* const row = home_.row(listed_[at]))
      bytes += put_row(json, home_.map(), *row, site_.name);
  json.end_array().put_number("next", at < listed_.size() ? at : 0);
  return json.end_object().take();
}

Server::Reply Server::kin(Question& question) {
  SP_TRY(const map::Volume* const wanted, shared(question.text("snapshot")));
  std::vector<std::pair<uint32_t, const map::Volume*>> near;  // by how far apart they were made
  for (const auto& [id, row] : home_.map().volumes)
    if (id != wanted->id && can_compare(row, *wanted) && api::is_shared_with(row, site_.name) &&
        map::is_snapshot(home_.map(), id) && home_.row(id) != nullptr)
      near.emplace_back(std::max(id, wanted->id) - std::min(id, wanted->id), &row);
  std::stable_sort(near.begin(), near.end(),
                   [](const auto& a, const auto& b) { return a.first < b.first; });
  near.resize(std::min(near.size(), kin_max));
  api::Json json;
  json.begin_object().key("snapshots").begin_array();
  for (const auto& [distance, row] : near) json.text(api::identity_of(home_.map(), *row));
  return json.end_array().end_object().take();
}

Server::Reply Server::give(Question& question) {
  auto sink = link_.sink(question.number);  // letting go of it ends the caller's stream
  SP_CO_TRY(const io::AtExit slot, take_slot());
  SP_CO_TRY(const map::Volume* const row, shared(question.text("snapshot")));
  Parcel parcel{row->id, 0, static_cast<uint64_t>(question.json["start"].integer_or_zero())};
  if (!question.text("base").empty()) {
    SP_CO_TRY(const map::Volume* const base, shared(question.text("base")));
    parcel.base = base->id;
  }
  SP_AWAIT_CHECK(send_stream(home_, parcel, std::move(sink)));
  co_return "{}";
}

Server::Reply Server::digest(Question& question) {
  SP_CO_TRY(const io::AtExit slot, take_slot());
  SP_CO_TRY(const map::Volume* const row, shared(question.text("snapshot")));
  SP_AWAIT(const std::string sum, digest_of(home_, row->id, [this] { link_.busy(); }));
  co_return fmt::format(R"({{"digest":"{}"}})", sum);
}

}  // namespace sp::sites
