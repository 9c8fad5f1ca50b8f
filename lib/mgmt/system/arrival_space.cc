#include "mgmt/system/arrival_space.h"

#include "cluster/map/replica_rules.h"
#include "mgmt/core.h"
#include "mgmt/forecast.h"

namespace sp::api {

namespace {

// Longer than the pauses of a move that has to wait.
constexpr auto reservation_lasts = std::chrono::seconds(20);

using BytesByMove = std::map<map::MoveId, BytesByTemplate>;

struct SpaceWish {
  BytesByTemplate bytes;
  BytesByTemplate reserved;  // without images, which other moves may share
  map::MoveId move = 0;      // 0: it only asks
  bool is_new = false;
};

void reserve_for_move(Core& core, map::MoveId move, const BytesByTemplate& bytes) {
  core.arriving[move] = {bytes, core.host.clock.now() + io::Duration(reservation_lasts)};
}

void drop_ended_reservations(Core& core) {
  const auto& arrivals = core.member.map().arrivals;
  std::erase_if(core.arriving, [&](const auto& entry) {
    const auto row = arrivals.find(entry.first);
    return entry.second.until < core.host.clock.now() ||
           (row != arrivals.end() && row->second.phase != map::ArrivalPhase::expected);
  });
}

Status check_arrival_fits(Core& core, const Forecast::Reports& reports, const Usage* usage,
                          const SpaceWish& wish) {
  const map::Map& map = core.member.map();
  std::map<GroupId, uint64_t> by_group;
  const auto add = [&](const BytesByTemplate& bytes) {
    for (const auto& [name, count] : bytes)
      if (const auto row = map.templates.find(name); row != map.templates.end())
        by_group[row->second.group] += count;
  };
  add(wish.bytes);
  drop_ended_reservations(core);
  const bool has_others = wish.is_new && !core.arriving.empty();
  if (has_others)
    for (const auto& [id, other] : core.arriving) add(other.bytes);
  if (Status status = Forecast(map, reports, usage).check_addition(by_group); !status.ok())
    return std::move(status).error().with(
        has_others ? "there is not enough free space beside the moves under way"
                   : "there is not enough free space");
  return {};
}

}  // namespace

BytesByMove bytes_under_way(const Core& core, ClusterId to) {
  BytesByMove all;
  for (const auto& [id, row] : core.member.map().departures) {
    const auto known = core.departures.find(id);
    if (row.to == to && row.is_open() && known != core.departures.end())
      all[id] = known->second.bytes_left;
  }
  return all;
}

void put_space_wanted(Json& json, const BytesToMove& bytes) {
  // A member of version 0.2.0 reads only this sum.
  BytesByTemplate sum = bytes.all;
  for (const auto& [id, left] : bytes.under_way)
    for (const auto& [name, count] : left)
      if (bytes.is_new && sum.contains(name)) sum[name] += count;
  json.put("bytes", packed(sum)).put("images", packed(bytes.images));
  json.put("underWay", packed(bytes.under_way));
  if (bytes.is_new) json.put("newBytes", packed(bytes.all));
}

void reserve_space(const PeerStep& step, const std::function<void()>& then) {
  const bool is_new = !step.json["newBytes"].is_null();
  const auto bytes = unpacked<BytesByTemplate>(step.json[is_new ? "newBytes" : "bytes"]);
  if (!bytes) return step.done(malformed_step());
  const map::MoveId move = unpacked<map::MoveId>(step.json["move"]).value_or(0);
  SpaceWish wish{*bytes, *bytes, is_new ? move : 0, is_new || move == 0};
  for (const auto& [image, count] :
       unpacked<ImageBytes>(step.json["images"]).value_or(ImageBytes())) {
    uint64_t &needed = wish.bytes[image.template_name],
             &reserved = wish.reserved[image.template_name];
    if (map::find_image(step.map(), image) != 0) needed -= std::min(needed, count);
    reserved -= std::min(reserved, count);
  }
  for (const auto& [id, left] :
       unpacked<BytesByMove>(step.json["underWay"]).value_or(BytesByMove()))
    reserve_for_move(*step.core, id, left);
  // In the turn of the check, so that two new moves cannot both take the same space.
  const auto decide = [step, wish, then](const Status& fits) {
    if (!fits.ok()) return step.done(fits.error());
    if (wish.move != 0) reserve_for_move(*step.core, wish.move, wish.reserved);
    then();
  };
  using Reports = Result<Forecast::Reports>;
  const auto reported = std::make_shared<std::function<void(const Reports&)>>(
      [step, wish, decide](const Reports& reports) {
        if (step.core->closed) return;
        if (!reports.ok()) return step.done(Error(Code::transient, reports.error().message()));
        // A count of the stored data takes long, so it is made only where the rough answer is no.
        const Status rough = check_arrival_fits(*step.core, *reports, nullptr, wish);
        if ((rough.ok() && Forecast::is_at_rest(step.map())) || !step.core->options.usage)
          return decide(rough);
        step.core->options.usage->ask(
            [core = step.core, wish, decide, all = *reports](const Usage& usage) {
              if (!core->closed) decide(check_arrival_fits(*core, all, &usage, wish));
            });
      });
  step.core->member.reports([reported](const Reports& reports) { (*reported)(reports); });
}

}  // namespace sp::api
