// The calls about workers: hosts that a tenant adds and removes by itself (sp-host(8)).
#pragma once
#include "api/calls/security.h"

namespace sp::api {

// The name of a host has room for both.
inline constexpr size_t worker_name_bytes_max = 40, worker_tenant_bytes_max = 16;

// The key in the bucket sp-settings whose value is the number of workers that the tenant may have.
inline std::string workers_key(const std::string& tenant) { return "workers." + tenant; }

struct ListedWorker {
  NodeId id = 0;
  std::string name{}, tenant{}, key{};
  bool is_up = false;
  uint64_t attached = 0;
  void fields(Schema& v) {
    v("id", id);
    v("name", name);
    v("tenant", tenant);
    v("up", is_up);
    v("key", key);
    v("attached", attached);
  }
};

struct SpWorkerJoin {
  static constexpr CallInfo call{"POST", "SpWorkerJoin",
                                 "Admit the holder of a temporary key as a worker of a tenant.",
                                 needs(Role::volumes, Scope::tenants)};
  using Answer = Invitation;
  std::string name{}, public_key{};
  std::string tenant{};  // empty: that of the token
  void fields(Schema& v) {
    v("name", name);
    v("publicKey", public_key);
    v("tenant", tenant, as::optional | as::tenant);
  }
};

struct SpWorkerRemove {
  static constexpr CallInfo call{"POST", "SpWorkerRemove",
                                 "Remove a worker that has no volumes, and shut it out.",
                                 needs(Role::volumes, Scope::tenants)};
  std::string name{};
  std::string tenant{};  // empty: that of the token
  void fields(Schema& v) {
    v("name", name);
    v("tenant", tenant, as::optional | as::tenant);
  }
};

}  // namespace sp::api
