#include "backup/stream/catalogue.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "platform/base/checksum.h"
#include "platform/base/units.h"

namespace sp::replicate {

namespace {
constexpr std::string_view own_tags = "sp-";
}  // namespace

Snapshot snapshot_of(const api::Value& row) {
  Snapshot snapshot;
  snapshot.id = static_cast<VolumeId>(row["visibleVolumeId"].integer_or_zero());
  snapshot.name = row["name"].text_or_empty();
  snapshot.identity = row["tags"][origin_tag].text_or_empty();
  // A cluster that is made anew gives the same ids again.
  if (snapshot.identity.empty())
    snapshot.identity = fmt::format("{}.{}", row["globalId"].text_or_empty(),
                                    row["creationTimestamp"].integer_or_zero());
  snapshot.template_name = row["tags"][map::home_tag].text_or_empty();
  if (snapshot.template_name.empty()) snapshot.template_name = row["templateName"].text_or_empty();
  snapshot.size_bytes = static_cast<uint64_t>(row["size"].integer_or_zero());
  snapshot.created_ms = row["creationTimestamp"].integer_or_zero() * 1000;
  // A volume here may have been repaired since the loss. A chain of copies never is.
  const bool is_copy = !row["tags"][origin_tag].text_or_empty().empty();
  snapshot.may_lack_data = row["olderThanLoss"].boolean_or_false() ||
                           (is_copy && row["standsOnLoss"].boolean_or_false());
  for (const auto& [name, value] : row["tags"].members())
    if (!name.starts_with(own_tags)) snapshot.tags.emplace(name, value.text_or_empty());
  return snapshot;
}

const std::vector<std::string>& snapshot_members() {
  static const std::vector<std::string> members = {
      "visibleVolumeId", "name", "globalId", "creationTimestamp",
      "templateName",    "size", "tags",     "olderThanLoss",
      "standsOnLoss"};
  return members;
}

Result<Snapshot> with_identity(const api::Value& rows, const std::string& identity,
                               const std::string& what) {
  std::optional<Snapshot> doubtful;  // it may have been received again since
  for (const api::Value& row : rows.elements()) {
    Snapshot snapshot = snapshot_of(row);
    if (snapshot.identity != identity) continue;
    if (!snapshot.may_lack_data) return snapshot;
    if (!doubtful) doubtful = std::move(snapshot);
  }
  if (doubtful) return *doubtful;
  return Error(Code::not_found, fmt::format("{} is not here", what));
}

Head head_of(const Snapshot& snapshot, const std::optional<Snapshot>& base, uint64_t start) {
  Head head;
  head.snapshot = snapshot.identity;
  head.name = snapshot.name;
  head.template_name = snapshot.template_name;
  head.size_bytes = snapshot.size_bytes;
  head.created_ms = snapshot.created_ms;
  head.tags = snapshot.tags;
  head.start = start;
  if (base) {
    head.base = base->identity;
    head.base_name = base->name;
  }
  return head;
}

std::string name_beside(const std::string& name, std::string_view ending) {
  if (name.size() + ending.size() <= api::given_name_bytes_max) return name + std::string(ending);
  const std::string sum = fmt::format("-{:016x}", crc64(std::as_bytes(std::span(name))));
  const size_t left = api::given_name_bytes_max - sum.size() - ending.size();
  return name.substr(0, left) + sum + std::string(ending);
}

// Names of volumes have neither '@' nor '*'.
std::string landing_name(const std::string& snapshot) {
  std::string name = snapshot.substr(snapshot.starts_with('*') ? 1 : 0);
  std::replace(name.begin(), name.end(), '@', '.');
  return name_beside(name, landing_ending);
}

Status check_nothing_lost(const std::string& name, const api::Value& volume) {
  if (!volume["olderThanLoss"].boolean_or_false()) return {};
  return Error(
      Code::refused,
      fmt::format("what has arrived of '{0}' is older than a loss of data in its template: "
                  "send it in full after 'sp-volume delete {1} {1} --now'",
                  name, landing_name(name)));
}

Result<Landing> land(const Head& head, const std::string& name, const api::Value& volume,
                     const api::Value& rows) {
  const auto refuse = [](std::string why) { return Error(Code::refused, std::move(why)); };
  Landing landing;
  if (volume.is_null()) {
    if (head.start != 0)
      return refuse(
          fmt::format("the stream goes on where another one broke off, and nothing of "
                      "'{}' is here: send it from its beginning",
                      name));
    if (head.base.empty()) return landing;
    const auto base =
        with_identity(rows, head.base, fmt::format("'{}' ({})", head.base_name, head.base));
    if (!base.ok())
      return refuse(
          fmt::format("the stream says what differs from a snapshot that this cluster "
                      "does not have: {}; receive that one first",
                      base.error().message()));
    if (base->may_lack_data)
      return refuse(
          fmt::format("the base '{}' may lack blocks, because its template has lost data: send the "
                      "snapshot in full",
                      base->name));
    landing.base = base->name;
    return landing;
  }
  const std::string text = volume["tags"][token_tag].text_or_empty();
  const auto token = Token::parse(text);
  if (!token.ok())
    return refuse(
        fmt::format("the volume '{}' is in the way, and is not of a snapshot that is "
                    "being received: rename it",
                    landing_name(name)));
  if (token->snapshot != head.snapshot || token->base != head.base)
    return refuse(
        fmt::format("'{0}' was begun with another stream, of snapshot {1}: go on with that one, or "
                    "start again after 'sp-volume delete {2} {2} --now'",
                    name, token->snapshot, landing_name(name)));
  SP_CHECK(check_nothing_lost(name, volume));
  if (token->offset > 0 &&
      static_cast<uint64_t>(volume["size"].integer_or_zero()) != head.size_bytes)
    return refuse(
        fmt::format("the volume '{0}' was resized since it received its first part: begin again "
                    "after 'sp-volume delete {0} {0} --now'",
                    landing_name(name)));
  if (head.start > token->offset)
    return refuse(
        fmt::format("the stream begins at {}, and what is here of '{}' ends at {}: send "
                    "it with --resume {}",
                    format_size(head.start), name, format_size(token->offset), text));
  landing.is_there = true;
  landing.complete_to = token->offset;
  return landing;
}

}  // namespace sp::replicate
