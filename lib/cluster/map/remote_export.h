// Exports and shares whose volumes have moved to another member of the system. Row types like those
// in map/map.h, and their commands.
//
// The export stays in its cluster, the *exporter*, with its portals, names and reservations. Its
// rows keep the serial that the volume had there. That serial is the *key* of the export. The
// target service attaches the volume as a guest (map/guest.h), and a *mark* goes wherever the
// volume goes.
//
// The exporter chooses the service, and gives each choice a higher generation. The cluster that has
// the volume *grants* only rising generations, and each grant fences the service before it. The
// exporter notes a grant when it is in force at all servers, and only then does the service serve.
// So one service at a time answers hosts, as for an export of a local volume.
#pragma once
#include <concepts>
#include <cstdint>
#include <string>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

// At the exporter. It stays when the volume comes back.
struct RemoteExport {
  VolumeId key = 0;
  ClusterId born_in = 0;
  VolumeId born_as = 0;
  VolumeId serial = 0;  // not 0: the volume is in this cluster again
  bool is_snapshot = false;
  uint32_t generation = 0;  // of the choice of its service
  // Attachment::generation_of_device() of that service; 0: it is not granted yet.
  uint32_t granted = 0;
  bool is_ended = false;  // the export was deleted; the row goes when the mark has gone
  // What was last heard about the volume.
  ClusterId at = 0;
  uint32_t moves = 0;
  std::string name;
  uint64_t size_bytes = 0;
  std::string tenant;
  bool operator==(const RemoteExport&) const = default;
};

// At the cluster that has the volume.
struct ExportMark {
  VolumeId volume = 0;
  ClusterId exporter = 0;
  VolumeId key = 0;
  uint32_t generation = 0;
  ClientId service = 0;  // its number at the exporter; 0: none
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, RemoteExport>
void fields(V& v, R& row) {
  v("export_key", row.key);
  v("born_in", row.born_in);
  v("born_as", row.born_as);
  v("serial", row.serial);
  v("is_snapshot", row.is_snapshot);
  v("generation", row.generation);
  v("granted", row.granted);
  v("ended", row.is_ended);
  v("member", row.at);
  v("moves", row.moves);
  v("name", row.name);
  v("size_bytes", row.size_bytes);
  v("tenant", row.tenant);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, ExportMark>
void fields(V& v, R& row) {
  v("volume", row.volume);
  v("exporter", row.exporter);
  v("export_key", row.key);
  v("generation", row.generation);
  v("service", row.service);
}

// Command of the cluster that has the volumes. An item that is out of date changes nothing.
struct GrantExports {
  struct Item {
    ExportMark mark;
    bool may_write = false;
    bool is_ended = false;  // the mark goes, whatever its generation
  };
  std::vector<Item> items;
};

// Command of the exporter. Of each row, `granted` and what was heard about the volume count. A row
// that is out of date changes nothing.
struct NoteRemoteExports {
  std::vector<RemoteExport> rows;
  // The keys of those whose marks have `generation_seen`, or a lower one that is not theirs. The
  // state of this cluster was rebuilt, and they get higher generations.
  std::vector<VolumeId> behind;
  uint32_t generation_seen = 0;
  std::vector<VolumeId> unmarked;  // the keys of ended ones whose marks have gone
};

}  // namespace sp::map
