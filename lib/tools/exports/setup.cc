// Groups, their portals, and the base of iSCSI names.
#include <fmt/format.h>

#include "api/calls/targets.h"
#include "api/target_words.h"
#include "tools/cli/exit_code.h"
#include "tools/exports/verbs.h"

namespace sp::targetctl {

Status check_addresses(const Values& v) {
  if (!v.node && (v.instance || v.fixed))
    return Error(Code::invalid, "--instance and --fixed are for the portal of a node: give --node");
  for (const std::string& address : v.addresses) SP_CHECK(cli::checked(api::parse_portal(address)));
  return v.address.empty() ? Status() : cli::checked(api::parse_portal(v.address));
}

int add_group(cli::Remote& remote, const Values& v) {
  return remote.change(api::SpTargetGroupAdd{v.group, v.protocol, v.addresses},
                       fmt::format("group {} added", v.group));
}

int delete_group(cli::Remote& remote, const Values& v) {
  return remote.change(cli::plain_post("SpTargetGroupDelete", v.group),
                       fmt::format("group {} deleted, with its portals", v.group));
}

int add_portal(cli::Remote& remote, const Values& v) {
  const api::TargetPlace home{static_cast<NodeId>(v.node.value_or(0)),
                              static_cast<uint8_t>(v.instance.value_or(0))};
  return remote.change(api::SpTargetPortalAdd{v.group, v.address, home, v.fixed},
                       fmt::format("portal {} added to group {}", v.address, v.group));
}

int delete_portal(cli::Remote& remote, const Values& v) {
  return remote.change(api::SpTargetPortalDelete{v.address},
                       fmt::format("portal {} deleted", v.address));
}

int base_name(cli::Remote& remote, const Values& v) {
  if (!v.name.empty())
    return remote.change(api::SpTargetBaseName{v.name}, "the base name is " + v.name);
  const auto data = remote.get("SpTargetBaseName");
  if (!data.ok()) return remote.failed(data.error());
  if (remote.output.format != cli::Format::table) return remote.print(*data, "name NAME");
  std::puts((*data)["name"].text_or_empty().c_str());
  return cli::exit_done;
}

}  // namespace sp::targetctl
