// The calls that write and read the definition of a virtual machine (sp-vcctl(8)). They exist
// because sp-vcctl runs hooks, and so has no key with which it could open a volume itself.
#pragma once
#include "api/call.h"

namespace sp::api {

struct Definition {
  // A volume that the machine had when the text was made.
  struct Disk {
    std::string key{};  // care::VolumeMark
    int64_t born_s = 0;
    std::string id{}, name{};  // an empty name: it had none
    void fields(Schema& v) {
      v("key", key);
      v("born", born_s);
      v("id", id);
      v("name", name, as::optional);
    }
  };
  std::string text{};
  int64_t time_s = 0;  // when the hook has given the text
  std::vector<Disk> disks{};
  void fields(Schema& v) {
    v("text", text);
    v("time", time_s, as::range(0, uint64_t{1} << 37));
    v("disks", disks);
  }
};

struct SpDefinitionWrite {
  static constexpr CallInfo call{"POST", "SpDefinitionWrite/{volume}",
                                 "Write the definition of a virtual machine into its volume.",
                                 needs(Role::admin)};
  std::string volume{};
  Definition definition{};
  void fields(Schema& v) {
    v.path(volume);
    definition.fields(v);
  }
};

struct SpDefinitionRead {
  // A definition can have passwords.
  static constexpr CallInfo call{"GET", "SpDefinitionRead/{snapshot}",
                                 "Read the definition of a virtual machine from a recovery point.",
                                 needs(Role::admin)};
  using Answer = Definition;
  std::string snapshot{};
  void fields(Schema& v) { v.path(snapshot); }
};

}  // namespace sp::api
