// What the calls about targets read of the map and of the services' reports. Pure.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/value.h"
#include "cluster/map/map.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

// The reports of the target services that are up. It points into what it was made of.
class TargetReports {
 public:
  TargetReports(const map::Map& map, const std::vector<member::ServiceReport>& reports);
  const std::map<ClientId, const member::Report*>& all() const { return all_; }
  bool serves(ClientId service, VolumeId volume) const;

 private:
  std::map<ClientId, const member::Report*> all_;
};

// Of a client that is the place of a target service, whatever runs there.
std::optional<map::Protocol> protocol_at(ClientId client);
std::string service_words(ClientId client);  // "3.1"; of 0 nothing
// What drivers call an iSCSI service by: node + 64 * (K - 1).
uint32_t controller_id(ClientId client);

// None while it is in no group.
std::optional<map::Protocol> protocol_of_export(const map::Map& map, const map::Export& row);
// iSCSI names are compared without their case. Null: unknown.
const map::TargetHost* find_host(const map::Map& map, const std::string& name);
// The services that are home to a portal of the group, ascending.
std::vector<ClientId> homes_of(const map::Map& map, const std::string& group);

// What the export or share with this key is shown under (map/remote_export.h).
// What the deletion of the portal does, if it is the last one of a node in its group and hosts may
// use exports there. Otherwise empty.
std::string last_portal_text(const map::Map& map, const map::Portal& portal);

std::string exported_name(const map::Map& map, VolumeId key);
// The member that has its volume; empty: this cluster.
std::string member_of_export(const map::Map& map, VolumeId key);
// "exported by target group 'g'", for a message; empty: it is neither exported nor shared.
std::string exported_text(const map::Map& map, VolumeId volume);
// The list of SpTargetExports, of these volumes; those that are not exported are left out.
void put_exports(Json& json, const map::Map& map, const std::vector<VolumeId>& volumes,
                 const TargetReports& reports);

}  // namespace sp::mgmt
