#include "backup/volumecare/elsewhere.h"

#include "api/client.h"

namespace sp::keeper {

std::vector<std::string> names_of_volume(const care::Row& snapshot) {
  std::vector<std::string> names{"~" + care::mark_of_snapshot(snapshot).key};
  if (std::string name = care::volume_name_of(snapshot); !name.empty())
    names.push_back(std::move(name));
  return names;
}

Call find_in_system(const std::string& name) {
  return get("MultiCluster/Volume/" + api::path_part(name));
}

bool is_volume_of(const care::Row& volume, const care::Row& snapshot) {
  const care::VolumeMark mark = care::mark_of_snapshot(snapshot);
  return care::key_of(volume) == mark.key && care::is_same(care::mark_of_volume(volume), mark);
}

Result<std::optional<care::Row>> volume_found(const Result<api::Value>& answer,
                                              const care::Row& snapshot) {
  if (!answer.ok()) {
    const Code code = answer.error().code();
    if (code != Code::not_found && code != Code::invalid) return answer.error();
  } else if (!answer->elements().empty()) {
    care::Row volume = care::row_of(answer->elements().front());
    if (is_volume_of(volume, snapshot)) return std::optional(std::move(volume));
  }
  return std::optional<care::Row>();
}

}  // namespace sp::keeper
