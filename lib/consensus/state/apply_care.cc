// Disks that are taken out, tested, drained or scrubbed.
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/suspension.h"
#include "consensus/state/apply.h"
#include "consensus/state/coding.h"
#include "consensus/state/place.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::state {
namespace {

using namespace sp::map;

constexpr int64_t day_ms = 24 * 3600 * 1000;

std::string disk_text(DiskId id) { return "disk " + std::to_string(id); }

// A set that could not take writes without the disk, or nothing.
std::string needed_by(const Draft& draft, DiskId disk) {
  for (const auto& [id, set] : draft.map().sets) {
    const bool acts = std::find(set.acting.begin(), set.acting.end(), disk) != set.acting.end();
    const uint32_t least = draft.find<AllocationGroup>(id.group)->min_copies;
    if (acts && set.acting.size() <= std::max(least, 1u)) return text(id);
  }
  return {};
}

// A band whose stripes could not be read without the disk, which serves, or nothing.
std::string read_by(const Draft& draft, DiskId disk) {
  for (const auto& [id, band] : draft.map().bands) {
    const auto held = std::count(band.columns.begin(), band.columns.end(), disk);
    if (held > 0 && columns_serving(draft.map(), band) < data_columns(band) + held)
      return band_text(id);
  }
  return {};
}

Status suspend_disk(Draft& draft, const TakeDiskOut& command) {
  if (const std::string why = why_not_suspended(draft.map(), command.disk); !why.empty())
    return Error(Code::refused, disk_text(command.disk) + " is not suspended: " + why);
  SP_PROBE(state_disk_suspended);
  take_disk_down(draft, command.disk);
  DiskCare& row = draft.edit<DiskCare>(command.disk);
  if (command.now_ms - row.out_ms >= day_ms) row.suspensions = 0;
  row.disk = command.disk;
  row.trial = Trial::out;
  row.suspended = true;
  ++row.suspensions;
  row.why = command.why;
  row.out_ms = command.now_ms;
  draft.edit<Disk>(command.disk).failure = text_of_trial(row);
  return {};
}

}  // namespace

void drop_if_idle(Draft& draft, DiskId disk) {
  const DiskCare& row = *draft.find<DiskCare>(disk);
  const bool idle = row.drain == Drain::off && row.trial == Trial::none && row.times_out == 0 &&
                    row.tests == 0 && row.scrubs == 0 && !row.scrub_paused &&
                    row.suspensions == 0 && row.reads_allowed_at == 0 && row.outdated_in == 0;
  if (idle) draft.erase<DiskCare>(disk);
}

std::string text_of_trial(const DiskCare& row) {
  std::string text = row.why.empty() ? "taken out" : row.why;
  if (row.trial == Trial::retired && row.times_out > times_out_max)
    text += "; taken out " + std::to_string(row.times_out) + " times within a day";
  return text;
}

void end_trial(Draft& draft, DiskId disk, bool is_another) {
  if (draft.find<DiskCare>(disk) == nullptr) return;
  DiskCare& row = draft.edit<DiskCare>(disk);
  row.trial = Trial::none;
  row.suspended = false;
  row.reads_allowed_at = 0;
  row.outdated_in = 0;
  row.outdated_accepted = false;
  if (is_another) {
    row.why.clear();
    row.out_ms = row.counted_ms = 0;
    row.times_out = row.tests = row.suspensions = 0;
  }
  if (is_another && draft.map().cluster.feature_level >= level_of_healing) {
    row.scrub_paused = false;
    row.scrub_paused_ms = 0;
  }
  drop_if_idle(draft, disk);
}

