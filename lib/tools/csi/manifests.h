// The objects that Kubernetes needs for sp-csi, as YAML, for an installation from packages. What it
// shares with the Helm chart comes from packaging/chart/common. A plain value; it asks no cluster.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::csi {

struct Manifests {
  std::string template_name, policy;  // of the storage class; empty: not set
  std::string registry = "registry.k8s.io/sig-storage";
  std::string node_label = "node-role.kubernetes.io/control-plane";
  std::string api_server;  // of the evictor; empty: there is none
  bool no_snapshots = false, has_group_snapshots = false;

  Status check() const;      // Code::invalid, with one line for each wrong option
  std::string text() const;  // only after check()
};

}  // namespace sp::csi
