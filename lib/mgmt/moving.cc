#include "mgmt/moving.h"

#include "cluster/map/departure_rules.h"
#include "cluster/map/protection.h"
#include "mgmt/space_check.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

constexpr auto switched_within = std::chrono::seconds(10);

// The request has named the template, and so has accepted what it provides.
void note_weakening(Context& context, const map::MoveVolume& move) {
  const map::Map& map = context.map();
  const auto volume = map.volumes.find(move.volume);
  const auto to = map.templates.find(move.template_name);
  if (!context.careful() || volume == map.volumes.end() || to == map.templates.end()) return;
  const std::string loss = map::weakening(map::protection_of(map, volume->second.group),
                                          map::protection_of(map, to->second.group));
  if (!loss.empty()) context.note(fmt::format("template '{}' has {}", to->first, loss));
}

}  // namespace

const std::string& destination_of(const map::Map& map, const map::Volume& volume) {
  const auto move = map.moves.find(volume.id);
  const auto copy =
      move == map.moves.end() ? map.volumes.end() : map.volumes.find(move->second.copy);
  return copy == map.volumes.end() ? volume.template_name : copy->second.template_name;
}

void when_not_departing(const ContextPtr& context, VolumeId volume,
                        const std::function<void()>& then) {
  const map::Departure* const departure = map::departure_of(context->map(), volume);
  if (departure == nullptr || context->careful()) return then();
  context->command_or(
      map::CancelDeparture{departure->id},
      [context, then, to = member_name(context->map(), departure->to)](uint64_t) {
        context->host().log.warning("a request of a driver has cancelled a move to another member",
                                    {{"request", context->request().path}, {"to", to}});
        then();
      },
      [then](const Error& error) {
        // It was handed over meanwhile, and the next command says so.
        const bool late = error.code() == Code::refused || error.code() == Code::not_found;
        if (late) then();
        return late;
      });
}

void when_at_rest(const ContextPtr& context, VolumeId volume, std::function<void()> then) {
  if (map::departure_of(context->map(), volume) != nullptr)
    return when_not_departing(context, volume, then);
  if (context->careful() || !context->map().moves.contains(volume)) return then();
  if (!context->may_wait()) return;
  // The Context outlives the wait.
  const auto wait = [raw = context.get(), volume, then = std::move(then)] {
    raw->wait([raw, volume] { return !raw->map().moves.contains(volume); }, switched_within,
              [raw, then](bool over) {
                if (over) return then();
                raw->fail(names::try_again, "the volume is changing its disks just now");
              });
  };
  if (map::is_switched(context->map(), volume)) return wait();
  // Refused: it has come to its end meanwhile.
  context->command_or(
      map::CancelMove{volume}, [wait](uint64_t) { wait(); },
      [wait](const Error& error) {
        const bool late = error.code() == Code::refused || error.code() == Code::not_found;
        if (late) wait();
        return late;
      });
}

void propose_move(const ContextPtr& context, const map::MoveVolume& move, bool forced,
                  const std::function<void()>& then, std::function<bool(const Error&)> copes) {
  const auto begun = [context, volume = move.volume, forced, then](uint64_t) {
    const auto row = context->map().moves.find(volume);
    if (!forced || row == context->map().moves.end()) return then();
    // The copy is gone where the move is over already.
    context->command_or(
        map::UpdateVolume{.volume = row->second.copy, .tags = {{forced_move_tag, "yes"}}},
        [then](uint64_t) { then(); },
        [then](const Error& error) {
          if (error.code() == Code::not_found) then();
          return error.code() == Code::not_found;
        });
  };
  note_weakening(*context, move);
  context->command_or(move, begun, std::move(copes));
}

void begin_move(const ContextPtr& context, const map::MoveVolume& move, bool force) {
  // The state refuses a second move of a volume, and says why.
  const bool unchecked = force || context->map().moves.contains(move.volume);
  check_space(context, check_of_move(move.volume, move.parent, move.template_name, unchecked),
              [context, move, force] {
                propose_move(context, move, force, [context] { context->reply_ok(); });
              });
}

void send_to_template(const ContextPtr& context, VolumeId volume, const std::string& name,
                      bool force) {
  const auto row = context->map().volumes.find(volume);
  if (row != context->map().volumes.end() && destination_of(context->map(), row->second) == name &&
      !context->careful())
    return context->reply_ok();
  when_at_rest(context, volume, [context, volume, name, force] {
    const auto now = context->map().volumes.find(volume);
    if (now != context->map().volumes.end() && now->second.template_name == name)
      return context->reply_ok();
    begin_move(context, {.volume = volume, .template_name = name, .started_ms = context->time_ms()},
               force);
  });
}

}  // namespace sp::api
