// Hooks: programs of the administrator in the folder dr/ beside sp.toml. They run without a shell,
// read nothing, and write to standard error.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "platform/base/result.h"
#include "platform/io/clock.h"

namespace sp::dr {

struct Hook {
  std::string path;
  std::vector<std::string> arguments, environment;  // "NAME=VALUE", beside ours
  io::Duration timeout{};                           // then it is killed, with its children
};

std::string hook_path(const std::string& config_path, const std::string& name);
Status check_hook(const std::string& path);  // it is there, and can be run
// Code::failed unless it ends with 0. `meanwhile` is called again and again; its error ends it.
Status run_hook(const Hook& hook, const std::function<Status()>& meanwhile);

}  // namespace sp::dr
