// The tags by which clouds mark the volumes of one virtual machine. Pure.
#pragma once
#include <array>
#include <string>
#include <string_view>

namespace sp::map {

// The tags of one group are joined by '+'. The policies of VolumeCare can name other groups.
inline constexpr std::array<const char*, 5> usual_machine_groups{"cvm", "nvm+nloc", "pve-vm",
                                                                 "vmid", "osvm"};

// "nvm=12+nloc=0", from the first group whose first tag the volume has. Empty: there is none.
// `value_of` gives the value of a tag, or an empty text.
template <class Groups, class ValueOf>
std::string machine_label(const Groups& groups, const ValueOf& value_of) {
  for (const std::string_view group : groups) {
    std::string label;
    for (size_t at = 0; at < group.size();) {
      const std::string_view key = group.substr(at, group.find('+', at) - at);
      const std::string_view value = value_of(key);
      if (value.empty() && at == 0) break;
      if (!value.empty()) label.append(at == 0 ? "" : "+").append(key).append("=").append(value);
      at += key.size() + 1;
    }
    if (!label.empty()) return label;
  }
  return "";
}

}  // namespace sp::map
