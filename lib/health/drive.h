// The drives of one node, as `sp-drive serve` knows them, and what follows from that. Plain values.
// Times are milliseconds since the host was booted: all of its processes have the same.
#pragma once
#include <string>
#include <vector>

#include "cluster/wire/drive_news.h"
#include "health/reading.h"

namespace sp::health {

using Way = wire::DriveWay;

struct NamedDisk {  // as sp.toml has it
  uint8_t server = 1;
  std::string path;
  bool operator==(const NamedDisk&) const = default;
};

constexpr size_t serial_bytes_max = 64;

// A drive as sysfs shows it.
struct Place {
  // Unique on the node: where a drive tells none, or that of another one, "~" and its device
  // follow.
  std::string serial;
  std::string model;
  std::string kind;                  // "nvme", "sata", "scsi" or "other"
  std::vector<std::string> devices;  // "nvme0n1", "sda"; none while it is driven directly
  std::string asked_at;              // "/dev/nvme0", "/dev/sda"; empty: it cannot be asked
  std::string pci;                   // its address, or that of its controller; may be empty
  Figure numa_node, has_cache, preferred_write_bytes;
  bool rotational = false;
  std::vector<NamedDisk> disks;
};

// Those with a path "nvme:SERIAL[:NAMESPACE][/PARTITION]".
void add_disks_named_by_serial(Place& place, const std::vector<NamedDisk>& disks);

// What has changed from reading to reading. It goes with the drive, not with its path.
struct History {
  Figure media_errors_seen, pending_sectors_seen;
  int64_t new_errors = 0, new_error_ms = 0;  // since the last day without one; the latest
  int64_t resets = 0;                        // by `sp-drive serve`, since the boot
  int64_t resets_told = 0;                   // the driver's own count, which may begin anew
  std::vector<int64_t> reset_ms;             // the latest few, the oldest first
};

struct Drive : Place {
  Way way = Way::kernel;
  std::string why_kernel;          // it was asked for directly, in vain
  std::vector<std::string> seats;  // of a direct drive, a line each
  std::optional<Reading> reading;  // the last one that succeeded
  int64_t read_ms = 0, valid_until_ms = 0;
  std::string trouble;  // why the last attempt gave no reading
  History history;
};

struct Sheet {
  int64_t written_ms = 0, valid_until_ms = 0;
  std::vector<Drive> drives;  // in order of serial

  bool is_current(int64_t now_ms) const { return written_ms <= now_ms && now_ms <= valid_until_ms; }
};

constexpr int64_t hour_ms = 3'600'000, day_ms = 24 * hour_ms;
constexpr int64_t worn_percent = 90;
constexpr size_t resets_an_hour_failing = 3;

// Without a current reading no figure is known, and the drive is not called hot. It stays worn or
// failing: silence cures neither.
struct Verdict {
  bool is_known = false;
  Way way = Way::unknown;
  std::string why_unknown;
  std::string worn, failing, hot;  // why, for people; empty: not
  const char* word() const;        // the worst of "failing", "worn", "hot", "unknown", "ok"
};
Verdict judge(const Sheet& sheet, const Drive& drive, int64_t now_ms);

const char* way_text(Way way);  // "kernel", "direct", "unknown"

struct HeldDisk {
  DiskId id = 0;
  std::string path;
  std::string serial;  // that its device had when it was opened; empty: not known
};
// The drives below these disks of a server, for its report.
wire::DrivesNews news_of(const Sheet& sheet, const std::vector<HeldDisk>& disks, int64_t now_ms);

}  // namespace sp::health
