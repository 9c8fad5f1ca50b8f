// sp-vcctl definition.
#include "backup/volumecare/definition.h"

#include <fmt/format.h>

#include "backup/volumecare/elsewhere.h"
#include "backup/volumecare/restore.h"
#include "backup/volumecare/revert.h"
#include "backup/volumecare/times.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

namespace {

// Null: the estate has none.
const care::Row* volume_where(const care::Estate& estate,
                              const std::function<bool(const care::Row&)>& holds) {
  for (const auto& [name, entity] : estate.entities)
    for (const care::Row& volume : entity.volumes)
      if (holds(volume)) return &volume;
  return nullptr;
}

// The old id is no answer for a missing volume, because a new cluster gives it to another one.
Result<care::Row> living_disk(const keeper::Chosen& chosen, const care::Row& snapshot) {
  const care::Row* const volume = volume_where(chosen.view.estate, [&](const care::Row& one) {
    return keeper::is_volume_of(one, snapshot);
  });
  if (volume != nullptr) return *volume;
  return Error(Code::not_found,
               fmt::format("the volume of {} is not in this cluster: restore it with 'sp-vcctl "
                           "revert', or give --clone or --original",
                           snapshot.name));
}

Result<care::Row> cloned_disk(Cluster& cluster, const std::string& name, const care::Point& point) {
  SP_TRY(const keeper::View view, cluster.look_at(name));
  const care::Row* const volume = volume_where(view.estate, [&](const care::Row& one) {
    return one.name == name && one.tag(keeper::clone_of_tag) == point.slot;
  });
  if (volume != nullptr) return *volume;
  return Error(Code::not_found,
               fmt::format("there is no clone {} of point {}: run 'sp-vcctl clone' first, with the "
                           "same --suffix",
                           name, point.slot));
}

Error no_definition(const keeper::Chosen& chosen) {
  const care::Row* const last = chosen.alive == nullptr
                                    ? nullptr
                                    : care::last_definition_of(chosen.view.estate, *chosen.alive);
  return {
      Code::not_found,
      fmt::format("point {} of {} has no definition: {}", care::time_text(chosen.point->time_s),
                  chosen.shown,
                  last == nullptr ? std::string("see DEFINITIONS in sp-vcctl(8)")
                                  : fmt::format("point {} has one", last->tag(care::tag::slot)))};
}

}  // namespace

void print_definition(const cli::OutputOptions& output, const std::string& entity,
                      const std::string& slot, const api::Definition& definition) {
  if (output.format != cli::Format::json) {
    fmt::print("{}", definition.text);
    return;
  }
  api::Json json;
  json.begin_object().put("entity", entity).put("slot", slot);
  json.put("defined", care::time_text(definition.time_s)).put("text", definition.text);
  fmt::print("{}\n", json.end_object().take());
}

Status definition(Cluster& cluster, const Values& v) {
  SP_TRY(keeper::View view, cluster.look_at(v.entity));
  SP_TRY(const keeper::Chosen chosen, keeper::choose(std::move(view), v.entity, v.point));
  const care::Point& point = *chosen.point;
  if (point.definition() == nullptr) return no_definition(chosen);
  const api::SpDefinitionRead read{"~" + point.definition()->global_id};
  SP_TRY(api::Definition stored, cluster.call(read).take());
  if (!v.original) {
    const care::FindRestored find = [&](const care::Row& snapshot) {
      return v.of_clone ? cloned_disk(cluster, clone_name_of(snapshot, v.suffix), point)
                        : living_disk(chosen, snapshot);
    };
    SP_TRY(care::RestoredDefinition restored, care::restored_definition(stored, point, find));
    stored.text = std::move(restored.text);
    for (const std::string& warning : restored.warnings) warn(warning);
  }
  if (v.of_clone)
    warn("the definition has the name, UUID and MAC addresses of the original: change them");
  if (const std::string old = care::old_definition_warning(stored, point.time_s); !old.empty())
    warn(old);
  print_definition(cluster.remote().output, chosen.entity, point.slot, stored);
  return {};
}

}  // namespace sp::vcctl
