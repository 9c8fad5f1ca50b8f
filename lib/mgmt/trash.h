// What API calls do with volumes and snapshots that are deleted and can be had back (map/trash.h).
#pragma once
#include <string_view>

#include "mgmt/calls.h"

namespace sp::api {

enum class Kind { volume, snapshot, any };

// Deletes what was found once nobody has it attached, and answers. It can be had back for
// ApiOptions::keep_deleted, as far as the cluster's feature level knows of that. With "now" it goes
// for good, also out of the trash, where `name` is looked for when nothing was found.
void delete_named(const ContextPtr& context, const Result<const map::Volume*>& found,
                  const std::string& name, Kind kind);

// DeleteVolume, or TrashVolume where it is to be kept for a while.
map::Command deletion_of(Context& context, VolumeId id, bool at_once);
void say_deleted(Context& context, const std::string& name, bool kept);  // in the log

constexpr uint64_t delete_date_s_max = 1ull << 40;

// By the name that it had, or "~GLOBALID". Code::refused when several had it.
Result<const map::Trashed*> find_deleted(const Context& context, std::string_view name, Kind kind);

}  // namespace sp::api
