// Which part of a drive on flash becomes the journal of which hard disk. Pure.
#pragma once
#include "tools/setup/layout.h"

namespace sp::setup {

// For the hard disks of this node among the placed drives. A drive that has too few journals is cut
// again. Code::refused: that would destroy something else, or a journal that a disk may need.
Status place_journals(Layout& layout, NodeId node, const Computer& computer,
                      const ClusterView& view = {});

}  // namespace sp::setup
