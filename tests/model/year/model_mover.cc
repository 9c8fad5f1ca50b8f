#include "model/year/model_mover.h"

#include "cluster/map/departure_rules.h"
#include "cluster/map/replica_rules.h"
#include "cluster/map/system_rules.h"
#include "mgmt/moves/departure_plan.h"
#include "mgmt/system/departing.h"
#include "mgmt/system/peers.h"

namespace sp::year {

namespace {

constexpr ClientId mover_client = 65;

class ModelMove {
 public:
  ModelMove(ModelCluster& from, ModelCluster& to, map::MoveId id) : from_(from), to_(to), id_(id) {}

  Result<MovedSerials> run(const map::Departure& wanted) {
    SP_CHECK(from_.apply(map::BeginDeparture{wanted}));
    SP_CHECK(to_.apply(map::ExpectArrival{id_, from_.map().cluster.id}));
    SP_CHECK(copy());
    SP_CHECK(from_.apply(map::BeginDeparturePass{id_, 600, 0}));
    SP_CHECK(from_.apply(map::CloseCut{row().cut, true}));
    SP_CHECK(copy());
    const std::vector<VolumeId> snapshots = mgmt::copied_snapshots(from_.map(), row(), arrival());
    const map::Manifest manifest = map::manifest_of(from_.map(), row(), snapshots);
    SP_CHECK(to_.apply(map::PrepareArrival{id_, manifest}));
    SP_CHECK(from_.apply(map::HandOver{id_, row().cut, snapshots, map::checksum_of(manifest)}));
    SP_CHECK(to_.apply(map::Arrive{id_, manifest, from_.map().cluster.generation_last}));
    SP_CHECK(from_.apply(map::EndDeparture{id_, true}));
    MovedSerials serials;
    for (const map::MovedRow& moved : manifest.rows) {
      for (const auto& [id, there] : to_.map().volumes)
        if (map::born_of(to_.map(), id) == map::GlobalId{moved.born_in, moved.born_as})
          serials[moved.serial] = id;
    }
    return serials;
  }

 private:
  const map::Departure& row() const { return from_.map().departures.at(id_); }
  const map::Arrival& arrival() const { return to_.map().arrivals.at(id_); }

  Status copy() {
    for (;;) {
      SP_CHECK(to_.apply(map::FindImages{id_, map::moved_images(from_.map(), row())}));
      const auto steps = mgmt::next_steps(from_.map(), row(), arrival());
      if (steps.empty()) return {};
      for (const mgmt::CopyStep& step : steps) SP_CHECK(copy(step));
    }
  }

  // Only the difference is written, so a wrong base shows.
  Status copy(const mgmt::CopyStep& step) {
    const map::BeginCopy::Item& item = step.item;
    SP_CHECK(to_.apply(map::BeginCopy{id_, mover_client, {}, {item}}));
    const VolumeId copy = arrival().copies.at(mgmt::place_of_family(arrival(), item.family));
    Content before = item.since == 0 ? Content() : from_.content_of(item.since);
    for (const auto& [block, value] : from_.content_of(item.target)) {
      if (before[block] != value) to_.write(copy, block, value);
      before.erase(block);
    }
    for (const auto& [block, value] : before) to_.write(copy, block, {});
    const uint32_t generation = to_.map().attachments.lower_bound({copy, 0})->second.generation;
    SP_CHECK(to_.apply(map::EndCopy{
        id_, {{item.family, item.target, generation, step.is_kept ? item.size_bytes : 0}}}));
    to_.serve();
    return {};
  }

  ModelCluster &from_, &to_;
  const map::MoveId id_;
};

}  // namespace

void join_members(ModelCluster& first, ModelCluster& second) {
  for (ModelCluster* const member : {&first, &second}) {
    const Status joined = member->apply(map::ChangeSystem{
        map::checksum_of(member->map().system_members),
        {{first.map().cluster.id, "first", 1, map::MemberState::active, 1, 1},
         {second.map().cluster.id, "second", 2, map::MemberState::active, 2, 2}}});
    SP_ASSERT(joined.ok());
  }
}

Result<MovedSerials> move_to_member(ModelCluster& from, ModelCluster& to, VolumeId volume,
                                    const std::string& template_name) {
  const mgmt::DepartureWish wish{volume, to.map().cluster.id, template_name};
  SP_TRY(const mgmt::PlannedDeparture plan,
         mgmt::plan_departure(from.core(), wish, "", from.usage()));
  SP_TRY(const api::Value question, api::parse_json(api::encode(plan.question), SIZE_MAX));
  SP_CHECK(to.calendar().wait(mgmt::run_step(to.core(), from.map().cluster.id, "check", question)));
  return ModelMove(from, to, plan.row.id).run(plan.row);
}

}  // namespace sp::year
