// Commands about who has a volume attached; as those in map/command.h.
#pragma once
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

// From this feature level on there is what the drivers of clouds rely on: writers that come beside
// each other, detaching that may be declined, any snapshot to go back to, fractions of limits.
constexpr uint32_t level_of_clouds = 8;

struct Reassignment {
  VolumeId volume = 0;
  std::vector<ClientId> read_write, read_only;
  std::vector<ClientId> detach;
  bool detach_all = false;
};
// All or none. Attaching read-write while another client has it read-write is refused unless
// `force` or that client is detached in the same command. A plain detach sets `detaching` (the
// client confirms by AttachmentGone); with `force` the row goes at once: that fences. A forced
// attach raises the generation of everything about the volume and removes other clients' read-write
// rows.
struct Reassign {
  std::vector<Reassignment> volumes;
  bool force = false;
};
struct AttachmentReady {
  VolumeId volume = 0;
  ClientId client = 0;
  uint32_t generation = 0;
  std::string device;
};
struct AttachmentGone {
  VolumeId volume = 0;
  ClientId client = 0;
  uint32_t generation = 0;
};

// As Reassign, but clients that are not named keep what they have, writers too: a machine that
// moves has its disks at both hosts. Of the `forced` volumes those who are detached are fenced; who
// is named again with the rights that it has notices nothing. A forced volume of which nobody is
// detached by name is taken as by Reassign.
struct ReassignBeside {
  std::vector<Reassignment> volumes;
  std::set<VolumeId> forced;
  std::set<VolumeId> pulled{};  // their new writers get Attachment::pulls, if they are guests
};
// The attachments that `detach` names become `offered`. Each client answers by AttachmentGone, or,
// when somebody has the device open, by AttachmentKept.
struct OfferDetach {
  std::vector<Reassignment> volumes;
};
// It is `requested` again, under the same generation. Stale unless it is `offered`.
struct AttachmentKept {
  VolumeId volume = 0;
  ClientId client = 0;
  uint32_t generation = 0;
};

}  // namespace sp::map
