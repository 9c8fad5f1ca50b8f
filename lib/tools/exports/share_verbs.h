// The verbs of sp-share that change something. Each returns the exit code.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "api/calls/shares.h"
#include "tools/cli/remote.h"

namespace sp::cli {

inline constexpr char share_columns[] =
    "name NAME, volume VOLUME, source SOURCE, node NODE number, state STATE, "
    "readOnly READ_ONLY boolean, noRootSquash NO_ROOT_SQUASH boolean, anyPort ANY_PORT boolean, "
    "clients CLIENTS numbers, trouble TROUBLE";

struct ShareValues {
  struct Switch {
    bool on = false, off = false;
    std::optional<bool> given() const { return on || off ? std::optional(on) : std::nullopt; }
  };
  api::SpShareCreate create;  // the options that only this verb has
  std::string name, erase, wait_for_room;
  std::vector<std::string> clients;
  Switch read_only, no_root_squash, any_port;
  bool no_wait = false;
  std::optional<uint64_t> to;

  std::string call(const char* name_of_call) const;
  Status check_create() const;
  bool changes_access() const;
  Status check_update() const;
};

int create_share(cli::Remote& remote, const ShareValues& values);
int update_share(cli::Remote& remote, const ShareValues& values);
int move_share(cli::Remote& remote, const ShareValues& values);

}  // namespace sp::cli
