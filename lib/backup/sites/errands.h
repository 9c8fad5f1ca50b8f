// Errands: what the control API wants of another site. It has no link of its own, so it leaves
// wishes in a bucket (backup/volumecare/site_config.h), and finds there what a run has heard.
//
// Thread rule: one reactor; `done` runs in a later turn. The Caller is there until then.
#pragma once
#include "backup/sites/caller.h"

namespace sp::sites {

// The keys of the wishes for this site that are open.
std::vector<std::string> open_wishes(const Pairs& bucket, const std::string& site);
// A wish that is fulfilled goes. One that is refused stays, with the reason in "error". After
// trouble that may pass it stays as it is. What this returns has to live until `done`.
[[nodiscard]] std::shared_ptr<void> grant_wish(Caller& caller, const std::string& key,
                                               const std::string& wish, Gives<uint64_t> done);
// Notes the backups and exports that the site has for this cluster.
[[nodiscard]] std::shared_ptr<void> note_copies(Caller& caller, Done done);

// Whether asking again may help.
bool may_pass(const Error& error);

}  // namespace sp::sites
