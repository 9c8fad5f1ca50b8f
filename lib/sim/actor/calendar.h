// Calendar: takes snapshots that are to live for a day, while clocks show anything, and sees that
// none is deleted before. At the end it deletes them itself.
//
// Runs in the world, outside of any host; its requests go through the cluster as everybody's.
// Thread rule: the world's.
#pragma once
#include <cstdint>
#include <memory>
#include <string>

#include "sim/actor/actor.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

class Calendar final : public Actor {
 public:
  // So many snapshots are there at a time. `reprieves` more are to live for a second, and get their
  // day when that is about over: from feature level 8 on.
  Calendar(Cluster& cluster, uint32_t count, uint32_t reprieves);
  ~Calendar() override;

  void start() override;
  // What is gone before its time, or will be; or nothing. To be called often.
  std::string check() override;
  void clear() override;
  bool cleared() const override;
  std::string waits_for() const override;

 private:
  class Impl;
  std::shared_ptr<Impl> impl_;
};

}  // namespace sp::sim
