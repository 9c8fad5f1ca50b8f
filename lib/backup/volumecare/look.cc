#include "backup/volumecare/look.h"

#include <charconv>

#include "backup/volumecare/requests.h"
#include "backup/volumecare/store_config.h"
#include "backup/volumecare/whereabouts.h"

namespace sp::keeper {

namespace {

// A list can have 100 000 rows. They are decoded one by one, so that no third copy is in memory.
template <class List>
Task<Result<std::vector<care::Row>>> read_rows(api::AsyncClient& client, api::ListFilter filter) {
  SP_AWAIT_VALUE(auto answer, client.send(api::encode_call(List{care::row_members(), filter})));
  // Release 0.4.0 refuses filters.
  if (!answer.ok() && answer.error().code() == Code::invalid && filter != api::ListFilter())
    SP_AWAIT_RETURN(read_rows<List>(client, {}));
  SP_CO_TRY(api::Value list, std::move(answer));
  if (list.array() == nullptr)
    co_return api::malformed_answer(List::call, Error(Code::invalid, "it is not a list"));
  std::vector<care::Row> rows;
  rows.reserve(list.array()->size());
  for (api::Value& value : *list.array()) {
    SP_CO_TRY(auto listed, api::decode_answer<api::ListedVolume>(List::call, std::move(value)));
    rows.push_back(row_of(std::move(listed)));
  }
  co_return std::move(rows);
}

std::string location_of(const std::string& hex_id) {
  ClusterId id = 0;
  std::from_chars(hex_id.data(), hex_id.data() + hex_id.size(), id, 16);
  return api::location_id(id);
}

}  // namespace

Task<Result<View>> look(api::AsyncClient& client, io::Clock& clock,
                        std::optional<care::Config> config, std::string called) {
  View view;
  SP_AWAIT(api::Bucket policies, read_bucket(client, care::config_bucket));
  view.versions[care::config_bucket] = policies.version;
  if (const std::string& text = policies.pairs[care::config_key]; !config && !text.empty()) {
    auto stored = care::parse_config(text, "config");
    if (!stored.ok())
      co_return std::move(stored).error().with(
          "correct the stored policies with 'sp-vcctl config edit'");
    config = std::move(stored).value();
  }
  view.configured = config.has_value();

  SP_AWAIT(const api::Bucket sites, read_bucket(client, api::sites_bucket));
  view.versions[api::sites_bucket] = sites.version;
  // A site with a fault ends nobody's protection here; its points stay.
  for (const auto& [name, text] : sites.pairs)
    if (auto site = api::parse_site(name, text, name); site.ok())
      view.sites.emplace(name, std::move(site).value());

  SP_AWAIT(const auto status, client.call(api::SpStatus()));
  view.location = location_of(status.cluster.id);

  const api::ListFilter filter{.related_to = std::move(called)};
  // Snapshots come before volumes: an entity that is made meanwhile does not look as if it were
  // gone.
  SP_AWAIT(auto snapshots, read_rows<api::SnapshotsList>(client, filter));
  SP_AWAIT(auto volumes, read_rows<api::VolumesList>(client, filter));
  care::Estate& estate = view.estate;
  estate =
      care::estate_of(config.value_or(care::Config()), std::move(volumes), std::move(snapshots));
  for (const auto& [name, site] : view.sites) estate.delays_s[name] = site.min_delete_delay_s;
  // What is fetched from a store expires like what is fetched from a site.
  SP_AWAIT(const api::Bucket stores, read_bucket(client, care::stores_bucket));
  for (const auto& [name, text] : stores.pairs) estate.delays_s.try_emplace(name, 0);

  SP_AWAIT(const auto attachments, client.call(api::SpAttachmentsList{{filter}}));
  for (const api::ListedAttachment& row : attachments)
    if (row.state != "gone") estate.attached.insert(row.global_id);
  view.now = {clock.wall_ms() / 1000, status.cluster.time_s, status.cluster.due_time_s};

  const std::set<std::string> members = members_in(status.system);
  if (!members.empty()) {
    SP_AWAIT(const auto moves, client.call(api::SpVolumesMoving()));
    for (const api::ListedMove& move : moves)
      estate.needed_by_moves.insert(move.needed.begin(), move.needed.end());
  }
  // Points can be in another member than their volume.
  SP_AWAIT_CHECK(locate_absent_volumes(client, estate, view.now, members));
  co_return std::move(view);
}

}  // namespace sp::keeper
