// The file in which `sp-drive serve` tells the other processes of its host how the drives are. It
// is replaced as a whole, and lies in memory, so that reading it never waits for a drive.
#pragma once
#include <string>

#include "cluster/map/map.h"
#include "cluster/wire/member_messages.h"
#include "health/drive.h"
#include "platform/base/ids.h"

namespace sp::health {

int64_t boot_ms();  // the time of sheets

std::string drives_folder();  // $SP_DRIVES_DIR, else /run/sp/drives
std::string sheet_path(ClusterId cluster, NodeId node);

Status write_sheet(const std::string& path, const Sheet& sheet);  // makes the folder
// An empty sheet, never current, where the file is missing, damaged, or older than a day.
Sheet read_sheet(const std::string& path);

// Adds the drives below its disks to the reports of a server. It looks at the file once a second,
// and parses it when it has changed. Thread rule: the reactor's.
class Reporter {
 public:
  explicit Reporter(std::string path) : path_(std::move(path)) {}
  void add_to(wire::Report& report, const map::Map& map);

 private:
  std::string path_;
  Sheet sheet_;
  int64_t next_look_ms_ = 0;
  std::pair<uint64_t, int64_t> version_;  // of the file: inode, and time of its last change
};

}  // namespace sp::health
