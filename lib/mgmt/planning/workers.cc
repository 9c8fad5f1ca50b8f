#include "mgmt/planning/workers.h"

#include <fmt/format.h>

#include "api/calls/workers.h"
#include "mgmt/planning/settings.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

// The name of a worker has no '_', so no two tenants can arrive at the same host.
constexpr std::string_view worker_infix = "_worker_";
constexpr std::string_view worker_characters = "abcdefghijklmnopqrstuvwxyz0123456789-.";

}  // namespace

Status WorkerName::check() const {
  if (tenant.empty() || tenant.size() > api::worker_tenant_bytes_max)
    return Error(Code::invalid,
                 fmt::format("a worker needs a tenant whose name has at most {} characters",
                             api::worker_tenant_bytes_max));
  if (name.empty() || name.size() > api::worker_name_bytes_max ||
      name.find_first_not_of(worker_characters) != std::string::npos)
    return Error(Code::invalid,
                 fmt::format("the name of a worker has up to {} small letters, digits and - .",
                             api::worker_name_bytes_max));
  return {};
}

std::string WorkerName::host_name() const { return tenant + std::string(worker_infix) + name; }

std::optional<WorkerName> WorkerName::parse(std::string_view host_name) {
  const size_t at = host_name.rfind(worker_infix);
  if (at == std::string_view::npos) return {};
  WorkerName worker{std::string(host_name.substr(0, at)),
                    std::string(host_name.substr(at + worker_infix.size()))};
  if (!worker.check().ok()) return {};
  return worker;
}

std::optional<uint64_t> workers_max(const map::Map& map, const std::string& tenant) {
  const Pairs& settings = pairs_of(map, settings_bucket);
  const auto found = settings.find(api::workers_key(tenant));
  if (found == settings.end() || !map.tenants.contains(tenant)) return {};
  const auto count = parse_number(found->second, INT64_MAX);
  return count.ok() ? *count : 0;
}

std::string tenant_of_worker(const map::Map& map, ClientId client) {
  const auto host = map.client_hosts.find(client);
  if (host == map.client_hosts.end() || host->second.home != 0) return "";
  const auto worker = WorkerName::parse(host->second.name);
  return worker && workers_max(map, worker->tenant) ? worker->tenant : "";
}

std::vector<const map::ClientHost*> workers_of(const map::Map& map, const std::string& tenant) {
  std::vector<const map::ClientHost*> rows;
  if (tenant.empty()) return rows;
  for (const auto& [id, row] : map.client_hosts)
    if (tenant_of_worker(map, id) == tenant) rows.push_back(&row);
  return rows;
}

}  // namespace sp::mgmt
