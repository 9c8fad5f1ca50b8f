#include "tools/exports/libvirt_disk.h"

#include <fmt/format.h>

#include "access/attach/guest_view.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

std::string xml_text(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (std::string_view("<>&'\"\t\r\n").find(c) != std::string_view::npos)
      escaped += fmt::format("&#{};", static_cast<int>(c));
    else
      escaped += c;
  }
  return escaped;
}

std::string socket_xml(const std::string& path, const std::string& target) {
  return fmt::format(
      "<disk type='vhostuser' device='disk' snapshot='no'>\n"
      "  <driver name='qemu' type='raw' queues='4'/>\n"
      "  <source type='unix' path='{}'><reconnect enabled='yes' timeout='1'/></source>\n"
      "  <target dev='{}' bus='virtio'/>\n"
      "</disk>\n",
      xml_text(path), target);
}

std::string device_xml(const std::string& path, const std::string& target,
                       const attach::GuestView& guest, bool read_only) {
  return fmt::format(
      "<disk type='block' device='disk'>\n"
      "  <driver name='qemu' type='raw' cache='none' io='native' discard='unmap' "
      "error_policy='stop'/>\n"
      "  <source dev='{}'/>\n"
      "  <blockio logical_block_size='{}' physical_block_size='4096'/>\n"
      "  <target dev='{}' bus='virtio'/>\n"
      "  <serial>{}</serial>\n"
      "{}</disk>\n",
      xml_text(path), guest.sector_bytes, target, xml_text(guest.serial),
      read_only ? "  <readonly/>\n" : "");
}

Result<std::string> disk_xml(Remote& remote, const LibvirtDisk& disk, const std::string& name,
                             bool read_only) {
  SP_TRY(const Config config, remote.config());
  SP_TRY(const NodeConfig node, remote.own(config));
  if (disk.device && !node.block_devices)
    return Error(Code::refused, "this node has block_devices = false in sp.toml: omit --device");
  if (!disk.device && node.vhost_group.empty())
    return Error(
        Code::refused,
        "this node has no vhost-user sockets: set vhost_group in sp.toml, or give --device");

  auto found = remote.get("Snapshot/" + api::path_part(name));
  const bool is_snapshot = found.ok();
  if (!is_snapshot && name.find('@') == std::string::npos &&
      (found.error().code() == Code::not_found || found.error().code() == Code::invalid))
    found = remote.get("Volume/" + api::path_part(name));
  if (!found.ok()) return found.error();
  const api::Value& row = found->elements().empty() ? *found : found->elements().front();
  const std::string id = row["globalId"].text_or_empty();

  // A name can pass to another volume while the guest runs, and a migration would then open that.
  const std::string path = (disk.device ? node.block_dir : node.vhost_dir) + "-byid/" + id;
  if (!disk.device) return socket_xml(path, disk.target);
  std::map<std::string, std::string> tags;
  for (const auto& [key, value] : row["tags"].members()) tags[key] = value.text_or_empty();
  return device_xml(path, disk.target, attach::guest_view(id, tags, 0), read_only || is_snapshot);
}

}  // namespace

void LibvirtDisk::add(Options& options) {
  options.text(
      "--libvirt", "TARGET", target,
      "Print the XML of the volume as the libvirt disk TARGET, such as vda. Attach nothing.");
  options.flag("--device", device, "With --libvirt, use the block device and not the socket.");
  options.check([this]() -> Status {
    if (target.empty()) return device ? Error(Code::invalid, "--device needs --libvirt") : Status();
    if (target.starts_with("vd") && target.size() > 2 &&
        target.find_first_not_of("abcdefghijklmnopqrstuvwxyz") == std::string::npos)
      return {};
    return Error(Code::invalid, "--libvirt: give the name of a virtio disk, such as vda");
  });
}

int LibvirtDisk::print(Remote& remote, const std::string& name, bool read_only) const {
  const auto xml = disk_xml(remote, *this, name, read_only);
  if (!xml.ok()) return remote.failed(xml.error());
  if (remote.output.format == Format::json)
    fmt::print("{{\"xml\": {}}}\n", json_quoted(*xml));
  else
    fmt::print("{}", *xml);
  return exit_done;
}

}  // namespace sp::cli
