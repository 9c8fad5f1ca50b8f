// The verbs by which a site brings snapshots here.
#include <fmt/format.h>

#include <algorithm>

#include "backup/sites/server.h"
#include "backup/stream/catalogue.h"
#include "backup/volumecare/requests.h"
#include "cluster/map/loss_rules.h"
#include "platform/base/planted.h"

namespace sp::sites {

namespace {

constexpr size_t have_page_rows = 8192;
constexpr int64_t date_max_s = int64_t{1} << 40;

bool is_of_point(const Pairs& tags) {
  return tags.contains(care::tag::slot) || tags.contains(care::tag::entity);
}

std::string value_in(const Pairs& tags, const char* key) {
  const auto at = tags.find(key);
  return at == tags.end() ? "" : at->second;
}

bool are_of_one_point(const Pairs& a, const Pairs& b) {
  return is_of_point(a) && value_in(a, care::tag::entity) == value_in(b, care::tag::entity) &&
         value_in(a, care::tag::slot) == value_in(b, care::tag::slot);
}

// Whether the snapshots agree and are all there, and no other point can be taken for this one.
bool is_exact_point(const care::Point& point, const care::Series& series) {
  const auto agrees = [&point](const care::Row& row) {
    return row.tag(care::tag::of) == std::to_string(point.of) &&
           row.tag(care::tag::policy) == point.policy;
  };
  const auto is_twin = [&point](const care::Point& other) {
    return &other != &point && care::is_same(other, point);
  };
  return point.snapshots.size() == point.of && std::ranges::all_of(point.snapshots, agrees) &&
         std::ranges::none_of(series, is_twin);
}

}  // namespace

bool Server::is_damaged_base(const std::string& identity) {
  const map::Volume* const base = identity.empty() ? nullptr : home_.snapshot(identity, site_.name);
  return base != nullptr && map::may_have_lost_data(home_.map(), *base);
}

Server::Reply Server::have(Question& question) {
  const map::Map& map = home_.map();
  std::vector<std::string> partial, damaged;
  api::Json json;
  json.begin_object().key("snapshots").begin_array();
  size_t rows = 0;
  auto at =
      map.volumes.upper_bound(static_cast<VolumeId>(question.json["after"].integer_or_zero()));
  VolumeId last = 0;
  for (; at != map.volumes.end() && rows < have_page_rows; last = (at++)->first) {
    const map::Volume& row = at->second;
    if (!api::is_shared_with(row, site_.name) || home_.row(row.id) == nullptr) continue;
    ++rows;
    const bool is_damaged = map::may_have_lost_data(map, row);
    if (map::is_snapshot(map, row.id)) {
      json.text(api::identity_of(map, row));
      if (is_damaged) damaged.push_back(api::identity_of(map, row));
    } else if (const auto token = api::tag_of(row, replicate::token_tag);
               is_landing(row) && is_callers(token) && is_sent_by_caller(row)) {
      // What has lost data begins again.
      const auto begun = replicate::Token::parse(token);
      partial.emplace_back(begun.ok() && (is_damaged || is_damaged_base(begun->base))
                               ? replicate::Token{begun->snapshot, "", 0}.text()
                               : std::string(token));
    }
  }
  json.end_array().key("damaged").begin_array();
  for (const std::string& identity : damaged) json.text(identity);
  json.end_array().key("partial").begin_array();
  for (const std::string& token : partial) json.text(token);
  json.end_array().put_number("next", at == map.volumes.end() ? 0 : last);
  return json.end_object().take();
}

Status Server::admit(const replicate::Head& head, bool is_new) {
  // Else it could stand in for a snapshot of this cluster, or of a third one.
  if (!is_callers(head.snapshot) && !SP_PLANTED_BUG(sites_believes_identity))
    return Error(Code::refused,
                 fmt::format("'{}' was not taken at site {}: if it has moved there from another "
                             "member, add that member's id to 'members' of the site",
                             head.name, site_.name));
  const bool of_point = is_of_point(head.tags);
  const std::string policy = of_point ? value_in(head.tags, care::tag::policy) : "";
  if (of_point && policy.empty()) return Error(Code::invalid, "a point without a policy");
  if (!api::accepts(site_.accept, policy))
    return Error(Code::refused, fmt::format("'{}' is not in 'accept' of site {}",
                                            of_point ? policy : api::accept_backups, site_.name));
  whole_.erase(head.snapshot);
  return is_new ? quota_.take_row(head) : Status();
}

Server::Reply Server::receive(Question& question) {
  // Opened first: letting go of it tells the caller to stop.
  auto source = link_.source(question.number);
  SP_CO_TRY(const io::AtExit slot, take_slot());
  Intake intake{.site = site_.name, .template_name = site_.template_name};
  if (caller_id_ != site_.id) intake.sender = caller_id_;
  Quota::Stream stream;
  intake.admit = [&](const replicate::Head& head, bool is_new) {
    stream.head = head;
    for (const auto& [identity, other] : whole_)
      if (are_of_one_point(head.tags, other.head.tags)) stream.companions.insert(identity);
    return admit(head, is_new);
  };
  intake.pay = [&](const std::string& template_name, uint64_t bytes) {
    return quota_.take_bytes(stream, template_name, bytes);
  };
  SP_AWAIT_VALUE(const Result<Landed> landed, receive_stream(home_, std::move(source), intake));
  if (!landed.ok()) {
    if (landed.error().code() == Code::no_space) SP_AWAIT_DONE(quota_.note_refusal(stream));
    co_return landed.error();
  }
  whole_[landed->head.snapshot] = *landed;
  co_return fmt::format(R"({{"bytes":{}}})", landed->content_bytes);
}

// A point that is not whole is thrown away by retention. So one snapshot more, with the tags of a
// point that is here, would be a way to delete it.
Status Server::check_point(const std::vector<Naming>& all) {
  const auto of_point = [](const Naming& naming) { return is_of_point(naming.landed.head.tags); };
  if (std::none_of(all.begin(), all.end(), of_point)) return {};
  const Pairs& first = all.front().landed.head.tags;
  std::vector<care::Row> rows;
  for (const map::Volume* row : home_.companions(first, site_.name))
    rows.push_back(row_of(home_.map(), *row));
  constexpr uint64_t is_new = UINT64_MAX;
  for (const Naming& naming : all) {
    const Pairs& tags = naming.landed.head.tags;
    if (!are_of_one_point(first, tags) ||
        value_in(first, care::tag::time) != value_in(tags, care::tag::time))
      continue;
    rows.push_back({.serial = is_new, .tags = {tags.begin(), tags.end()}});
    rows.back().tags[care::tag::from] = site_.name;
    rows.back().tags[care::tag::origin] = naming.landed.head.snapshot;
  }
  // A member that has got both parts of a machine sends their points of one second as one.
  size_t fitting = 0;
  for (const auto& [id, series] : care::points_of(std::move(rows)))
    for (const care::Point& point : series)
      if (is_exact_point(point, series))
        fitting +=
            static_cast<size_t>(std::ranges::count(point.snapshots, is_new, &care::Row::serial));
  if (fitting == all.size()) return {};
  if (SP_PLANTED_BUG(sites_names_part_of_point)) return {};
  return Error(Code::refused, "these snapshots are not one complete point");
}

Server::Reply Server::name(Question& question) {
  const auto& identities = question.json["snapshots"].elements();
  if (identities.empty() || identities.size() > point_snapshots_max)
    co_return Error(Code::invalid, fmt::format("name 1 to {} snapshots", point_snapshots_max));
  std::vector<Naming> all;
  for (const api::Value& identity : identities) {
    auto landed = whole_.extract(identity.text_or_empty());
    if (landed.empty())
      co_return Error(Code::refused, fmt::format("{} has not arrived completely in this session",
                                                 care::in_quotes(identity.text_or_empty())));
    const replicate::Head& head = landed.mapped().head;
    if (caller_avoids_damaged_ && is_damaged_base(head.base))
      co_return Error(Code::stale, fmt::format("the base of '{}' has lost data here", head.name));
    all.push_back({.landed = std::move(landed.mapped())});
  }
  SP_CO_CHECK(check_point(all));
  // check_point() sees only what has its name.
  const std::string entity =
      care::entity_from_tag(value_in(all.front().landed.head.tags, care::tag::entity));
  if (!entity.empty() && !naming_.insert(entity).second)
    co_return Error(Code::transient, "another point of this entity is getting its names");
  const io::AtExit named([&] { naming_.erase(entity); });
  SP_AWAIT_CHECK(give_names(home_, site_.name, std::move(all)));
  co_return "{}";
}

Server::Reply Server::abandon(Question& question) {
  const std::string identity = question.text("snapshot");
  const map::Volume* const landing =
      is_callers(identity) ? home_.landing(identity, site_.name) : nullptr;
  whole_.erase(identity);
  if (landing != nullptr) SP_AWAIT_CHECK(home_.remove_volume(landing->id));
  co_return "{}";
}

// By itself it deletes nothing: only a policy of this cluster with remote.after-delete does.
Server::Reply Server::ended(Question& question) {
  SP_CO_TRY(const map::Volume* const row, shared(question.text("snapshot")));
  if (api::tag_of(*row, api::site_tag::from) != site_.name || !is_of_point(row->tags) ||
      row->tags.contains(api::site_tag::fetched))
    co_return Error(Code::refused,
                    fmt::format("'{}' is no point that the site has sent", row->name));
  std::string since(api::tag_of(*row, care::tag::gone));
  if (since.empty()) since = std::to_string(home_.now_s());
  if (!question.json["gone"].boolean_or_false()) since.clear();
  SP_AWAIT_CHECK(home_.tag_snapshot(row->id, {{care::tag::ended, "1"}, {care::tag::gone, since}}));
  co_return "{}";
}

// The delay counts from the wish: from the arrival it would be over for all old copies.
Server::Reply Server::expire(Question& question) {
  SP_CO_TRY(const map::Volume* const row, shared(question.text("snapshot")));
  const auto refuse = [row](std::string_view why) {
    return Error(Code::refused, fmt::format("'{}' stays: {}", row->name, why));
  };
  if (api::tag_of(*row, api::site_tag::from) != site_.name ||
      row->tags.contains(api::site_tag::fetched))
    co_return refuse("the site has not sent it");
  if (is_of_point(row->tags) && !SP_PLANTED_BUG(sites_lets_points_expire))
    co_return refuse("recovery points go by the policy of the site that has them");
  if (row->tags.contains(care::tag::hold)) co_return refuse("somebody holds it");
  if (site_.min_delete_delay_s == 0)
    co_return refuse(fmt::format("site {} has no 'min-delete-delay'", site_.name));
  const int64_t delay_s = SP_PLANTED_BUG(sites_expires_at_once) ? 2 : site_.min_delete_delay_s;
  int64_t at_s = std::clamp(question.json["at"].integer_or_zero(), home_.now_s() + delay_s,
                            std::max(date_max_s, home_.now_s() + delay_s));
  // A date that is there is never brought forward.
  const care::Row seen = row_of(home_.map(), *row);
  at_s = std::max(at_s, seen.delete_at_s);
  SP_AWAIT_CHECK(home_.change(api::SpSnapshotRedate{keeper::as_seen(seen, true), at_s}));
  co_return fmt::format(R"({{"at":{}}})", at_s);
}

}  // namespace sp::sites
