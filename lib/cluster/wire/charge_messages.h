// How a client reports I/O to the server that counts it for the limits of a tenant
// (cluster/meter/tenant_account.h). Plain values. Their bodies are in wire/data_messages.cc.
#pragma once
#include <cstdint>

#include "cluster/map/io_limits.h"
#include "cluster/wire/message.h"

namespace sp::wire {

constexpr uint64_t charge_wait_ns_max = uint64_t{1} << 60;

struct ChargeTenant {
  VolumeId volume = 0;  // of the tenant
  ClientId client = 0;
  map::Rates rates;  // of the tenant, by the client's map
  map::Gauges amounts;
};

struct ChargeReply {
  uint32_t users = 0;  // 0: nothing was counted, because the maps of the two differ
  map::Gauges wait_ns;
};

}  // namespace sp::wire
