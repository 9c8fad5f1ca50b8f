// Definition: the text from which a hypervisor defines a virtual machine, as part of its recovery
// points. Pure; plain values.
//
// The text can have passwords, and the agreed state is small and not encrypted. So it is the
// content of a small volume on the template of one of the machine's disks. Each point has a
// snapshot of that volume, which is sent, stored, locked and deleted like those of the disks.
// The volume is no disk: it has no name and no tenant, and it keeps no machine alive.
#pragma once
#include <functional>

#include "api/calls/definitions.h"
#include "backup/volumecare/plan.h"
#include "platform/base/limits.h"

namespace sp::care {

namespace tag {
// Of the volume of a definition.
constexpr char defines[] = "sp-defines";  // key_of() the disk that it stands beside
constexpr char machine[] = "sp-machine";  // entity_tag() of its label, from its first write on
// Of the snapshots of a point: why the definition was not renewed for it.
constexpr char undefined[] = "sp-undefined";
}  // namespace tag

// One write replaces the content, or leaves it as it was.
constexpr size_t definition_volume_bytes = limits::io_bytes_max;
constexpr size_t definition_text_bytes_max = 256U << 10;

// A site of release 0.4.0 also creates one at a failover, as if it were a disk.
bool is_definition_volume(const Row& volume);
// Gives each entity its Entity::definition. The other volumes become Estate::spare_definitions.
void assign_definitions(Estate& estate, std::vector<Row> volumes);
// The volume of Entity::definition as a point knows it.
Row definition_as_disk(const Entity& entity);
// The snapshot with the newest definition of this machine; null: there is none.
const Row* last_definition_of(const Estate& estate, const Entity& entity);

api::Definition definition_of(const Entity& entity, std::string text, int64_t now_s);
// Code::invalid unless it is a short text in UTF-8, without control characters for a terminal.
Status check_definition_text(std::string_view text);
// Whole blocks for the beginning of the volume. Code::invalid.
Result<std::string> definition_content(api::Definition definition);
Result<api::Definition> definition_in(std::string_view content);  // Code::damaged

struct RestoredDefinition {
  std::string text;
  std::vector<std::string> warnings{};
};
// The volume that was restored from this snapshot.
using FindRestored = std::function<Result<Row>(const Row& snapshot)>;
// Replaces the paths and Proxmox volume names of the point's disks, and nothing else. So a serial
// number, by which the guest may know its disk, stays. The errors are those of `find`.
Result<RestoredDefinition> restored_definition(const api::Definition& definition,
                                               const Point& point, const FindRestored& find);
// Empty unless the definition is much older than its point.
std::string old_definition_warning(const api::Definition& definition, int64_t point_time_s);

std::string undefined_text(const std::string& why);
std::vector<Problem> definition_problems_of(const Estate& estate);

}  // namespace sp::care
