#include "access/client/room_wait.h"

#include "platform/base/units.h"

namespace sp::client {

Result<io::Duration> parse_room_wait(std::string_view text) {
  if (text == "forever") return io::Duration::max();
  SP_TRY(const std::chrono::microseconds wait, parse_duration(text));
  constexpr std::chrono::hours longest(24 * 365 * 100);  // beyond it nanoseconds overflow
  return wait < longest ? io::Duration(wait) : io::Duration::max();
}

}  // namespace sp::client
