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
// For an administrator who has created this volume without the tenant that others suggest.
void note_missing_tenant(Context& context, const map::Volume& volume, VolumeId snapshot);

}  // namespace sp::mgmt
