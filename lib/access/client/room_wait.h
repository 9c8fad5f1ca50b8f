// How long a write waits for free space, as administrators write it. Pure.
#pragma once
#include <string_view>

#include "platform/base/result.h"
#include "platform/io/clock.h"

namespace sp::client {

// The tag of a volume that replaces the node's wait_for_room for its export (sp-targets(7)).
constexpr char export_wait_tag[] = "export-wait-for-room";

// A duration, or "forever", which gives Duration::max(). Code::invalid.
Result<io::Duration> parse_room_wait(std::string_view text);

}  // namespace sp::client
