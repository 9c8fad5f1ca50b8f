// Names that Kubernetes or the cluster stores, and that therefore never change.
#pragma once

namespace sp::csi {

inline constexpr char driver_name[] = "sp-csi";
inline constexpr char controller_folder[] = "/run/sp-csi";
inline constexpr char controller_socket_name[] = "controller.sock";

namespace context_key {
// Of a volume: its global id, if it was created without a source and for a file system.
inline constexpr char created_empty[] = "createdEmpty";
// Of an attachment: the global id, and the size of the volume if it stored nothing at that time.
inline constexpr char global_id[] = "globalId", empty_bytes[] = "emptyBytes";
}  // namespace context_key

namespace tag {
inline constexpr char claim[] = "csi-claim", snapshot[] = "csi-snapshot";
inline constexpr char name_space[] = "csi-namespace";
inline constexpr char source[] = "csi-source", clone_template[] = "csi-template";  // of a clone
inline constexpr char snapshot_of[] = "csi-snapshot-of";
}  // namespace tag

}  // namespace sp::csi
