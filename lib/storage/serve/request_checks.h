// What a server checks of a client's request, as the primary or as another copy. `volume` is the
// volume of the request. Thread rule: one reactor.
#pragma once
#include <optional>

#include "storage/serve/client_request.h"
#include "storage/serve/context.h"

namespace sp::serve {

struct Objection {
  wire::DataStatus status;
  const char* text;
};

// The attachment, its rights, the process, and map/volume_guards.h. The management service needs
// no attachment, and may ask only about snapshots.
std::optional<Objection> check_sender(Context& context, const ClientRequest& request,
                                      const VolumeFacts& volume);
// The blocks must be within the volume, which exists, and on the set of the request.
std::optional<Objection> check_range(const ClientRequest& request, const VolumeFacts& volume);

// Whether the volume was frozen, and the copy of the state on this disk does not say so yet. A
// frozen volume keeps its id. If it were read now, and a rebuilt state lacked the freeze, other
// content could get the identity under which a copy of this one is kept elsewhere.
bool lacks_freeze(const Context& context, LocalDisk& disk, VolumeId id, const VolumeFacts& volume);

}  // namespace sp::serve
