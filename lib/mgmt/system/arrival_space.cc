#include "mgmt/system/arrival_space.h"

#include "cluster/map/replica_rules.h"
#include "mgmt/planning/forecast.h"

namespace sp::mgmt {

namespace {

// Longer than the pauses of a move that has to wait.
constexpr auto reservation_lasts = std::chrono::seconds(20);

// What a move from another member has yet to bring.
struct SpaceReservation {
  BytesByTemplate bytes;
  io::Instant until;
};
using SpaceReservations = std::map<map::MoveId, SpaceReservation>;

struct SpaceWish {
  BytesByTemplate bytes;
  BytesByTemplate reserved;  // without images, which other moves may share
  map::MoveId move = 0;      // 0: it only asks
  bool is_new = false;
};

void reserve_for_move(Core& core, map::MoveId move, const BytesByTemplate& bytes) {
  core.shared<SpaceReservations>()[move] = {bytes, core.now() + io::Duration(reservation_lasts)};
}

void drop_ended_reservations(Core& core) {
  const auto& arrivals = core.map().arrivals;
  std::erase_if(core.shared<SpaceReservations>(), [&](const auto& entry) {
    const auto row = arrivals.find(entry.first);
    return entry.second.until < core.now() ||
           (row != arrivals.end() && row->second.phase != map::ArrivalPhase::expected);
  });
}

Status check_arrival_fits(Core& core, const Forecast::Reports& reports, const Usage* usage,
                          const SpaceWish& wish) {
  const map::Map& map = core.map();
  std::map<GroupId, uint64_t> by_group;
  const auto add = [&](const BytesByTemplate& bytes) {
    for (const auto& [name, count] : bytes)
      if (const auto row = map.templates.find(name); row != map.templates.end())
        by_group[row->second.group] += count;
  };
  add(wish.bytes);
  drop_ended_reservations(core);
  const bool has_others = wish.is_new && !core.shared<SpaceReservations>().empty();
  if (has_others)
    for (const auto& [id, other] : core.shared<SpaceReservations>()) add(other.bytes);
  if (Status status = Forecast(map, reports, usage).check_addition(by_group); !status.ok())
    return std::move(status).error().with(
        has_others ? "there is not enough free space beside the moves under way"
                   : "there is not enough free space");
  return {};
}

Task<Status> grant_space(Core& core, SpaceWish wish) {
  SP_AWAIT_VALUE(const Result<Reports> reports, core.reports());
  if (!reports.ok()) co_return Error(Code::transient, reports.error().message());
  Status fits = check_arrival_fits(core, *reports, nullptr, wish);
  // A count of the stored data takes long, so it is made only where the rough answer is no.
  if (!(fits.ok() && Forecast::is_at_rest(core.map())) && core.options.usage) {
    SP_AWAIT_VALUE(const Usage usage, core.count_usage());
    fits = check_arrival_fits(core, *reports, &usage, wish);
  }
  // In the turn of the check, so that two new moves cannot both take the same space.
  if (fits.ok() && wish.move != 0) reserve_for_move(core, wish.move, wish.reserved);
  co_return fits;
}

}  // namespace

BytesByMove bytes_under_way(Core& core, ClusterId to) {
  BytesByMove all;
  for (const auto& [id, row] : core.map().departures)
    if (row.to == to && row.is_open())
      all[id] = core.shared<MoveProgress>().departures[id].bytes_left;
  return all;
}

void add_space_wanted(CheckStep& step, const BytesToMove& bytes) {
  step.bytes.emplace().value = bytes.all;
  step.images.emplace().value = bytes.images;
  step.under_way.emplace().value = bytes.under_way;
  if (bytes.is_new) step.new_bytes.emplace().value = bytes.all;
}

Task<Status> reserve_space(Core& core, const CheckStep& step) {
  const bool is_new = step.new_bytes.has_value();
  const BytesByTemplate& bytes = (is_new ? step.new_bytes : step.bytes).value().value;
  SpaceWish wish{bytes, bytes, is_new ? step.move.value : 0, is_new || step.move.value == 0};
  for (const auto& [image, count] : step.images ? step.images->value : ImageBytes()) {
    uint64_t &needed = wish.bytes[image.template_name],
             &reserved = wish.reserved[image.template_name];
    if (map::find_image(core.map(), image) != 0) needed -= std::min(needed, count);
    reserved -= std::min(reserved, count);
  }
  if (step.under_way)
    for (const auto& [id, left] : step.under_way->value) reserve_for_move(core, id, left);
  return grant_space(core, std::move(wish));
}

}  // namespace sp::mgmt
