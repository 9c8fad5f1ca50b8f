// Calendar: takes snapshots that are to live for a day, while clocks show anything, and sees that
// none is deleted before. At the end it deletes them itself.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <memory>
#include <string>

#include "sim/cluster/cluster.h"

namespace sp::sim {

class Calendar {
 public:
  // So many snapshots are there at a time. `reprieves` more are to live for a second, and get their
  // day when that is about over: from feature level 8 on.
  Calendar(Cluster& cluster, uint32_t count, uint32_t reprieves);
  ~Calendar();

  void start();  // once the cluster is there
  // What is gone before its time, or will be; or nothing. To be called often.
  std::string check();
  void clear();
  bool cleared() const;
  std::string waits_for() const;  // while it is not

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace sp::sim
