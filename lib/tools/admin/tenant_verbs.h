// The verbs of sp-tenant(8). Each returns the exit code.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/remote.h"
#include "tools/cli/volume_options.h"

namespace sp::cli {

// An empty text is an option that was not given.
struct TenantValues {
  std::string name, max_size, max_volumes, max_snapshots;
  std::string prefix, templates, nodes, hosts, images, set_limits, policies, generation;
  bool force = false, keep_access = false, merge = false;
  std::vector<std::string> volumes;
  Confirmation confirmation;
  LimitOptions limits;
};

int list_tenants(Remote& remote, const TenantValues& values);
int list_tenant_volumes(Remote& remote, const TenantValues& values);
int create_tenant(Remote& remote, const TenantValues& values);
int update_tenant(Remote& remote, const TenantValues& values);
int delete_tenant(Remote& remote, const TenantValues& values);
int assign_volumes(Remote& remote, const TenantValues& values);  // an empty name: to no tenant

}  // namespace sp::cli
