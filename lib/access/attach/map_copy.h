// MapCopy: the part of the map that the volumes of one thread need. It has the servers, the disks
// and the disk sets, and only its own volumes, their attachments and their limited tenants. Thread
// rule: one thread; an Update is a plain value that the thread with the Member creates.
#pragma once
#include <optional>
#include <set>
#include <vector>

#include "cluster/member/member.h"

namespace sp::attach {

class MapCopy final : public member::View {
 public:
  struct Update {
    bool is_whole = false;  // `rows` has the shared tables, in place of `changes`
    std::vector<map::Change> changes;
    map::Map rows;
    wire::ClusterTime time;
  };
  // `changes` are all since the previous Update. Null: the whole map is new.
  static Update update(const member::View& from, const std::vector<map::Change>* changes,
                       const std::set<VolumeId>& volumes, ClientId client);
  void apply(Update update);

  const map::Map& map() const override { return map_; }
  wire::ClusterTime time() const override { return time_; }  // as of the latest Update

 private:
  map::Map map_;
  wire::ClusterTime time_;
};

}  // namespace sp::attach
