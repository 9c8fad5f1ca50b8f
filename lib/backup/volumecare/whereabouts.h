// Whereabouts: which volumes of a cluster's recovery points live in other members of its system.
//
// The snapshots remember where their volume was found (care::tag::volume_at). So the volume does
// not count as deleted when it is renamed there, or when that member leaves or is forgotten.
// Pure. The Estate outlives this object.
#pragma once
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/volumecare/line.h"
#include "backup/volumecare/plan.h"

namespace sp::keeper {

// The ids of the members that a lookup asks, from an answer to SpStatus. Empty outside of a system.
std::set<std::string> members_in(const api::Value& status);

class Whereabouts {
 public:
  Whereabouts(care::Estate& estate, const care::Now& now, const std::set<std::string>& members);

  // The call whose answer take() needs next. None: all is known.
  std::optional<Call> question() const;
  void take(const Result<api::Value>& answer);
  bool has_asked() const { return has_asked_; }
  // Enters the result into the estate. `members` must be read after the last answer, because the
  // volumes of a member that has just left are reported as missing.
  void conclude(const std::set<std::string>& members);

 private:
  // A volume that this cluster does not have, in one series.
  struct Absent {
    std::vector<const care::Row*> snapshots;  // the newest first
    std::vector<std::string> names;           // still to ask for, the last first
    std::string last_place, found_place;      // values of the tag; empty: none
    bool is_sought = false, is_unknown = false;
  };
  void add(const care::Series& series, const care::Now& now, const std::set<std::string>& members);
  void skip_answered();

  care::Estate& estate_;
  std::vector<Absent> absent_;
  size_t next_ = 0;
  bool has_asked_ = false;
};

}  // namespace sp::keeper
