#include "tools/exports/attachment_list.h"

#include "access/attach/ways_linux.h"
#include "tools/cli/columns.h"

namespace sp::cli {

namespace {

std::string socket_of(const NodeConfig& node, const api::Value& row) {
  const std::string device = row["device"].text_or_empty();
  const std::string path = node.vhost_dir + "/" + device.substr(device.rfind('/') + 1);
  return !node.vhost_group.empty() && attach::way_of(path) == attach::Way::vhost ? path : "";
}

}  // namespace

int list_attachments(cli::Remote& remote) {
  Status lack;
  auto data = remote.everywhere().attachments(&lack);
  if (!data.ok()) return remote.failed(data.error());
  const auto config = remote.config();
  const auto node = config.ok() ? remote.own(*config) : config.error();
  bool is_of_system = false;
  if (auto* rows = data->array(); rows != nullptr)
    for (api::Value& row : *rows) {
      const bool is_own = row["ownClient"].is_null() || row["ownClient"].boolean_or_false();
      is_of_system = is_of_system || !row["ownClient"].is_null();
      const bool here = node.ok() && is_own && row["client"].integer_or_zero() == node->id;
      const auto way = here ? attach::way_of(row["device"].text_or_empty()) : std::nullopt;
      const std::string text =
          way ? std::string(attach::way_name(*way)) : row["target"].text_or_empty();
      row.object()->emplace_back("way", api::Value(text));
      row.object()->emplace_back("socket", api::Value(here ? socket_of(*node, row) : ""));
    }
  const std::string with_members =
      std::string(cli::columns::attachments) + ", member IN, clusterName CLIENT_OF";
  const int code =
      remote.print(*data, is_of_system ? with_members.c_str() : cli::columns::attachments);
  if (lack.ok()) return code;
  return remote.failed(Error(Code::unreachable,
                             "the list lacks the volumes of other members, which "
                             "--in shows: " +
                                 lack.error().message()));
}

}  // namespace sp::cli
