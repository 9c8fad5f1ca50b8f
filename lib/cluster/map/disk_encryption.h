// Encryption at rest as the cluster knows it (sp-encryption(7)). A row type like those in
// map/map.h, from feature level 9 on. The superblocks have the truth, and servers report it. A disk
// without a row is not encrypted. Nothing here is secret, and no disk needs it to be opened.
#pragma once
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "platform/base/ids.h"

namespace sp::map {

struct DiskEncryption {
  DiskId disk = 0;
  bool wanted = false;       // an administrator has named this disk. The server reports the rest
  uint8_t percent = 0;       // of the device that is encrypted; 100 only when all of it is
  std::string secret_id;     // of the node's secret that opens it; empty: the disk has no key
  std::string recovery_key;  // that opens it, like Cluster::recovery_key
  uint64_t recovery_serial = 0;
  std::string problem;  // for people, with what to do
  bool operator==(const DiskEncryption&) const = default;

  bool has_key() const { return !secret_id.empty(); }
  bool is_encrypted() const { return percent == 100; }
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, DiskEncryption>
void fields(V& v, R& row) {
  v("disk", row.disk);
  v("wanted", row.wanted);
  v("percent", row.percent);
  v("secret_id", row.secret_id);
  v("recovery_key", row.recovery_key);
  v("recovery_serial", row.recovery_serial);
  v("problem", row.problem);
}

// Commands

// Refused if the cluster has another key, unless `replace`.
struct SetRecoveryKey {
  std::string key;
  bool replace = false;
  int64_t now_ms = 0;
};
// Refused while the cluster has no recovery key.
struct EncryptDisks {
  std::vector<DiskId> disks;
  bool all = false;  // also those that are added later
  std::optional<bool> paused;
};
// By the server that holds the disk. If the disk has a newer recovery key than the cluster, the
// cluster takes it: the state is new, or was restored from an older day.
struct ReportDiskEncryption {
  DiskEncryption row;  // `wanted` is ignored
  uint64_t uuid = 0;
  uint64_t start_id = 0;
};

}  // namespace sp::map
