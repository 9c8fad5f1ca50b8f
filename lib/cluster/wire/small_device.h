// How a client reports a device that is smaller than its volume. The report uses
// TargetNews::troubles, which beacons of older releases pass on too. The text is compared and never
// printed, because a host is not trusted. Pure.
#pragma once
#include <string>

#include "cluster/wire/target_news.h"

namespace sp::wire {

inline TargetTrouble small_device_trouble(VolumeId volume) {
  return {"small device " + std::to_string(volume)};
}

}  // namespace sp::wire
