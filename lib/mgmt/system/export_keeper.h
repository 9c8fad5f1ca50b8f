// ExportKeeper: the upkeep of exports and shares whose volumes are in another member
// (map/remote_export.h).
//
// For the exports of this cluster, it asks the member that has the volume to grant each choice of a
// service, and notes the grant with the volume's name and size. It asks at once after a change, and
// every two seconds. For the marks in this cluster, it asks the exporter once a minute whether the
// export still exists. All of this follows from the map, so the next active service goes on with
// it. Thread rule: the reactor's.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "api/value.h"
#include "mgmt/core.h"
#include "platform/base/lifetime.h"

namespace sp::api {

struct ExportQuestion;

class ExportKeeper {
 public:
  explicit ExportKeeper(std::shared_ptr<Core> core);
  void follow(const std::vector<map::Change>& changes);  // none: the map came whole

 private:
  struct Round {
    io::Instant ask_at;
    bool is_asked = false;
    bool is_outdated = false;  // an export has changed since the question
  };
  // Where a search has found a volume that has moved more often than its row says.
  struct Found {
    ClusterId at = 0;
    uint32_t moves = 0;  // of the row
  };

  const map::Map& map() const { return core_->member.map(); }
  void tick();
  void ask_owners();
  void take_answers(ClusterId owner, const std::vector<ExportQuestion>& asked, const Value& json);
  void round_over(ClusterId owner, io::Duration pause);
  void search(const map::RemoteExport& row);
  void ask_exporters();

  std::shared_ptr<Core> core_;
  io::Timer timer_, soon_;
  std::map<ClusterId, Round> rounds_;
  std::map<VolumeId, Found> found_;
  std::set<VolumeId> sought_;
  uint64_t ticks_ = 0;
  Lifetime lifetime_;
};

}  // namespace sp::api
