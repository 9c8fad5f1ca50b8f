// Names that Kubernetes or the cluster stores, and that therefore never change.
#pragma once

namespace sp::csi {

inline constexpr char driver_name[] = "sp-csi";
inline constexpr char controller_folder[] = "/run/sp-csi";
inline constexpr char controller_socket_name[] = "controller.sock";

// The taint of an evicted worker. Its value is the prefix, and then the boot id of the worker. The
// admission policy in packaging/chart/common/evictor.yaml allows only this taint.
inline constexpr char eviction_taint[] = "node.kubernetes.io/out-of-service";
inline constexpr char eviction_value_prefix[] = "sp-csi.";
inline constexpr char api_server_annotation[] = "sp-csi/api-server";  // of the evictor's Secret
inline constexpr char share_name_prefix[] = "csi-";

namespace context_key {
// Of a volume and its attachments: it was created from a snapshot or from another volume.
inline constexpr char copied[] = "copied";
// Of an attachment over NFS: what to mount, as "IP:/NAME".
inline constexpr char share[] = "share";
// Of an attachment: the global id, and the size of the volume if it stored nothing at that time.
inline constexpr char global_id[] = "globalId", empty_bytes[] = "emptyBytes";
}  // namespace context_key

// The values of context_key::copied. Claims of release 0.4.0 have the second. Their pods get the
// folder of a former share even if the volume has other files beside it.
inline constexpr char copied_plainly[] = "true", copied_with_folder[] = "yes";

namespace tag {
inline constexpr char claim[] = "csi-claim", snapshot[] = "csi-snapshot";
inline constexpr char name_space[] = "csi-namespace";
inline constexpr char source[] = "csi-source", clone_template[] = "csi-template";  // of a clone
inline constexpr char snapshot_of[] = "csi-snapshot-of";
inline constexpr char group[] = "csi-group";        // the id of the group snapshot
inline constexpr char claim_bytes[] = "csi-bytes";  // the size to which the claim has grown
// Of a read-only copy of a file system: the workers that may replay its journal, as "3.12".
inline constexpr char readers[] = "csi-readers";
}  // namespace tag

}  // namespace sp::csi
