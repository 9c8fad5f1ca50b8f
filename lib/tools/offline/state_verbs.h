// What the verbs of sp-state do. Each returns the exit code.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "storage/disk/key_slots.h"
#include "tools/cli/remote.h"

namespace sp {

struct StateWork {
  std::vector<std::string> from;
  std::string file, second, plan;
  std::optional<uint64_t> voter;
  bool overwrite = false;
  bool outdated = false;
  bool yes = false;
  disk::Keyring keys;
};

int save_state(cli::Remote& remote, const StateWork& work);
int show_state(const cli::Remote& remote, const StateWork& work);
int compare_states(const cli::Remote& remote, const StateWork& work);
int rebuild_state(const cli::Remote& remote, const StateWork& work);
int apply_state(const cli::Remote& remote, const StateWork& work);

}  // namespace sp
