// DeviceTest: whether the device of a disk that is out of use works. Reads pages spread over all of
// it one after the other, then flushes, and writes a page beside the copy of the agreed state.
//
// Single sectors that cannot be read, or pages that take long, are forgiven: what is stored there
// is mended from other copies. `done` may never be called: a device that answers nothing has not
// passed. The disk is kept for so long. Thread rule: the server's reactor.
#pragma once
#include <memory>

#include "storage/serve/context.h"
#include "storage/serve/disk_judge.h"

namespace sp::serve {

// `done` gets Code::io with what was found when the device has not passed, and Code::timed_out
// when it was only too slow.
void test_device(Context& context, LocalDisk& disk, const DiskLimits& limits,
                 Callback<void(Status)> done);

}  // namespace sp::serve
