// The verbs of sp-replicate. Each prints its answer; an error is the command's.
#pragma once
#include <chrono>
#include <string>
#include <vector>

#include "backup/volumecare/site_config.h"
#include "tools/cli/remote.h"

namespace sp::station {

struct Values {
  std::string action, site, file, entity, point, template_name;
  std::vector<std::string> entities;
  std::chrono::milliseconds after{0};
  bool dry_run = false, full = false, if_active = false, yes = false;
};

// verbs_sites.cc
Status check_site_words(const Values& values);  // needs no cluster
Status key(cli::Remote& remote, const Values& values);
Status site(cli::Remote& remote, const Values& values);
Status print_authorized_keys(cli::Remote& remote, const Values& values);
// verbs_run.cc
Status run(cli::Remote& remote, const Values& values);
Status serve(cli::Remote& remote, const Values& values);
Status fetch(cli::Remote& remote, const Values& values);
Status expire(cli::Remote& remote, const Values& values);
// verbs_look.cc
Status status(cli::Remote& remote, const Values& values);
Status list(cli::Remote& remote, const Values& values);
Status verify(cli::Remote& remote, const Values& values);

// By site: {"heard":SECONDS,"error":TEXT} of its last run.
constexpr char state_bucket[] = "site-state";
// In that bucket: an object with a text for each entity or backup whose copy `verify` found bad.
inline std::string bad_copies_key(const std::string& site) { return site + ".bad"; }

// The site that is named, or all that can be called.
Result<std::vector<std::string>> sites_meant(cli::Remote& remote, const Values& values);
// False: --if-active is given, and management is active elsewhere.
Result<bool> is_to_work(cli::Remote& remote, const Values& values);
// Keeps the first failure, and prints later ones.
void keep_first(cli::Remote& remote, Status& first, const Status& next);

}  // namespace sp::station
