// Catalogue: which snapshot is which, in any cluster, and where a stream may be received. Pure.
//
// A snapshot never changes, so its identity says what it holds: its global id and when it was
// taken, or that of the one that it was received from, which the receiver keeps as a tag. So what
// was received can be the base of the next difference, be sent on, and be sent back.
//
// What is being received is a volume, of the base where there is one, whose tag says how far it has
// come; once all of it is there, a snapshot is taken of it, and it goes. Until then only the
// receiver can change it: servers refuse the writes of hosts, and the API refuses to revert or
// shrink it.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "api/value.h"
#include "backup/stream/stream_format.h"
#include "cluster/map/snapshot_tags.h"
#include "cluster/map/volume_guards.h"
#include "platform/base/ids.h"

namespace sp::replicate {

using map::landing_ending;
using map::origin_tag;
using map::token_tag;

struct Snapshot {
  VolumeId id = 0;
  std::string name, identity, template_name;
  uint64_t size_bytes = 0;
  int64_t created_ms = 0;
  bool may_lack_data = false;               // after a loss that was accepted in its template
  std::map<std::string, std::string> tags;  // of people
};
Snapshot snapshot_of(const api::Value& row);  // as SnapshotsList has it
// What snapshot_of() reads of a row.
const std::vector<std::string>& snapshot_members();
// Code::not_found, `what` it is to be.
Result<Snapshot> with_identity(const api::Value& rows, const std::string& identity,
                               const std::string& what);

// `base`: what it is to differ from.
Head head_of(const Snapshot& snapshot, const std::optional<Snapshot>& base, uint64_t start);

// The name of a volume beside the one of this name, always the same; too long a name is cut, and
// told from others by a checksum.
std::string name_beside(const std::string& name, std::string_view ending);
// The name of the volume in which a snapshot of this name is received.
std::string landing_name(const std::string& snapshot);

struct Landing {
  std::string base;       // the snapshot here of which the volume is to be made; empty: none
  bool is_there = false;  // and goes on
  uint64_t complete_to = 0;
};
// `volume`: of landing_name(), or null; `rows`: all snapshots here. Code::refused: the base is not
// here, or the two streams do not fit together.
Result<Landing> land(const Head& head, const std::string& name, const api::Value& volume,
                     const api::Value& rows);
// Of the volume in which the snapshot `name` arrives. Code::refused: it has to begin again.
Status check_nothing_lost(const std::string& name, const api::Value& volume);

}  // namespace sp::replicate
