// GuardedHooks: the freeze hooks in the directory freeze/ beside sp.toml. They have the arguments
// of the hook of sp-snap(8), run without a shell, read nothing, and write to standard error.
//
// Each freeze has a *guard*: a process in a session of its own, which runs the hook, keeps the time
// limits, and thaws also when this process has been killed. Thread rule: the only thread of a
// process, because the guard is a fork. The Remote outlives it.
#pragma once
#include "backup/volumecare/freezing.h"
#include "tools/cli/remote.h"

namespace sp::vcctl {

class GuardedHooks final : public keeper::Hooks {
 public:
  explicit GuardedHooks(cli::Remote& remote) : remote_(remote) {}
  // The path of a hook. Code::not_found: it cannot be run.
  Result<std::string> find(const std::string& name);
  std::vector<std::string> environment_for(const care::Entity& entity) const;  // after find()
  Result<std::unique_ptr<keeper::Freeze>> begin(const keeper::HookJob& job) override;

 private:
  cli::Remote& remote_;
  std::string config_path_, node_;  // read when first needed
};

}  // namespace sp::vcctl
