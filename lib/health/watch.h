// Watch: keeps the sheet of a node's drives up to date. It never waits: each drive has at most one
// probe under way, and one that hangs makes only its own drive unknown. Pure: the outside comes
// through Sources, the time with each call. Thread rule: one thread.
#pragma once
#include <chrono>
#include <functional>
#include <map>
#include <memory>

#include "health/direct.h"
#include "health/drive.h"

namespace sp::health {

// One question to one drive. No call blocks.
class Probe {
 public:
  virtual ~Probe() = default;
  virtual std::optional<Result<Reading>> outcome() = 0;  // none: it has not ended
  virtual void abandon() = 0;                            // it is to end as soon as it can
};

struct Sources {
  std::function<std::vector<NamedDisk>()> disks;
  // The kernel's drives, each with those of the disks that lie on its devices.
  std::function<std::vector<Place>(const std::vector<NamedDisk>&)> find;
  std::function<Figure(const std::string& pci)> numa_node;
  std::function<std::unique_ptr<Probe>(const Place&)> ask;
  DirectDrives direct;  // may be empty
};

struct Pace {
  std::chrono::milliseconds interval = std::chrono::seconds(10);  // of surveys and of NVMe drives
  std::chrono::milliseconds smartctl_interval = std::chrono::minutes(10);
  std::chrono::milliseconds patience = std::chrono::seconds(30);  // with one probe
};

class Watch {
 public:
  // `earlier`: of a process before this one, whose history goes on.
  Watch(Sources sources, Pace pace, Sheet earlier);

  void survey(int64_t now_ms);   // looks which drives there are, and asks those that are due
  bool collect(int64_t now_ms);  // takes the answers; true: there was one, or a probe is overdue
  bool is_asking() const;        // a probe is under way, and not overdue
  Sheet sheet(int64_t now_ms) const;

 private:
  struct Entry {
    Drive drive;
    bool is_present = false;
    int64_t seen_ms = 0, due_ms = 0;
    std::unique_ptr<Probe> probe;
    int64_t asked_ms = 0;
    bool is_abandoned = false;
  };
  void take_place(Place place, int64_t now_ms);
  void take_direct(const DirectDrive& told, int64_t now_ms);
  void take_outcome(Entry& entry, Result<Reading> outcome, int64_t read_ms) const;
  void ask(Entry& entry, int64_t now_ms) const;
  int64_t interval_ms(const Drive& drive) const;

  Sources sources_;
  Pace pace_;
  std::map<std::string, Entry> entries_;  // by serial
};

}  // namespace sp::health
