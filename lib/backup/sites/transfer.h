// Transfers that a Caller begins: snapshots to the other site, and from it. One stream after the
// other, then all get their names at once.
//
// Each yields the bytes of content that went over the link. Thread rule: one reactor. The Caller
// outlives the tasks.
#pragma once
#include "backup/sites/arrival.h"
#include "backup/sites/caller.h"

namespace sp::sites {

Task<Result<uint64_t>> send_snapshots(Caller& caller, std::vector<Parcel> parcels);

// Code::damaged if an outdated copy was kept of one of them (map/loss.h). The site would take its
// blocks for those of the snapshot's time.
Status check_not_outdated(Home& home, const std::vector<Parcel>& parcels);

struct FetchOptions {
  std::string name;           // of the one snapshot; empty: "SITE:" and the name that it had
  std::string template_name;  // where there is no base; empty: the one that it has there
  Pairs tags;
};

// `rows`: of Caller::list(). Those that are here are left out.
Task<Result<uint64_t>> fetch_snapshots(Caller& caller, std::vector<care::Row> rows,
                                       FetchOptions options);

}  // namespace sp::sites
