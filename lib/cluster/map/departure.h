// A move to another member of the system, as its source knows it. Row types like those in
// map/map.h, and their commands. map/arrival.h has the side of the destination.
//
// The source copies the snapshots, oldest first, and then pass after pass. A pass is a hidden
// snapshot of all volumes. Writes are *held* from the cut of the last pass on.
//
//   copying --> settling --> copying --(pass over)--> copying
//      |             `-----> held --(HandOver)--> handed_over --(has arrived)--> no row
//      `--> cancelled --(the destination has dropped its copy)--> no row
//
// HandOver is the only decision. It is stale unless the hold has never ended, and the manifest is
// the one that the destination has prepared. It ends all attachments. The destination is told when
// all servers have that in force. So at most one cluster serves a volume, and that cluster has each
// acknowledged write. The source keeps the data until the destination has answered.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "cluster/map/template.h"
#include "platform/base/ids.h"

namespace sp::map {

using MoveId = uint64_t;  // drawn at random, never 0; both clusters use it

constexpr uint32_t departure_volumes_max = 256;
constexpr uint32_t departures_max = 4096;

enum class DeparturePhase : uint8_t {
  copying = 1,
  settling = 2,
  held = 3,
  handed_over = 4,
  cancelled = 5
};
constexpr bool is_valid(DeparturePhase phase) {
  return phase >= DeparturePhase::copying && phase <= DeparturePhase::cancelled;
}

struct Departure {
  MoveId id = 0;
  ClusterId to = 0;
  DeparturePhase phase = DeparturePhase::copying;
  std::vector<VolumeId> volumes;  // in ascending order
  VolumeId snapshot = 0;          // in the place of `volumes`: it moves alone
  std::string entity;             // the recovery points with this tag vc-entity go along
  std::string template_name;      // at the destination; empty: each keeps its name
  Limits pace;                    // of copying, while nothing is held
  int64_t started_ms = 0;
  uint64_t begun_index = 0;    // of the map before the command
  ClientId reader = 0;         // the client of the mover
  std::vector<VolumeId> base;  // the snapshots of the last pass, by volume
  std::vector<VolumeId> pass;  // those of the pass that runs, or none
  VolumeId cut = 0;            // while settling or held; it also names the hold
  uint32_t hold_ms = 0;        // not 0: the pass is the last one, if it ends in this time
  // The state was rebuilt, and may have lost the hand-over. Nothing is read or written until the
  // destination has said that the volumes have arrived, or that they never will. A row that is
  // handed over while in doubt keeps this mark, because its data may have been freed already.
  bool is_in_doubt = false;
  VolumeId image = 0;  // that the reader has attached (map/replica.h); other moves may read it too
  // What the destination checks until the hand-over, because nobody has accepted the opposite.
  bool keeps_protection = false, keeps_machine = false;

  bool is_open() const { return phase < DeparturePhase::handed_over; }
};

// An attachment that was handed over. Its client waits, and keeps its device, until it finds the
// attachment at the new owner. The row goes when the client has done so, or was detached there.
struct Forward {
  VolumeId volume = 0;
  ClientId client = 0;
  ClusterId to = 0;
  ClusterId born_in = 0;
  VolumeId born_as = 0;
  uint32_t moves = 0;  // with this one
  bool may_write = false;
  bool is_detaching = false;
  uint32_t device_generation = 0;
  std::string device;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Departure>
void fields(V& v, R& row) {
  v("id", row.id);
  v("destination", row.to);
  v("phase", row.phase);
  v("volumes", row.volumes);
  v("snapshot", row.snapshot);
  v("entity", row.entity);
  v("template_name", row.template_name);
  plain_fields(v, row.pace);
  v("started_ms", row.started_ms);
  v("begun_index", row.begun_index);
  v("reader", row.reader);
  v("base", row.base);
  v("pass", row.pass);
  v("cut", row.cut);
  v("hold_ms", row.hold_ms);
  v("in_doubt", row.is_in_doubt);
  v("image", row.image);
  v.since(10, "keeps_protection", row.keeps_protection);
  v.since(10, "keeps_machine", row.keeps_machine);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Forward>
void fields(V& v, R& row) {
  v("volume", row.volume);
  v("client", row.client);
  v("destination", row.to);
  v("born_in", row.born_in);
  v("born_as", row.born_as);
  v("moves", row.moves);
  v("may_write", row.may_write);
  v("detaching", row.is_detaching);
  v("device_generation", row.device_generation);
  v("device", row.device);
}

// Commands of an administrator

// Only the members up to `started_ms` of the row count, and the two that say what it keeps.
struct BeginDeparture {
  Departure row;
};
// Refused after the hand-over, and while the departure is in doubt.
struct CancelDeparture {
  MoveId id = 0;
};

// Commands of the mover

// Attaches the snapshots to `client` for reading, and ends the mover's other attachments.
struct ReadForDeparture {
  MoveId id = 0;
  ClientId client = 0;
  std::vector<VolumeId> snapshots;
};
// When its cut is closed, the snapshots of the pass are attached to the reader.
struct BeginDeparturePass {
  MoveId id = 0;
  uint32_t hold_ms = 0;
  int64_t begun_ms = 0;
};
// Ends the pass with this cut, and its hold.
struct EndDeparturePass {
  MoveId id = 0;
  VolumeId cut = 0;
};
struct HandOver {
  MoveId id = 0;
  VolumeId hold = 0;
  std::vector<VolumeId> snapshots;  // that go along
  uint64_t checksum = 0;            // of the manifest
};
// The last word of the destination. If volumes that were handed over will never arrive, they and
// their snapshots stay here, all as snapshots.
struct EndDeparture {
  MoveId id = 0;
  bool has_arrived = false;
};
struct DropForwards {
  std::vector<std::pair<VolumeId, ClientId>> keys;
};

// The state was rebuilt from a copy that is older than the moves of these rows. Each is replaced
// by a snapshot with a new global id and no name, unless it has moved `moves` times itself.
struct RetireOutdated {
  struct Item {
    VolumeId volume = 0;
    uint32_t moves = 0;  // of the row at the owner
  };
  ClusterId owner = 0;
  std::vector<Item> items;
  VolumeId serial_last = 0;  // the owner has a row that was born here under it: never given again
};

}  // namespace sp::map
