// Service: the part of `sp-drive serve` that reads the health of this host's drives and writes the
// sheet. It logs each change of a drive's health. Thread rule: the reactor's; destroyed before the
// host, and before whatever `direct` refers to.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "health/watch.h"
#include "platform/io/host.h"

namespace sp::health {

struct ServiceOptions {
  std::string sheet_path;  // empty: there is no cluster yet, so no service either
  std::string sysfs = "/sys";
  std::string smartctl = "smartctl";
  Pace pace;
  std::function<std::vector<NamedDisk>()> disks;  // of this node; asked before each survey
  DirectDrives direct;                            // may be empty
};

class Service {
 public:
  // Fails when the sheet cannot be written.
  static Result<std::unique_ptr<Service>> start(io::Host& host, ServiceOptions options);

  // Something of `direct` has changed: the sheet is to say so in the next turn.
  void refresh();

 private:
  Service(io::Host& host, const ServiceOptions& options);
  Status survey();
  void collect();
  Status publish();
  void log_changes(const Sheet& sheet);

  io::Host& host_;
  const std::string path_;
  const Pace pace_;
  Watch watch_;
  std::map<std::string, std::string> logged_;  // by serial
  bool could_write_ = true;
  io::Timer survey_timer_, collect_timer_;
};

// For commands: the sheet of the service while that is current. Else the drives are found here;
// `ask` also reads their health, which blocks for `pace.patience` at the most.
Sheet look_at_drives(const ServiceOptions& options, bool ask);

}  // namespace sp::health
