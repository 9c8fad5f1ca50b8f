#include "tools/admin/node_list.h"

#include <fmt/format.h>

#include <set>

namespace sp::cli {

namespace {

std::string running_versions(const api::Value& services, int64_t node) {
  std::set<std::string> versions;
  for (const char* kind : {"servers", "mgmt", "clients"})
    for (const auto& [number, service] : services[kind].members())
      if (service["nodeId"].integer_or_zero() == node &&
          service["status"].text_or_empty() == "running")
        versions.insert(service["version"].text_or_empty());
  versions.erase("");
  return fmt::format("{}", fmt::join(versions, ","));
}

}  // namespace

int list_nodes(Remote& remote, const std::string& only) {
  auto nodes = remote.get("SpNodesList");
  if (!nodes.ok()) return remote.failed(nodes.error());
  const auto services = remote.get("ServicesList");
  if (!services.ok()) return remote.failed(services.error());
  api::Value::Object rows;
  for (const auto& [id, node] : nodes->members()) {
    if (!only.empty() && id != only && node["name"].text_or_empty() != only) continue;
    api::Value::Object row = node.members();
    row.emplace_back("version",
                     api::Value(running_versions(*services, node["id"].integer_or_zero())));
    rows.emplace_back(id, api::Value(std::move(row)));
  }
  if (rows.empty() && !only.empty())
    return remote.failed(Error(Code::not_found, "node '" + only + "' does not exist"));
  const std::string shown = std::string(columns::nodes) + ", version VERSION, room ROOM";
  return remote.print(api::Value(std::move(rows)), shown.c_str());
}

}  // namespace sp::cli
