// What sp-disk-read says beside the image, and whether that may go where it is sent.
#pragma once
#include <string>
#include <vector>

#include "platform/io/clock.h"
#include "rescue/extract/reading.h"

namespace sp::bare {

// Which disks are left out, and how old the state is that names come from; null: not known yet.
void print_notes(const Disks* disks);
// The image must not land on one of the disks that it is read from, or on another one of a cluster.
Status check_output(const std::vector<std::string>& disks);
// Every second, from now on. Both outlive the timer.
void print_progress(const Reading& reading, io::Timer& timer);

}  // namespace sp::bare
