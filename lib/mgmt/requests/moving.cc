#include "mgmt/requests/moving.h"

#include "cluster/map/departure_rules.h"
#include "cluster/map/protection.h"
#include "mgmt/planning/forms.h"
#include "mgmt/requests/space_check.h"
#include "platform/base/planted.h"

namespace sp::mgmt {

namespace {

constexpr auto switched_within = std::chrono::seconds(10);
constexpr uint32_t cancels_max = 3;  // of moves that other requests begin meanwhile

// The request has named the template, and so has accepted what it provides.
void note_weakening(Context& context, const map::MoveVolume& move) {
  const map::Map& map = context.map();
  const auto volume = map.volumes.find(move.volume);
  const auto to = map.templates.find(move.template_name);
  if (!context.careful() || volume == map.volumes.end() || to == map.templates.end()) return;
  const std::string loss = map::weakening(map::protection_of(map, volume->second.group),
                                          map::protection_of(map, to->second.group));
  if (!loss.empty()) context.note(fmt::format("template '{}' has {}", to->first, loss));
  const auto from = map.templates.find(volume->second.template_name);
  if (from != map.templates.end() && from->second.limits != to->second.limits &&
      volume->second.limits != to->second.limits)
    context.note(
        fmt::format("the volume keeps its I/O limits; the tag qc={} gives it those of the template",
                    to->first));
}

// Yields false if the move has ended, or was handed over, meanwhile.
Task<Result<bool>> cancel_unless_too_late(Context& context, map::Command cancel) {
  SP_AWAIT(const Context::Proposed proposed, context.try_propose(std::move(cancel)));
  if (!proposed.refusal) co_return true;
  const Code code = proposed.refusal->code();
  if (code == Code::refused || code == Code::not_found) co_return false;
  co_return context.explain(*proposed.refusal);
}

Task<Status> end_move(Context& context, VolumeId volume) {
  if (map::departure_of(context.map(), volume) != nullptr)
    SP_AWAIT_RETURN(end_departure_for_driver(context, volume));
  const auto is_at_rest = [&context, volume] { return !context.map().moves.contains(volume); };
  if (is_at_rest()) co_return {};
  SP_CO_CHECK(context.check_may_wait());
  if (!map::is_switched(context.map(), volume))
    SP_AWAIT_CHECK(cancel_unless_too_late(context, map::CancelMove{volume}));
  SP_AWAIT(const bool has_ended, context.wait(is_at_rest, switched_within));
  if (has_ended) co_return {};
  co_return Error(Code::transient, "the volume is changing its disks just now");
}

struct BegunMove {
  map::MoveVolume command;
  bool is_forced = false;
  VolumeId root = 0;  // of the volume; the end of a move to no parent changes it
};

std::vector<BegunMove> moves_of(const map::Map& map, const std::vector<VolumeId>& volumes) {
  std::vector<BegunMove> moves;
  for (const VolumeId id : volumes) {
    if (!map.moves.contains(id) || map::is_switched(map, id)) continue;
    const map::Move& move = map.moves.at(id);
    const map::Volume& copy = map.volumes.at(move.copy);
    moves.push_back({{id, copy.template_name, move.parent, move.pace, move.started_ms},
                     copy.tags.contains(forced_move_tag),
                     map.volumes.at(id).root});
  }
  return moves;
}

// The state refuses a move that still runs, and one whose volume another request has taken.
Task<Status> begin_again(Context& context, std::vector<BegunMove> moves) {
  for (BegunMove& move : moves) {
    const auto volume = context.map().volumes.find(move.command.volume);
    const bool has_arrived =
        volume != context.map().volumes.end() && volume->second.root != move.root;
    if (has_arrived) continue;
    move.command.started_ms = context.time_ms();
    SP_AWAIT(const auto again, try_propose_move(context, move.command, move.is_forced));
    if (again.refusal && error_kind(again.refusal->code()).transient)
      co_return context.explain(*again.refusal);
  }
  co_return {};
}

}  // namespace

const std::string& destination_of(const map::Map& map, const map::Volume& volume) {
  const auto move = map.moves.find(volume.id);
  const auto copy =
      move == map.moves.end() ? map.volumes.end() : map.volumes.find(move->second.copy);
  return copy == map.volumes.end() ? volume.template_name : copy->second.template_name;
}

// If it is too late, the request's next command says so.
Task<Status> end_departure_for_driver(Context& context, VolumeId volume) {
  const map::Departure* const departure = map::departure_of(context.map(), volume);
  if (departure == nullptr || context.careful()) co_return {};
  const std::string to = member_name(context.map(), departure->to);
  SP_AWAIT(const bool is_cancelled,
           cancel_unless_too_late(context, map::CancelDeparture{departure->id}));
  if (is_cancelled)
    context.host().log.warning("a request of a driver has cancelled a move to another member",
                               {{"request", context.request().path}, {"to", to}});
  co_return {};
}

Reply instead_of_moves(Context& context, std::vector<VolumeId> volumes,
                       std::function<Reply()> change) {
  const std::vector<BegunMove> begun = moves_of(context.map(), volumes);
  for (uint32_t tries = 1;; ++tries) {
    for (const VolumeId volume : volumes) SP_AWAIT_CHECK(end_move(context, volume));
    SP_AWAIT_VALUE(auto answer, change());
    if (answer.ok() || answer.error().code() == Code::timed_out) co_return answer;
    const bool moves_again = !moves_of(context.map(), volumes).empty();
    if (answer.error().code() == Code::refused && moves_again && tries < cancels_max) continue;
    if (!SP_PLANTED_BUG(refused_deletion_ends_move)) SP_AWAIT_CHECK(begin_again(context, begun));
    co_return answer;
  }
}

Task<Result<Context::Proposed>> try_propose_move(Context& context, map::MoveVolume move,
                                                 bool forced) {
  note_weakening(context, move);
  SP_AWAIT(Context::Proposed begun, context.try_propose(move));
  const auto row = context.map().moves.find(move.volume);
  if (begun.refusal || !forced || row == context.map().moves.end()) co_return begun;
  const map::UpdateVolume mark{.volume = row->second.copy, .tags = {{forced_move_tag, "yes"}}};
  SP_AWAIT(const Context::Proposed marked, context.try_propose(mark));
  // The copy is gone if the move is over already.
  if (!marked.refusal || marked.refusal->code() == Code::not_found) co_return begun;
  co_return context.explain(*marked.refusal);
}

Reply begin_move(Context& context, map::MoveVolume move, bool force) {
  // The state refuses a second move of a volume, and says why.
  const bool unchecked = force || context.map().moves.contains(move.volume);
  SP_AWAIT_CHECK(
      check_space(context, check_of_move(move.volume, move.parent, move.template_name, unchecked)));
  SP_AWAIT(const Context::Proposed begun, try_propose_move(context, move, force));
  if (begun.refusal) co_return context.explain(*begun.refusal);
  co_return context.ok();
}

Reply send_to_template(Context& context, VolumeId volume, std::string name, bool force) {
  auto row = context.map().volumes.find(volume);
  if (row != context.map().volumes.end() && destination_of(context.map(), row->second) == name &&
      !context.careful())
    co_return context.ok();
  if (!context.careful()) SP_AWAIT_CHECK(end_move(context, volume));
  row = context.map().volumes.find(volume);
  if (row != context.map().volumes.end() && row->second.template_name == name)
    co_return context.ok();
  const map::MoveVolume move{
      .volume = volume, .template_name = name, .started_ms = context.time_ms()};
  SP_AWAIT_RETURN(begin_move(context, move, force));
}

}  // namespace sp::mgmt
