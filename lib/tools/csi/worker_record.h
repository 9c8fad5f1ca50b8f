// WorkerRecord: the ConfigMap through which a worker of the Helm chart asks to join the cluster,
// and the controller answers. It holds no secret, because the worker keeps its private key.
//
// Only the name of the ConfigMap says which node asks. An admission policy of the chart lets a pod
// write only the record of its own node. A plain value.
#pragma once
#include <string>

#include "api/calls/security.h"

namespace sp::csi {

struct WorkerRecord {
  static constexpr char label[] = "sp-csi-worker";  // its value is "asking" or "joined"

  std::string node{}, version{};
  std::string public_key{};
  std::optional<api::Invitation> invitation{};  // none: the worker is asking
  std::string refusal{};                        // why the controller has not admitted it yet

  static std::string name_for(const std::string& node);
  // None if the object is no record.
  static std::optional<WorkerRecord> read(const api::Value& object);
  // The object to create, and also the patch of one that has this `version`.
  std::string json() const;
};

// The name in the cluster. A long name of a node ends with a checksum instead.
std::string worker_name_of(const std::string& node);

}  // namespace sp::csi
