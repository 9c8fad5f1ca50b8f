// What the commands about guests, departures and arrivals need of each other, and what other
// commands have to do about them.
#pragma once
#include <string>

#include "cluster/map/command.h"
#include "consensus/state/draft.h"
#include "platform/base/result.h"

namespace sp::state {

// Code::not_found unless the cluster is another member of the system.
Status check_other_member(const Draft& draft, ClusterId cluster);
Result<NodeId> number_for_host(const Draft& draft, NodeId wanted);  // 0: any
// The number of the client here. A client of another member becomes a guest.
Result<ClientId> admit_client(Draft& draft, const map::SystemClient& client);

// Under a new generation. It replaces an attachment that the client has.
Result<uint32_t> attach_mover(Draft& draft, VolumeId volume, ClientId client, map::Rights rights);
void detach_mover(Draft& draft, VolumeId volume);
void drop_hidden_volume(Draft& draft, VolumeId volume);  // with its attachments; it may be gone
// A hidden row becomes a snapshot that people see. The tag `salvaged` gets the value `state`.
void salvage(Draft& draft, VolumeId volume, const std::string& state);

// The export has another service, or has ended. Its row in Map::remote_exports exists.
void choose_service_again(Draft& draft, VolumeId key);
// Before the attachments of a volume are handed over: its export or share, if any, stays here.
void keep_export_behind(Draft& draft, VolumeId volume, ClusterId to);
// After the volume of the mark has got its attachments.
void mark_arrived(Draft& draft, const map::ExportMark& mark);

// Code::transient unless a copy in this group could be read and written in place of its original.
Status check_can_take_over(const Draft& draft, const std::string& who, GroupId group);

// Code::transient for a row that only a move may change.
Status check_not_in_transit(const Draft& draft, VolumeId volume);
// Ends a departure whose destination is no member any more.
Status abandon_departure(Draft& draft, map::MoveId id);
// For CloseCut. False: the cut is of no departure.
bool close_cut_of_departure(Draft& draft, const map::Cut& cut, bool taken);

}  // namespace sp::state
