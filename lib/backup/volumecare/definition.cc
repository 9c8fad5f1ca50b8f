#include "backup/volumecare/definition.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/utf8.h"
#include "backup/volumecare/sections.h"
#include "backup/volumecare/standing.h"
#include "backup/volumecare/times.h"

namespace sp::care {

namespace {

constexpr int64_t definition_fresh_s = 900;  // a long run asks all hooks before it takes the points

bool has_name(const Row& volume) { return !volume.name.empty() && volume.name[0] != '~'; }

const Row* disk_beside(const Entity& entity, const Row& definition) {
  const auto disk = std::ranges::find(entity.volumes, definition.tag(tag::defines), key_of);
  return disk == entity.volumes.end() ? nullptr : &*disk;
}

// The tags of a disk can change, and so can its template and with it the encryption. A
// misconfigured machine keeps its definition.
bool is_definition_of(const Estate& estate, const Entity& entity, const Row& definition) {
  const Row* const disk = disk_beside(entity, definition);
  const Policy* const policy = estate.config.find(entity.policy);
  return disk != nullptr && disk->template_name == definition.template_name &&
         entity.volumes.size() < volumes_per_point_max &&
         (policy == nullptr || !policy->definition.empty());
}

// Any site can claim that its point is of a machine of this cluster.
bool was_restored_from(const Entity& entity, const Point& point) {
  return std::ranges::any_of(entity.volumes, [&point](const Row& volume) {
    return volume.tags.contains(tag::id) && volume.serial > point.serial &&
           point.of_volume(mark_of_volume(volume)) != nullptr;
  });
}

// How a text names a disk, and what it has to say instead.
struct DiskReference {
  std::string from, to;
  size_t disk = 0;
};

void add_references(std::vector<DiskReference>& all, size_t disk, const api::Definition::Disk& from,
                    const Row& to) {
  all.push_back({"-byid/" + from.id, "-byid/" + to.global_id, disk});
  all.push_back({"-sp-" + from.id + ".raw", "-sp-" + to.global_id + ".raw", disk});
  if (from.name.empty()) return;
  for (const std::string folder : {"/dev/storpool", "/run/storpool/vhost"})
    all.push_back({folder + "/" + from.name,
                   has_name(to) ? folder + "/" + to.name : folder + "-byid/" + to.global_id, disk});
}

// In one pass, because a new cluster may give the id of one disk to another. Yields the disks that
// the text names.
std::set<size_t> replace_references(std::string& text, const std::vector<DiskReference>& all) {
  constexpr std::string_view ends = "'\"<>, \t\r\n";
  std::string replaced;
  std::set<size_t> named;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find_first_of(ends, at), text.size());
    const std::string_view word = std::string_view(text).substr(at, end - at);
    const auto found = std::ranges::find_if(
        all, [word](const DiskReference& one) { return word.ends_with(one.from); });
    if (found == all.end()) {
      replaced += word;
    } else {
      replaced.append(word.substr(0, word.size() - found->from.size())).append(found->to);
      named.insert(found->disk);
    }
    replaced.append(text, end, 1);
    at = end + 1;
  }
  text = std::move(replaced);
  return named;
}

}  // namespace

bool is_definition_volume(const Row& volume) {
  return volume.size_bytes == definition_volume_bytes &&
         (volume.tags.contains(tag::defines) || volume.tag(tag::id).ends_with(definition_ending));
}

void assign_definitions(Estate& estate, std::vector<Row> volumes) {
  std::ranges::sort(volumes, {}, &Row::serial);
  for (Row& volume : volumes) {
    Entity* owner = nullptr;
    for (const Entity* const one :
         estate.entities_labelled(entity_from_tag(volume.tag(tag::machine))))
      if (!one->definition && is_definition_of(estate, *one, volume))
        owner = &estate.entities.at(one->name);
    if (owner != nullptr)
      owner->definition = std::move(volume);
    else
      estate.spare_definitions.push_back(std::move(volume));
  }
}

// Its key follows from that of a disk, so points that share it also share that disk. With a name
// and the label of the machine, it passes for one more disk at a site of release 0.4.0.
Row definition_as_disk(const Entity& entity) {
  const Row& disk = *disk_beside(entity, *entity.definition);
  const VolumeMark mark = mark_of_volume(disk);
  Row row{.name = mark.key + std::string(definition_ending),
          .global_id = entity.definition->global_id};
  row.tags = {{tag::id, row.name}, {tag::born, std::to_string(mark.born_s)}};
  const std::string label = "+" + entity.identity.label + "+";
  for (const auto& [key, value] : disk.tags)
    if (label.find(fmt::format("+{}={}+", key, value)) != std::string::npos) row.tags[key] = value;
  return row;
}

