// Errands: what the control API wants of another site. It has no link of its own, so it leaves
// wishes in a bucket (backup/volumecare/site_config.h), and finds there what a run has heard.
//
// Thread rule: one reactor. The Caller outlives the tasks.
#pragma once
#include "backup/sites/caller.h"

namespace sp::sites {

// The keys of the wishes for this site that are open.
std::vector<std::string> open_wishes(const Pairs& bucket, const std::string& site);
// A wish that is fulfilled goes. One that is refused stays, with the reason in "error". After
// trouble that may pass it stays as it is. Yields the bytes that were fetched.
Task<Result<uint64_t>> grant_wish(Caller& caller, std::string key, std::string wish);
// Notes the backups and exports that the site has for this cluster.
Task<Status> note_copies(Caller& caller);

// Whether asking again may help.
bool may_pass(const Error& error);

}  // namespace sp::sites
