// Memory in a mapping of its own. The heap cannot return pages that a process has locked, but the
// end of a mapping returns them. Thread rule: any thread.
#pragma once
#include "platform/base/buffer_source.h"

namespace sp {

// Lives as long as the process. take() returns null if the system refuses the mapping.
BufferSource& own_pages();

}  // namespace sp
