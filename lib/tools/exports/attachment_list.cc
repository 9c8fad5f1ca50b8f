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
  auto data = remote.get("SpAttachmentsList");
  if (!data.ok()) return remote.failed(data.error());
  const auto config = remote.config();
  const auto node = config.ok() ? remote.own(*config) : config.error();
  if (auto* rows = data->array(); rows != nullptr)
    for (api::Value& row : *rows) {
      const bool here = node.ok() && row["client"].integer_or_zero() == node->id;
      const auto way = here ? attach::way_of(row["device"].text_or_empty()) : std::nullopt;
      const std::string text =
          way ? std::string(attach::way_name(*way)) : row["target"].text_or_empty();
      row.object()->emplace_back("way", api::Value(text));
      row.object()->emplace_back("socket", api::Value(here ? socket_of(*node, row) : ""));
    }
  return remote.print(*data, cli::columns::attachments);
}

}  // namespace sp::cli
