// Finds the member that has a volume or snapshot, and claims new names.
//
// A search asks the member that had the name last time. Then it reads the directory, and asks the
// members that are listed. For an id it also asks the cluster of birth. While the directory cannot
// tell, it asks all members. Only an owner says that it has a row. Something is missing only if all
// who were asked have denied it, and a later reading of the directory names nobody new. Silence is
// never taken for a denial. Thread rule: the reactor's. `done` runs in a later turn.
#pragma once
#include <functional>
#include <memory>
#include <string>

#include "mgmt/core.h"

namespace sp::api {

struct Sought {
  std::string name;            // or "~GLOBALID"
  std::string tenant{};        // not empty: only what this tenant sees exists
  bool is_change = false;      // it fails unless the name is known to be in one member only
  bool avoids_loaded = false;  // it fails with loaded_error() if it needs such a member (passing.h)
  uint32_t host_token = 0;     // not 0: only what this token sees exists (host_tokens.h)
};

// Code::not_found. Code::unreachable: a member that may have it is silent. Code::transient: it has
// been moving for seconds. Code::refused: several members have it.
void locate(Core& core, const Sought& sought, std::function<void(Result<ClusterId>)> done);

// No other member can claim the name while the result lives. Code::exists: another member has it.
// Code::unreachable, Code::transient: that is not known now.
void claim_name(Core& core, const std::string& name,
                std::function<void(Result<std::shared_ptr<void>>)> done);

// Another member that has this name or id of a row here, or may have it and is silent; else 0.
void find_namesake(Core& core, const std::string& name, std::function<void(ClusterId)> done);

// The id of the volume or snapshot that has this name in `member`. Code::transient: it is gone.
void ask_for_id(Core& core, ClusterId member, const std::string& name,
                std::function<void(const Result<map::GlobalId>&)> done);

// Whether this cluster has a row with this name or id that callers can use.
bool is_here(Core& core, const std::string& name);

}  // namespace sp::api
