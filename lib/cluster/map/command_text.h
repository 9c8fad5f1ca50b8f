// A command in words, for the audit log. CommandDescriber is a visitor of field lists
// (map/fields.h). The text holds no secret, and has a bounded length. Pure.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include <type_traits>

#include "cluster/map/command.h"

namespace sp::map {

struct CommandText {
  std::string arguments;       // like JSON without quotes
  std::set<VolumeId> volumes;  // the volumes and snapshots that the command names
};
CommandText describe(const Command& command);

class CommandDescriber {
 public:
  CommandText text;

  template <class T>
  void operator()(const char* name, const T& value) {
    if constexpr (std::is_same_v<T, VolumeId>) note_volume(name, value);
    const bool was_hidden = begin_field(name);
    put(value);
    is_hidden_ = was_hidden;
  }
  template <class T>
  void operator()(const char* name, const std::optional<T>& value) {
    if (value) (*this)(name, *value);
  }
  void hex(const char* name, uint64_t value) { (*this)(name, value); }
  template <class T>
  void since(uint32_t, const char* name, const T& value) {
    if (value != T{}) (*this)(name, value);
  }

  template <class T>
  void put(const T& value) {
    if constexpr (std::is_same_v<T, bool>) {
      add(value ? "true" : "false");
    } else if constexpr (std::is_integral_v<T> || std::is_enum_v<T>) {
      add_number(static_cast<int64_t>(value));
    } else if constexpr (requires { value.begin(); }) {
      add("[");
      for (const auto& element : value) {
        separate();
        put(element);
      }
      add("]");
    } else {
      add("{");
      fields(*this, value);
      add("}");
    }
  }
  void put(const std::string& value);
  void put(const ServiceId& value);
  void put(const SetId& value);
  template <class A, class B>
  void put(const std::pair<A, B>& value) {
    const bool was_hidden = std::exchange(is_hidden_, false);
    put(value.first);
    is_hidden_ = was_hidden;
    add(":");
    put(value.second);
  }

 private:
  bool begin_field(std::string_view name);  // returns is_hidden_ as it was
  void note_volume(std::string_view name, VolumeId volume);
  void add(std::string_view more);
  void add_number(int64_t value);
  void separate();

  bool is_hidden_ = false;
};

}  // namespace sp::map
