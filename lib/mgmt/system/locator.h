// Finds the member that has a volume or snapshot, and claims new names.
//
// A search asks the member that had the name last time. Then it reads the directory, and asks the
// members that are listed. For an id it also asks the cluster of birth. While the directory cannot
// tell, it asks all members. Only an owner says that it has a row. Something is missing only if all
// who were asked have denied it, and a later reading of the directory names nobody new. Silence is
// never taken for a denial. Thread rule: the reactor's.
#pragma once
#include <string>

#include "mgmt/system/host_tokens.h"

namespace sp::mgmt {

// What a member knows of one name or id.
struct Presence {
  std::string state{};
  bool is_deleted = false;  // it is in the trash
  std::string id{};
  std::string owner{};
  bool was_twice = false;         // the member has seen the name in another member too
  std::optional<HexNumber> to{};  // the member to which it is handed over
  void fields(Schema& v);
};

// Asks a member whether it has these volumes or snapshots.
struct HasStep {
  static constexpr std::string_view step = "has";
  struct Answer {
    HexNumber epoch{};   // of the directory
    uint64_t index = 0;  // of the member's map
    std::vector<Presence> answers{};
    std::optional<uint64_t> transit_index{};  // see Publisher; with the next two, only on request
    Packed<std::vector<map::MoveId>> handed_over{}, expected{};
    void fields(Schema& v);
  };
  std::vector<std::string> names{};
  std::string tenant{};
  uint32_t host_token = 0;
  std::optional<HostRights> host{};
  bool with_transit = false;
  void fields(Schema& v);
};
// As ask_peer(), and there is one answer for each name.
Task<Result<HasStep::Answer>> ask_has(Core& core, ClusterId member, HasStep question);

struct Sought {
  std::string name;            // or "~GLOBALID"
  std::string tenant{};        // not empty: only what this tenant sees exists
  bool is_change = false;      // it fails unless the name is known to be in one member only
  bool avoids_loaded = false;  // it fails with loaded_error() if it needs such a member (passing.h)
  uint32_t host_token = 0;     // not 0: only what this token sees exists (host_tokens.h)
};

// Code::not_found. Code::unreachable: a member that may have it is silent. Code::transient: it has
// been moving for seconds. Code::refused: several members have it.
Task<Result<ClusterId>> locate(Core& core, Sought sought);

// No other member can claim the name while the result lives. Code::exists: another member has it.
// Code::unreachable, Code::transient: that is not known now.
Task<Result<io::AtExit>> claim_name(Core& core, std::string name);

// Another member that has this name or id of a row here, or may have it and is silent; else 0.
Task<ClusterId> find_namesake(Core& core, std::string name);

// The id of the volume or snapshot that has this name in `member`. Code::transient: it is gone.
Task<Result<map::GlobalId>> ask_for_id(Core& core, ClusterId member, std::string name);

// Whether this cluster has a row with this name or id that callers can use.
bool is_here(Core& core, const std::string& name);

}  // namespace sp::mgmt
