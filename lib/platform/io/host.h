// Host: everything a service may ask of the outside world. Handed to each service at its start; the
// only door to time, randomness, disks and network. The real one is made by io::RealHost
// (platform/io/linux/real_host.h); the simulator makes one per simulated process.
#pragma once
#include "platform/base/log.h"
#include "platform/io/buggify.h"
#include "platform/io/clock.h"
#include "platform/io/disk.h"
#include "platform/io/net.h"
#include "platform/io/random.h"
#include "platform/io/reactor.h"

namespace sp::io {

struct Host {
  Clock& clock;
  Reactor& reactor;
  Random& random;
  DiskOpener& disks;
  Net& net;
  Log& log;
  Buggify* buggify = nullptr;  // the simulator's; no real host has one
};

}  // namespace sp::io
