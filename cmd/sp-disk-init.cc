// sp-disk-init: makes a device or a file a disk of a cluster; lists devices and what they hold.
//
//   sp-disk-init [--cluster ID] --id N [--size SIZE | --parts N] [--sparse] [--journal PATH]
//                [--dry-run] [--force-overwrite NAME]... DEVICE
//   sp-disk-init --as-journal [--size SIZE | --parts N] DEVICE
//   sp-disk-init --list
//
// Exit codes: 0 done; 2 usage; 3 no such device; 5 the device holds something, is in use or needs
// more parts; others as in sp(7).
#include <cstdio>

#include "platform/base/limits.h"
#include "storage/disk/discover.h"
#include "storage/disk/journal_format.h"
#include "storage/disk/large_drives.h"
#include "storage/nvme/offline_linux.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/output.h"
#include "tools/offline/disk_keys.h"
#include "tools/offline/disk_making.h"

using namespace sp;

namespace {

int list_devices(const cli::OutputOptions& output) {
  const auto devices = disk::discover_devices();
  if (!devices.ok()) return cli::fail("sp-disk-init", devices.error());
  cli::Table table({{"device", "DEVICE"},
                    {"size", "SIZE"},
                    {"model", "MODEL"},
                    {"serial", "SERIAL"},
                    {"used_by", "USED BY"},
                    {"holds", "HOLDS"}});
  for (const disk::Device& device : *devices) {
    std::string holds = device.problem;
    for (const disk::Holding& holding : device.holds)
      holds += (holds.empty() ? "" : ", ") + holding.description;
    table.add({device.path, cli::Bytes64{device.size_bytes}, device.model, device.serial,
               device.used_by, holds});
  }
  table.print(output);
  return cli::exit_done;
}

void print_disks(const std::vector<disk::MadeDisk>& disks, const cli::OutputOptions& output) {
  cli::Table table({{"device", "DEVICE"},
                    {"disk", "DISK"},
                    {"cluster", "CLUSTER"},
                    {"size", "SIZE"},
                    {"data", "DATA"},
                    {"log", "LOG"}});
  for (const auto& [path, made] : disks) {
    char cluster[17];
    std::snprintf(cluster, sizeof cluster, "%016llx",
                  static_cast<unsigned long long>(made.cluster));
    table.add({path, uint64_t{made.disk}, std::string(cluster),
               cli::Bytes64{made.layout.device_bytes}, cli::Bytes64{made.layout.data_bytes},
               cli::Bytes64{made.layout.log_bytes}});
  }
  table.print(output);
}

void print_journals(const std::vector<disk::MadeDisk>& journals, const cli::OutputOptions& output) {
  cli::Table table({{"device", "DEVICE"}, {"size", "SIZE"}, {"journal", "JOURNAL"}});
  for (const auto& [path, made] : journals) {
    const uint64_t bytes = made.layout.device_bytes;
    table.add({path, cli::Bytes64{bytes},
               cli::Bytes64{disk::journal::ring_pages_for(bytes) * disk::journal::page_bytes}});
  }
  table.print(output);
}

Result<ClusterId> cluster_of(const std::string& text, const cli::ClusterOptions& options) {
  if (text.empty()) {
    SP_TRY(auto config, options.load());
    return config.cluster_id;
  }
  std::array<std::byte, 8> bytes{};
  ClusterId id = 0;
  const bool good = from_hex(text, bytes);
  for (const std::byte byte : bytes) id = id << 8 | std::to_integer<ClusterId>(byte);
  if (!good || id == 0)
    return Error(Code::invalid,
                 "--cluster: the id of a cluster is 16 hexadecimal digits, not all zero");
  return id;
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-disk-init", "Format a device or a file as a disk of a cluster.");
  disk::InitRequest request;
  std::string cluster_text, public_key, journal;
  std::optional<uint64_t> id, parts;
  bool list = false, sparse = false, encrypts = false;
  cli::ClusterOptions cluster;
  cli::OutputOptions output;
  options.optional_argument("DEVICE", request.path, "Device or file to format.")
      .number("--id", 1, limits::disks_max - 1, id, "Id of the disk in its cluster, 1 to 4095.")
      .text("--cluster", "ID", cluster_text,
            "Id of the cluster, 16 hexadecimal digits (default: the id in sp.toml).")
      .room("--size", request.create_bytes,
            "Create DEVICE as a new file of this size, such as 10G.")
      .number("--parts", 1, disk::parts_max, parts,
              "Split DEVICE into N equal disks (1 to 128), with consecutive ids from --id.")
      .flag(
          "--sparse", sparse,
          "Do not fill DEVICE with zeros. A drive is then ready at once, and a file stays sparse.")
      .text("--journal", "PATH", journal,
            "Make PATH, a partition or a file on flash, the journal of this hard disk.")
      .flag("--as-journal", request.as_journal,
            "Format DEVICE as a spare journal, or as --parts of them, for 'sp-disk journal'.")
      .flag("--encrypt", encrypts, "Encrypt the disk, for this node's secret and the recovery key.")
      .text("--recovery-public-key", "TEXT", public_key,
            "With --encrypt: the output of 'sp-encrypt public-key' (default: ask the cluster).")
      .flag("--dry-run", request.dry_run,
            "Run all checks and show the disks that would be created. Write nothing.")
      .list("--force-overwrite", "NAME", request.overwrite,
            "Destroy the content NAME on DEVICE. The refusal prints NAME. May be repeated.")
      .flag("--list", list, "List the block devices, what uses them and what they contain.");
  cluster.add(options);
  output.add(options);
  options.check([&]() -> Status {
    if (list && !request.path.empty()) return Error(Code::invalid, "--list takes no DEVICE");
    if (request.as_journal && (request.path.empty() || id || encrypts || !journal.empty()))
      return Error(Code::invalid, "--as-journal needs DEVICE, and no --id, --encrypt or --journal");
    if (parts && !journal.empty())
      return Error(Code::invalid, "each disk needs a journal of its own: see 'sp-disk journal'");
    if (!list && !request.as_journal && (request.path.empty() || !id))
      return Error(Code::invalid, "DEVICE and --id are needed");
    if (!public_key.empty() && !encrypts)
      return Error(Code::invalid, "--recovery-public-key is for --encrypt");
    if (parts && request.create_bytes)
      return Error(Code::invalid, "--parts splits a drive, --size makes a file: give one of them");
    return {};
  });
  if (auto code = options.parse(argc, argv)) return *code;
  if (list) return list_devices(output);

  auto cluster_id = cluster_of(cluster_text, cluster);
  if (!cluster_id.ok()) return cli::fail("sp-disk-init", cluster_id.error());
  if (encrypts) {
    const auto holders = holders_of_new_disk(cluster, public_key);
    if (!holders.ok()) return cli::fail("sp-disk-init", holders.error());
    request.encrypt_for = *holders;
  }
  auto path = nvme::offline_path(request.path);
  if (!path.ok()) return cli::fail("sp-disk-init", path.error());
  request.path = std::move(path).value();
  request.cluster = *cluster_id;
  request.disk = static_cast<DiskId>(id.value_or(0));
  request.write_in_full = !sparse;
  const auto made = make_disks(request, parts, journal);
  if (!made.ok()) return cli::fail("sp-disk-init", made.error());
  request.as_journal ? print_journals(*made, output) : print_disks(*made, output);
  return cli::exit_done;
}
