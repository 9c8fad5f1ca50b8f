// What the verbs of sp-encrypt do. Each one prints its result, and blocks.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::encryption {

struct Values {
  std::string recovery_key;  // a path
  std::string public_key;
  std::string device;
  std::vector<std::string> disks;
  cli::Confirmation confirmation;
  bool all = false;
  bool force = false;
  bool replace = false;
  bool wait = false;
};

// key_verbs.cc
Status new_recovery_key(cli::Remote& remote, const Values& values);
Status print_public_key(cli::Remote& remote, const Values& values);
Status set_recovery_key(cli::Remote& remote, const Values& values);
Status check_recovery_key(cli::Remote& remote, const Values& values);
Status new_secret(cli::Remote& remote, const Values& values);
Status rotate_secret(cli::Remote& remote, const Values& values);

// conversion_verbs.cc
Status start_conversion(cli::Remote& remote, const Values& values);
Status pause_conversion(cli::Remote& remote, const Values& values);
Status resume_conversion(cli::Remote& remote, const Values& values);

// device_verbs.cc
Status adopt_device(cli::Remote& remote, const Values& values);
Status erase_device(cli::Remote& remote, const Values& values);

}  // namespace sp::encryption
