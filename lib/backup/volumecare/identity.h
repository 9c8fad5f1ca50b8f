// Identity: which volumes are one virtual machine. Pure; plain values.
//
// The tags of a volume give a *label* such as "vmid=100" (entity_of). Each cloud numbers its own
// virtual machines, so volumes are one machine only if they also have the same owner and the same
// cloud. A machine is named by its label while no other machine of its cluster has that label.
// Otherwise the name says what differs: "vmid=100+tenant=acme", "pve-vm=100+pve-loc=lab".
#pragma once
#include <span>
#include <string>
#include <vector>

#include "backup/volumecare/point.h"

namespace sp::care {

namespace tag {
constexpr char cloud[] = "pve-loc";
constexpr char home_cloud[] = "vc-cloud";  // `cloud` before a plan first moved the volume
constexpr char apart[] = "vc-apart";       // its machine is rightly not that of another owner
}  // namespace tag

struct Identity {
  std::string label;
  map::Owner owner;
  std::string cloud;  // empty: not known

  bool operator==(const Identity&) const = default;
};

// Its tenant here, or else the one that it has at another site.
map::Owner owner_of(const Row& row);
// Of a volume or snapshot of the entity with this name.
Identity identity_of(std::string_view entity, const Row& row);
Identity identity_of(const Point& point);  // by its first snapshot
// Whether their volumes would be one machine in one cluster.
bool is_same(const Identity& a, const Identity& b);
// The label has a UUID, so it means the same machine in every cluster.
bool is_unique_label(std::string_view label);
// It says which cloud has numbered the machine.
bool names_its_cloud(const Identity& identity);
// One of these two holds, so the label and the cloud should mean one machine.
bool is_given_once(const Identity& identity);

struct Membership {
  std::string entity;
  Identity identity;
};
// One for each volume. The names are right if all volumes of a cluster with these labels are given.
std::vector<Membership> memberships_of(std::span<const Row> volumes,
                                       const std::vector<std::string>& groups);
// One for each disk. A point of version 0.2.0 can have volumes of several machines.
std::vector<Identity> identities_in(const Point& point);
bool has_several_machines(const Point& point);

// The label, and each name that the machine can have. `row` is one of its volumes or snapshots.
std::vector<std::string> names_for(std::string_view entity, const Row& row);
std::string full_name(const Identity& identity);

}  // namespace sp::care
