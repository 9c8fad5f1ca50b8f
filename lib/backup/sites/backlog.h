// Backlog: what has to go to a site, in which order and as a difference to what, and which
// snapshots must stay here for that. Pure.
//
// Of each entity it is the newest whole point that the site lacks; points between are skipped. But
// one that is half there goes on first, or a copy that takes longer than a link lasts would never
// end. The base is the nearest snapshot that both have, whichever of the two took it: so what
// stands on a received snapshot goes back as a difference.
#pragma once
#include <set>

#include "backup/sites/reading.h"

namespace sp::sites {

// What a site says that it has, by identity.
struct Holdings {
  std::set<std::string> snapshots;
  std::map<std::string, replicate::Token> partial;
  std::set<std::string> damaged;  // of the snapshots: a difference would inherit what they lack
};

// Snapshots that get their names together.
struct Shipment {
  std::string entity;                // of a backup: "volume=" and the id of its volume
  std::optional<care::Point> point;  // nothing: a backup
  std::string label;                 // the slot of the point, or the name of the backup
  int64_t lag_s = 0, objective_s = 0;
  std::vector<Parcel> parcels;
  bool is_full() const;  // something has no base
  std::string_view policy() const { return point ? point->policy : std::string_view(); }
};

// No newer point will follow this one, which the site has.
struct Ending {
  VolumeId snapshot = 0;
  std::string identity;
  bool gone = false;  // its volumes are deleted
  // The tag of the snapshot that says that the site was told so.
  static std::string told_tag(const std::string& site) { return "sp-told." + site; }
  const char* told_value() const { return gone ? "gone" : "ended"; }
};

struct Backlog {
  std::vector<Shipment> shipments;     // the greatest lag, in units of its objective, first
  std::map<VolumeId, Pairs> tags;      // changes: bases that are needed, and those that are not
  std::vector<std::string> abandoned;  // half there, and not to be sent
  std::vector<Ending> endings;         // that the site has yet to hear of
};

struct BacklogInput {
  const map::Map& map;
  const std::string& site;
  const care::Config& config;
  const Holdings& holdings;
  int64_t now_s = 0;
  VolumeId horizon = UINT32_MAX;    // newer snapshots are left to the next time
  std::set<VolumeId> unreadable{};  // backups that must not keep later ones waiting
};
Backlog backlog_of(const BacklogInput& input);

// The policy by which the points of a series go to the site; null: they do not.
const care::Policy* policy_for(const care::Config& config, const care::Series& series,
                               const std::string& site);
// Those that were taken in this cluster.
care::Points own_points(const map::Map& map, VolumeId horizon = UINT32_MAX);

}  // namespace sp::sites
