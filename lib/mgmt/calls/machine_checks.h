// What keeps a volume from joining the wrong virtual machine unnoticed.
#pragma once
#include "mgmt/planning/safeguards.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// Before a row of the map is undeleted or gets another tenant. It is a risk if it would join a
// machine, and their recovery points show that they were two. If these show nothing, the answer to
// the request gets a note.
Status check_joins_no_stranger(Context& context, VolumeId volume, const std::string& tenant,
                               Safeguards& safeguards);
// A cloud whose token has no tenant adds disks to machines that were assigned to tenants. Such a
// disk gets the owner of its machine as a tag, so that they stay one machine. Returns the value of
// map::owner_tag for a volume without a tenant; empty: none. `volume` is 0 for a new one.
std::string owner_by_machine(const Context& context, VolumeId volume, const Schema::Tags& tags);
// Adds that tag to an update that brings the volume into another machine.
void follow_owner_of_machine(const Context& context, map::UpdateVolume& update);
// For an administrator who has created this volume without the tenant that others suggest.
void note_missing_tenant(Context& context, const map::Volume& volume, VolumeId snapshot);

}  // namespace sp::mgmt