const Row* last_definition_of(const Estate& estate, const Entity& entity) {
  const VolumeSet today = volumes_of(entity);
  const Point* newest = nullptr;
  for (const Point* const point : history_of(estate, entity))
    if (point->definition() != nullptr && (newest == nullptr || point->time_s > newest->time_s) &&
        identity_of(*point).label == entity.identity.label && today.overlaps(volumes_of(*point)) &&
        (point->site.empty() || was_restored_from(entity, *point)))
      newest = point;
  return newest == nullptr ? nullptr : newest->definition();
}

api::Definition definition_of(const Entity& entity, std::string text, int64_t now_s) {
  api::Definition definition{std::move(text), std::max<int64_t>(now_s, 0)};
  for (const Row& volume : entity.volumes) {
    const VolumeMark mark = mark_of_volume(volume);
    definition.disks.push_back(
        {mark.key, mark.born_s, volume.global_id, has_name(volume) ? volume.name : ""});
  }
  return definition;
}

Status check_definition_text(std::string_view text) {
  if (text.empty() || text.size() > definition_text_bytes_max)
    return Error(Code::invalid,
                 fmt::format("a definition has 1 byte to {} KiB", definition_text_bytes_max >> 10));
  const auto is_control = [](unsigned char c) {
    return (c < ' ' && c != '\t' && c != '\n' && c != '\r') || c == 0x7f;
  };
  if (!api::is_utf8(text) || std::ranges::any_of(text, is_control))
    return Error(Code::invalid, "a definition is a text in UTF-8 without control characters");
  return {};
}

Result<std::string> definition_content(api::Definition definition) {
  SP_CHECK(check_definition_text(definition.text));
  const size_t disks = definition.disks.size();
  std::string content = api::encode(std::move(definition));
  if (disks > volumes_per_point_max || content.size() >= definition_volume_bytes)
    return Error(Code::invalid, "the list of disks is too long for a definition");
  content.resize((content.size() / limits::block_bytes + 1) * limits::block_bytes, '\0');
  return content;
}

Result<api::Definition> definition_in(std::string_view content) {
  const auto json = api::parse_json(content.substr(0, content.find('\0')));
  auto definition = json.ok() ? api::decode<api::Definition>(*json, "it") : json.error();
  // The message of a parser could quote the text.
  if (!definition.ok() || !check_definition_text(definition->text).ok() ||
      definition->disks.size() > volumes_per_point_max)
    return Error(Code::damaged, "the snapshot holds no valid definition: choose another point");
  return definition;
}

Result<RestoredDefinition> restored_definition(const api::Definition& definition,
                                               const Point& point, const FindRestored& find) {
  RestoredDefinition restored{definition.text};
  const std::span<const Row> disks = point.disks();
  std::vector<DiskReference> references;
  std::vector<std::string> volumes(disks.size());
  std::set<size_t> known;
  for (size_t i = 0; i < disks.size(); ++i) {
    SP_TRY(const Row volume, find(disks[i]));
    volumes[i] = shown_volume(volume);
    for (size_t n = 0; n < definition.disks.size(); ++n) {
      const api::Definition::Disk& disk = definition.disks[n];
      if (is_same(VolumeMark{disk.key, disk.born_s}, mark_of_snapshot(disks[i])) &&
          known.insert(n).second)
        add_references(references, i, disk, volume);
    }
  }
  const std::set<size_t> named = replace_references(restored.text, references);
  for (size_t i = 0; i < disks.size(); ++i)
    if (!named.contains(i))
      restored.warnings.push_back(
          fmt::format("the definition has no known path of volume {}: correct it", volumes[i]));
  for (size_t n = 0; n < definition.disks.size(); ++n)
    if (const api::Definition::Disk& disk = definition.disks[n]; !known.contains(n))
      restored.warnings.push_back(
          fmt::format("volume {} is not in the point: remove it from the definition",
                      in_quotes(disk.name.empty() ? "~" + disk.id : disk.name)));
  return restored;
}

std::string old_definition_warning(const api::Definition& definition, int64_t point_time_s) {
  if (point_time_s - definition.time_s <= definition_fresh_s) return "";
  return fmt::format("the definition is of {}, because no hook has given a newer one for the point",
                     time_text(definition.time_s));
}

std::string undefined_text(const std::string& why) {
  return "its newest point lacks the present definition: " + why;
}

std::vector<Problem> definition_problems_of(const Estate& estate) {
  std::vector<Problem> problems;
  for (const auto& [name, entity] : estate.entities) {
    const Policy* const policy = estate.policy_of(entity);
    if (policy == nullptr || policy->definition.empty()) continue;
    const Point* const newest = newest_undated(estate.series(name));
    if (newest != nullptr && newest->has_tag(tag::undefined))
      problems.push_back(
          {name, undefined_text(reason_from_tag(newest->snapshots[0].tag(tag::undefined)))});
  }
  return problems;
}

}  // namespace sp::care
