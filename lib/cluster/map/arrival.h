// A move from another member of the system, as its destination knows it. A row type like those in
// map/map.h, and its commands, which the source asks for. map/departure.h describes the move.
//
// Each *family*, a volume with its snapshots, has a hidden *copy*. The mover makes the copy equal
// to one snapshot of the source after the other. That snapshot is the *target*. Targets only rise,
// and the source takes no snapshot during or after its last hold. So an earlier mover that still
// runs cannot change a copy that is complete.
//
// Only the word of the source drops a copy. A row stays after its end, so that a source with a
// rebuilt state can ask what has happened.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "cluster/map/departure.h"
#include "cluster/map/era.h"
#include "cluster/map/manifest.h"

namespace sp::map {

constexpr uint32_t ended_arrivals_max = 4096;  // of more, the oldest are forgotten

enum class ArrivalPhase : uint8_t { expected = 1, arrived = 2, dropped = 3 };
constexpr bool is_valid(ArrivalPhase phase) {
  return phase >= ArrivalPhase::expected && phase <= ArrivalPhase::dropped;
}

struct Arrival {
  MoveId id = 0;
  ClusterId from = 0;
  ArrivalPhase phase = ArrivalPhase::expected;
  // One element for each family. All but `copies` are serials of the source.
  std::vector<VolumeId> families, copies;
  std::vector<VolumeId> targets;   // the newest that was begun
  std::vector<VolumeId> contents;  // the target when it is complete; else what it was begun on
  // One element for each snapshot: its serial at the source, and here.
  std::vector<VolumeId> originals, snapshots;
  bool is_in_doubt = false;  // the state was rebuilt, and may have lost the arrival
  uint64_t ended_index = 0;
  // One element for each image that this cluster has (map/replica.h): its serial at the source, and
  // the snapshot here. That snapshot does not belong to the arrival.
  std::vector<VolumeId> images{}, bases{};
  // The newest state of the source in which a copy was begun. A source that was restored from a
  // backup has not been there, and gives the same serials to other content.
  Mark source_state{};
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Arrival>
void fields(V& v, R& row) {
  v("id", row.id);
  v("source", row.from);
  v("phase", row.phase);
  v("families", row.families);
  v("copies", row.copies);
  v("targets", row.targets);
  v("contents", row.contents);
  v("originals", row.originals);
  v("snapshots", row.snapshots);
  v("in_doubt", row.is_in_doubt);
  v("ended_index", row.ended_index);
  v("images", row.images);
  v("bases", row.bases);
  v("source_incarnation", row.source_state.incarnation);
  v("source_era", row.source_state.era);
  v.hex("source_era_id", row.source_state.era_id);
  v("source_index", row.source_state.index);
}

// Also lists the clients as guests. It may be repeated.
struct ExpectArrival {
  MoveId id = 0;
  ClusterId from = 0;
  std::vector<SystemClient> clients;
};
// Attaches the copies to the mover, under new generations.
struct BeginCopy {
  struct Item {
    VolumeId family = 0;
    VolumeId target = 0;
    // What the mover compares the target with. The copy goes back to it, if it has other content:
    // to that snapshot or image, or to nothing for 0.
    VolumeId since = 0;
    uint64_t size_bytes = 0;
    std::string template_name;
  };
  MoveId id = 0;
  ClientId mover = 0;  // its number at the source
  Limits pace;
  std::vector<Item> items;
  Mark source_state{};
};
// The copies are equal to their targets. Stale if one was attached again since.
struct EndCopy {
  struct Item {
    VolumeId family = 0;
    VolumeId target = 0;
    uint32_t generation = 0;
    uint64_t snapshot_bytes = 0;  // not 0: the target goes along, so a snapshot is taken
  };
  MoveId id = 0;
  std::vector<Item> items;
};
// Refuses what Arrive could not take, and reserves names and quotas.
struct PrepareArrival {
  MoveId id = 0;
  Manifest manifest;
};
// The rows appear. Code::not_found, and nothing else, if the copies are not those of the manifest.
struct Arrive {
  MoveId id = 0;
  Manifest manifest;
  uint32_t generation_last = 0;  // of the source; a volume never has a generation twice
};
// From now on nothing arrives under this id, unless it has already.
struct EndArrival {
  MoveId id = 0;
  ClusterId from = 0;
  bool keeps_data = false;  // as snapshots
};

}  // namespace sp::map