Status apply_one(Draft& draft, const CareForDisk& command) {
  const DiskId id = command.disk;
  if (draft.find<Disk>(id) == nullptr)
    return Error(Code::not_found, disk_text(id) + " is not known");
  const DiskCare* known = draft.find<DiskCare>(id);
  const Drain drain_before = known == nullptr ? Drain::off : known->drain;
  if (command.drain == Drain::paused && drain_before == Drain::off)
    return Error(Code::refused, disk_text(id) + " is not being drained");
  if (command.allow_reads && !draft.map().disk_serves(id))
    return Error(Code::refused, disk_text(id) + " is down; name the disk that is left");
  const bool drains_more = command.drain && known != nullptr && !known->unhealed_groups.empty();
  const auto room = room_for_columns(draft);
  DiskCare& row = draft.edit<DiskCare>(id);
  row.disk = id;
  if (command.allow_reads) row.reads_allowed_at = draft.map().index + 1;
  if (command.drain) row.drain = *command.drain;
  if (command.drain) row.unhealed_groups.clear();
  // From here on the drain is the administrator's, and stays when the disk returns.
  if (command.drain && !SP_PLANTED_BUG(heal_undoes_drain_of_administrator)) row.healed_ms = 0;
  if (draft.map().disk_serves(id))
    SP_CHECK(check_room_for_columns(draft, disk_text(id) + " cannot be drained", room));
  if (command.scrub_paused && *command.scrub_paused != row.scrub_paused) {
    row.scrub_paused = *command.scrub_paused;
    row.scrub_paused_ms = row.scrub_paused ? command.now_ms : 0;
  }
  // Disks remember the last one that they have begun, also while they are forgotten here.
  if (command.scrub)
    row.scrubs = std::max(row.scrubs + 1, static_cast<uint32_t>(command.now_ms / 1000));
  if (command.test) {
    if (row.trial == Trial::none)
      return Error(Code::refused, disk_text(id) + " is in use: it is tested while it is out");
    row.trial = Trial::out;
    ++row.tests;
    draft.edit<Disk>(id).failure = text_of_trial(row);
  }
  const bool placed_anew = row.drain != drain_before || drains_more;
  drop_if_idle(draft, id);
  return placed_anew ? place_drained(draft, id) : Status();
}

// Taken out again and again a disk is retired. One that is out, or down, may be retired as well.
Status apply_one(Draft& draft, const TakeDiskOut& command) {
  const DiskId id = command.disk;
  const Disk* known = draft.find<Disk>(id);
  if (known == nullptr) return Error(Code::not_found, disk_text(id) + " is not known");
  if (command.suspend) return suspend_disk(draft, command);
  if (command.start_id != 0) SP_CHECK(check_reporter(draft, id, known->server, command.start_id));
  const DiskCare* care = draft.find<DiskCare>(id);
  const Trial trial = care == nullptr ? Trial::none : care->trial;
  if (trial == Trial::retired) return Error(Code::refused, disk_text(id) + " is retired already");
  if (trial == Trial::out && !command.retire)
    return Error(Code::refused, disk_text(id) + " is out already");
  if (known->up && !command.anyway && !SP_PLANTED_BUG(state_takes_out_last_copies)) {
    if (const std::string set = needed_by(draft, id); !set.empty())
      return Error(Code::refused, disk_text(id) + " is needed: without it " + set +
                                      " would have too few copies to take writes; wait until "
                                      "recovery is over");
    if (const std::string band = read_by(draft, id); !band.empty())
      return Error(Code::refused, disk_text(id) + " is needed: without it " + band +
                                      " would have too few columns to be read; bring its other "
                                      "disks back, or wait until their columns are filled");
  }
  take_disk_down(draft, id);
  DiskCare& row = draft.edit<DiskCare>(id);
  row.disk = id;
  row.why = command.why;
  row.out_ms = command.now_ms;
  row.suspended = false;
  const int64_t counted_for = command.now_ms - row.counted_ms;
  if (row.times_out == 0 || counted_for >= day_ms || counted_for < 0) {
    row.times_out = 0;
    row.counted_ms = command.now_ms;
  }
  if (trial == Trial::none) ++row.times_out;
  const bool too_often = command.start_id != 0 && row.times_out > times_out_max;
  row.trial = command.retire || too_often ? Trial::retired : Trial::out;
  draft.edit<Disk>(id).failure = text_of_trial(row);
  return {};
}

}  // namespace sp::state
