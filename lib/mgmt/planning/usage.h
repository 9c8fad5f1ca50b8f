// UsageCount: how much volumes and snapshots hold, asked of the primaries of all disk sets
// (serve/primary_usage.cc).
//
// One count runs at a time. Who asks while it does is answered by the next one, so that what was
// written before the question counts. Sets that do not answer are waited for together, for
// limits::usage_patience, and left out then; one of them is named. Thread rule: one reactor; `done`
// runs in a later turn. Destroying it drops questions without an answer.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"
#include "platform/base/ids.h"

namespace sp::client {
class Servers;
}

namespace sp::mgmt {

// In bytes, of one copy.
struct Usage {
  std::map<VolumeId, uint64_t> held;   // by layer (map/lineage.h)
  std::map<VolumeId, uint64_t> alone;  // by volume or snapshot: what nobody else has
  std::map<GroupId, uint64_t> groups;  // all that is held, by group of disk sets
  std::string missing;                 // a set that is not in it, and why; empty: all are
  std::map<SetId, uint64_t> sets;      // all that is held, by disk set
  std::map<VolumeId, uint64_t> coded;  // of `held`, what lies in stripes and not in copies
};

class UsageCount {
 public:
  using Done = std::function<void(const Usage& usage)>;
  virtual ~UsageCount() = default;
  virtual void ask(Done done) = 0;
  virtual void map_changed() = 0;

  // `member` outlives it.
  static std::unique_ptr<UsageCount> make(io::Host& host, member::Member& member,
                                          std::shared_ptr<client::Servers> servers);
};

}  // namespace sp::mgmt
