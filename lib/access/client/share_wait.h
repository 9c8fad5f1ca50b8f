// The name of a tag that sp-share sets and sp-nfs follows. A constant.
#pragma once

namespace sp::client {

// Of a volume: how long the writes of its share wait for free space (parse_room_wait).
// Without it they wait forever, because a failed write shuts the file system down. For that reason
// a share ignores export_wait_tag, which an earlier export may have left.
constexpr char share_wait_tag[] = "share-wait-for-room";

}  // namespace sp::client
