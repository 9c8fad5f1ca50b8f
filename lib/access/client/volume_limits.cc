// What the limits of a volume need from the map and from the servers.
#include "access/client/volume_impl.h"
#include "cluster/map/limit_rules.h"
#include "cluster/map/tenant_rules.h"
#include "cluster/wire/charge_messages.h"

namespace sp::client {

// Limits are meant for hosts. A backup reads a snapshot and fills a work volume, which have only
// inherited theirs, and the backups of other volumes wait behind it.
std::pair<map::Rates, map::Rates> VolumeImpl::rates() const {
  const map::Map& map = member_->map();
  const auto row = map.volumes.find(options_.volume);
  if (row == map.volumes.end()) return {};
  const bool is_host = options_.writer == Writer::host;
  if (!is_host && (map::is_snapshot(map, row->first) || map::is_work_volume(row->second)))
    return {};
  const map::Tenant* const tenant = is_host ? map::limited_tenant_of(map, row->second) : nullptr;
  return {map::rates_in_force(row->second), tenant != nullptr ? tenant->rates : map::Rates()};
}

bool VolumeImpl::charge_tenant(const map::Gauges& amounts, Servers::Reply reply) {
  const map::Map& map = member_->map();
  const auto row = map.volumes.find(options_.volume);
  if (fenced_ || row == map.volumes.end()) return false;
  const map::Tenant* const tenant = map::limited_tenant_of(map, row->second);
  const map::Service* const server =
      tenant != nullptr ? map::accountant_of(map, tenant->name) : nullptr;
  if (server == nullptr) return false;
  const wire::ChargeTenant charge{options_.volume, client_, tenant->rates, amounts};
  servers_->request(*server, 0, {wire::MessageType::charge_tenant, 0, encode(charge), {}},
                    std::move(reply));
  return true;
}

void VolumeImpl::count_wait(const Throttle::Wait& reason, io::Duration length) {
  meter::LimitFigures& figures =
      reason.is_of_tenant ? meter_->figures.tenant_limits : meter_->figures.limits;
  figures.waited_ns[reason.gauge] += static_cast<uint64_t>(length.count());
}

}  // namespace sp::client
