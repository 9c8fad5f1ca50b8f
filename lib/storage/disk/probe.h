// Probe: what a device holds, by signatures in its first and last 128 KiB: disks of ours, and what
// others leave there. foreign.h knows the formats of others better, and needs a real device.
#pragma once
#include <string>
#include <vector>

#include "storage/disk/superblock.h"

namespace sp::disk {

constexpr const char* spare_journal_holding = "spare-journal";

struct Holding {
  std::string name;  // "ext", "xfs", "btrfs", "lvm", "gpt", "mbr", "swap", "md", "luks", "zfs",
                     // "cluster-disk", "journal"; what --force-overwrite repeats
  std::string description;  // for people: "disk 7 of cluster 1a2b..., formatted 2026-11-23"
  bool ours = false;
  Superblock superblock{};  // when ours
};

// One device as a set of windows; absent ranges read as zeros. Pure, for tests.
struct ProbeWindow {
  uint64_t offset = 0;
  Bytes bytes;
};
std::vector<Holding> recognise(std::span<const ProbeWindow> windows, uint64_t device_bytes);

// Everything found; empty for a blank device.
void probe(io::Host& host, io::Disk& disk, Callback<void(Result<std::vector<Holding>>)> done);

}  // namespace sp::disk
