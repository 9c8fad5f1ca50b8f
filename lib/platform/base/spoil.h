// From spoil_freed_buffers() on, the memory of a Buffer changes when it is freed, on this thread:
// whoever still uses it finds out. For the simulator and for tests; it costs a write of all that is
// freed.
#pragma once

namespace sp {

void spoil_freed_buffers(bool spoils = true);

}  // namespace sp
