// The Steps on Linux: a device of lib/attach, a mount, a ganesha.nfsd. Thread rule: the reactor's.
#pragma once
#include <memory>
#include <string>

#include "attach/device.h"
#include "attach/os_linux.h"
#include "io/real_host.h"
#include "share/service.h"
#include "target/addresses.h"

namespace sp::share {

// What all shares of the process have in common. It outlives their Steps.
struct Machine {
  io::RealHost& real;
  attach::AttachManager& devices;
  target::Addresses& addresses;
  std::string mounts_folder, servers_folder;  // in them by the id of the volume
};

std::unique_ptr<Steps> make_steps(const Machine& machine, const Ownership& ownership);

}  // namespace sp::share
