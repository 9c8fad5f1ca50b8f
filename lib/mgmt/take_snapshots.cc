#include "mgmt/take_snapshots.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::api {

namespace {

// The leading beacon closes a cut much earlier (limits::cut_open_max), unless it is replaced
// meanwhile.
constexpr auto taking_max = std::chrono::seconds(10);
static_assert(taking_max > 2 * limits::cut_open_max);

// The snapshots of a cut that is open, or was closed since; those that are gone again are missing.
std::vector<VolumeId> snapshots_of(const map::Map& map, const map::OpenCut& open) {
  std::vector<VolumeId> ids;
  for (const auto& item : open.items) {
    const auto at = std::find_if(map.volumes.rbegin(), map.volumes.rend(), [&](const auto& row) {
      return row.second.name == item.name && row.second.created_ms == open.created_ms &&
             map::is_snapshot(map, row.first);
    });
    if (at != map.volumes.rend()) ids.push_back(at->first);
  }
  return ids;
}

bool all_there(const map::Map& map, const std::vector<VolumeId>& ids) {
  return std::all_of(ids.begin(), ids.end(),
                     [&](VolumeId id) { return map::is_snapshot(map, id); });
}

bool closed(const map::Map& map, const std::vector<VolumeId>& ids) {
  return std::none_of(ids.begin(), ids.end(),
                      [&](VolumeId id) { return map::in_open_cut(map, id); });
}

void fail_not_taken(Context& context) {
  context.fail(names::try_again,
               "the snapshot was not taken: a disk set of the volume cannot write just now "
               "('sp-status' says which); nothing has changed; try again");
}

void fail_unknown(Context& context) {
  context.fail(names::timeout,
               fmt::format("whether the snapshot was taken is not known after {} s: SnapshotsList "
                           "('sp-snap list') shows it as soon as it was",
                           taking_max.count()));
}

}  // namespace

namespace {

// Proposes `open` and runs `then` when the cut of these snapshots was closed and they are there.
// `find`: their ids, once it is open.
template <class Find, class Then>
void wait_for_cut(Context& context, const map::Command& open, Find find, Then then) {
  // Before anything is agreed: afterwards there would be no way to tell what became of it.
  if (!context.may_wait()) return;
  const auto self = context.shared_from_this();
  context.command(open, [self, find, then = std::move(then)](uint64_t) {
    const auto ids = std::make_shared<const std::vector<VolumeId>>(find(self->map()));
    if (ids->empty()) return fail_not_taken(*self);
    // The Context outlives the wait, so the map that both look at is there.
    Context* raw = self.get();
    self->wait([raw, ids] { return closed(raw->map(), *ids); }, taking_max,
               [raw, ids, then](bool over) {
                 if (!over) return fail_unknown(*raw);
                 if (!all_there(raw->map(), *ids)) return fail_not_taken(*raw);
                 then(*raw, *ids);
               });
  });
}

}  // namespace

void take_snapshots(Context& context, const map::OpenCut& open,
                    std::function<void(Context&, const std::vector<VolumeId>&)> then) {
  const auto find = [open](const map::Map& map) {
    auto ids = snapshots_of(map, open);
    return ids.size() == open.items.size() ? ids : std::vector<VolumeId>();
  };
  wait_for_cut(context, open, find, std::move(then));
}

void freeze_volume(Context& context, const map::FreezeVolume& freeze,
                   std::function<void(Context&)> then) {
  const auto find = [id = freeze.volume](const map::Map&) { return std::vector<VolumeId>{id}; };
  wait_for_cut(
      context, freeze, find,
      [then = std::move(then)](Context& over, const std::vector<VolumeId>&) { then(over); });
}

}  // namespace sp::api
