#include "tools/volume/landing_volume.h"

#include <fmt/format.h>

#include "api/calls/volumes.h"
#include "cluster/map/snapshot_tags.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/snapshots.h"

namespace sp::replicate {

LandingVolume::LandingVolume(cli::Remote& remote, const StreamValues& values)
    : remote_(remote), values_(values), name_(landing_name(values.snapshot)) {}

Result<api::Value> LandingVolume::find() {
  auto row = remote_.get("Volume/" + api::path_part(name_));
  if (!row.ok() && row.error().code() == Code::not_found) return api::Value();
  if (!row.ok() || row->elements().empty()) return row;
  return row->elements().front();
}

Result<bool> LandingVolume::is_taken(const Head& head) {
  const auto found = find_snapshot(remote_, values_.snapshot, false);
  if (!found.ok() && found.error().code() == Code::not_found) return false;
  if (!found.ok()) return found.error();
  if (found->identity == head.snapshot) return true;
  return Error(Code::exists, fmt::format("snapshot '{}' exists already", values_.snapshot));
}

Result<uint64_t> LandingVolume::land(const Head& head) {
  SP_TRY(const bool taken, is_taken(head));
  SP_TRY(const api::Value there, find());
  if (there.is_null()) SP_CHECK(remote_.check_not_elsewhere(values_.snapshot));
  // With its volume still there, a receiver ended right after it had taken the snapshot: what it
  // had not noted comes once more, and then the volume goes.
  if (taken && there.is_null())
    return Error(Code::exists, fmt::format("snapshot '{}' exists already", values_.snapshot));
  SP_TRY(const api::Value rows, rows_for_identity(remote_, head.base));
  SP_TRY(Landing landing, replicate::land(head, values_.snapshot, there, rows));
  id_ = "~" + there["globalId"].text_or_empty();
  // Nothing has arrived in it, and it may have lost the end of its base.
  const auto size = static_cast<uint64_t>(there["size"].integer_or_zero());
  if (landing.is_there && size != head.size_bytes) {
    SP_CHECK(remote_.remove_leftover(id_));
    SP_TRY(landing, replicate::land(head, values_.snapshot, api::Value(), rows));
  }
  if (landing.is_there) return landing.complete_to;
  SP_CHECK(make(head, landing.base));
  if (!landing.base.empty()) SP_CHECK(resize(head.size_bytes));  // a clone has the size of its base
  return landing.complete_to;
}

Status LandingVolume::make(const Head& head, const std::string& base) {
  api::VolumeCreate request{.name = name_, .parent = base};
  if (base.empty()) {
    request.placement.template_name =
        cli::if_given(values_.template_name).value_or(head.template_name);
    request.size = head.size_bytes;
  }
  request.tags[token_tag] = Token{head.snapshot, head.base, 0}.text();
  const auto made = remote_.call(request);
  if (!made.ok())
    return Error(made.error()).with("make a volume to receive in (--template says of which kind)");
  id_ = "~" + made->global_id;
  return {};
}

// The base may be smaller, or larger: what was behind the end is in the stream when it is needed.
Status LandingVolume::resize(uint64_t size_bytes) {
  return cli::checked(
      remote_.send(api::VolumeUpdate{.volume = id_, .size = size_bytes, .shrink_ok = true}));
}

Status LandingVolume::mark(const Token& token) {
  return cli::checked(
      remote_.send(api::VolumeUpdate{.volume = id_, .tags = {{token_tag, token.text()}}}));
}

int LandingVolume::print_mark() {
  const auto there = find();
  if (!there.ok()) return remote_.failed(there.error());
  if (there->is_null())
    return remote_.failed(
        Error(Code::not_found,
              fmt::format("nothing of '{}' is here: no stream of it broke off", values_.snapshot)));
  fmt::print("{}\n", (*there)["tags"][token_tag].text_or_empty());
  return cli::exit_done;
}

Status LandingVolume::become_snapshot(const Head& head) {
  SP_TRY(const bool taken, is_taken(head));
  SP_TRY(const api::Value there, find());
  if ("~" + there["globalId"].text_or_empty() != id_)
    return Error(Code::not_found, fmt::format("'{}' was renamed or deleted meanwhile", name_));
  if (!taken) {
    SP_CHECK(check_nothing_lost(values_.snapshot, there));
    SP_CHECK(take_snapshot(head));
  }
  return remote_.remove_leftover(id_);
}

Status LandingVolume::take_snapshot(const Head& head) {
  auto tags = head.tags;
  // A copy is no recovery point: retention would judge it, and delete it.
  std::erase_if(tags, [](const auto& tag) { return tag.first.starts_with("vc-"); });
  tags.erase(map::template_tag);
  for (const auto& tag : values_.tags)  // checked before
    tags.insert_or_assign(tag.substr(0, tag.find('=')), tag.substr(tag.find('=') + 1));
  tags.insert_or_assign(origin_tag, head.snapshot);
  const std::vector<api::VolumesGroupSnapshot::Item> items{{id_, values_.snapshot}};
  return cli::checked(remote_.send(
      api::VolumesGroupSnapshot{items, tags, cli::Stay{values_.delete_after}.expiry()}));
}

}  // namespace sp::replicate
