// The verbs of sp-backup. Each prints its answer; an error is that of the command.
#pragma once
#include <string>

#include "tools/cli/remote.h"

namespace sp::backup {

struct Values {
  std::string action, store, file, entity, point, cluster, directory, template_name, rclone_config;
  bool dry_run = false, now = false, full = false, if_active = false, own = false, yes = false;
  bool accept_loss = false, skip_damaged = false;
  std::string socket, cache_directory;
  std::optional<uint64_t> cache_bytes;
};

// verbs_stores.cc
Status check_store_words(const Values& values);  // needs no cluster
Status store(cli::Remote& remote, const Values& values);
// verbs_upkeep.cc
Status run(cli::Remote& remote, const Values& values);
Status verify(cli::Remote& remote, const Values& values);
Status prune(cli::Remote& remote, const Values& values);  // with a point, this is `delete`
// verbs_check.cc
Status check(cli::Remote& remote, const Values& values);
// verbs_status.cc
Status status(cli::Remote& remote, const Values& values);
// verbs_restore.cc
Status list(cli::Remote& remote, const Values& values);
Status fetch(cli::Remote& remote, const Values& values);
Status extract(cli::Remote& remote, const Values& values);
// verbs_definition.cc
Status definition(cli::Remote& remote, const Values& values);
// verbs_open_linux.cc
Status check_open_words(const Values& values);
Status open(cli::Remote& remote, const Values& values);

}  // namespace sp::backup
