#include "tools/volume/export_moment.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/snapshots.h"

namespace sp::replicate {

namespace {

constexpr int64_t moment_kept_s = 600;  // and for as long as it is attached
constexpr std::chrono::milliseconds moment_patience = std::chrono::seconds(5);

}  // namespace

Result<api::Value> ExportMoment::row_to_read(const api::Value& row) {
  const std::string id = row["globalId"].text_or_empty();
  SP_TRY(const api::Value attachments, remote_.attachments(nullptr, {.name = "~" + id}));
  const auto is_writer = [&id](const api::Value& attachment) {
    return attachment["globalId"].text_or_empty() == id &&
           attachment["rights"].text_or_empty() == "rw";
  };
  if (std::ranges::none_of(attachments.elements(), is_writer)) return row;
  const auto usual = remote_.timeout;
  remote_.set_timeout(std::min(usual, moment_patience));
  const auto taken = remote_.call(api::VolumeSnapshot{
      .volume = "~" + id, .tags = {{"taken-for", "export"}}, .expiry = {.after_s = moment_kept_s}});
  remote_.set_timeout(usual);
  // A volume with too few copies for a snapshot must still be saved.
  if (!taken.ok() &&
      (taken.error().code() == Code::transient || taken.error().code() == Code::timed_out)) {
    fmt::print(stderr,
               "warning: no snapshot can be taken now, so the volume itself is read. If it is "
               "written meanwhile, the image has blocks of different moments\n");
    return row;
  }
  if (!taken.ok())
    return Error(taken.error())
        .with(
            "the volume is in use, so detach it or export a snapshot; a temporary one was refused");
  snapshot_ = "~" + taken->global_id;
  SP_TRY(const api::Value rows, remote_.get("Snapshot/" + snapshot_));
  return rows.elements().empty() ? rows : rows.elements().front();
}

ExportMoment::~ExportMoment() {
  if (snapshot_.empty()) return;
  if (!remote_.call(api::SnapshotDelete{.snapshot = snapshot_, .now = true}).ok())
    fmt::print(stderr, "note: the temporary snapshot {} stays until it expires\n", snapshot_);
}

}  // namespace sp::replicate
