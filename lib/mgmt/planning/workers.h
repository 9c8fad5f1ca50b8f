// Workers: hosts that a tenant adds and removes by itself (sp-host(8)). Pure.
//
// A host is a worker if it has the name TENANT_worker_NAME, and an administrator has allowed
// workers for that tenant. The tenant can replace the key of a worker, so a worker gets no volume
// of anybody else.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "cluster/map/map.h"
#include "platform/base/result.h"

namespace sp::mgmt {

struct WorkerName {
  std::string tenant, name;

  // Code::invalid unless parse() of host_name() gives the same again.
  Status check() const;
  std::string host_name() const;
  static std::optional<WorkerName> parse(std::string_view host_name);
};

// None if the tenant may have no workers. With 0, it keeps those that it has.
std::optional<uint64_t> workers_max(const map::Map& map, const std::string& tenant);
// Empty if the client is no worker.
std::string tenant_of_worker(const map::Map& map, ClientId client);
std::vector<const map::ClientHost*> workers_of(const map::Map& map, const std::string& tenant);

}  // namespace sp::mgmt
