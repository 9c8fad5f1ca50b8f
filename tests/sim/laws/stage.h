// Stage: the volume that the operations of law 5 meet on, and the picture that a user gets of it.
//
// The volume "v" has two objects, and its snapshot "old" has other content in both. The snapshot
// "alien" has nothing in common with them. All are in the template "work", beside which there is
// "far". Thread rule: the world's.
#pragma once
#include <deque>

#include "sim/cluster/target_services.h"
#include "sim/laws/holder.h"
#include "sim/workload/visitor.h"

namespace sp::sim::laws {

struct Picture {
  enum class Place { listed, trash, gone };
  struct Row {
    std::string name;  // "*": the cluster has chosen it
    bool is_snapshot = false;
    uint64_t objects = 2;
    uint64_t head = 0, tail = 0;  // the stamps in its first two objects
    std::string template_name = "work";
    Place place = Place::listed;
  };

  Row volume{"v", false, 2, 2, 2}, old{"old", true, 2, 1, 1};
  std::vector<Row> others{{"alien", true, 1, 3, 0}};
  int64_t iops = 0, write_iops = 0;    // of the volume
  int64_t copies = 3, min_copies = 2;  // of the template "work"
  std::string tenant;
  std::string writer, reader;  // the names of the holders that are served
  bool is_exported = false;    // and served by one target service
  bool is_possible = true;     // else an operation has succeeded that had to be refused

  std::string text() const;  // equal for equal pictures
};

class Stage {
 public:
  explicit Stage(Case& on) : one(on) {}
  static ClusterSetup setup();
  Status build();
  Status start_targets();  // iSCSI on nodes 1 and 2, as the group "iscsi"

  Holder& add_holder(const std::string& name, map::Rights rights);
  Holder* holder(map::Rights rights);           // null: nobody with these rights holds the volume
  std::string with_id(std::string text) const;  // '%' stands for the global id of the volume

  // When all has come to rest. It ends holders and export, and brings back what is in the trash.
  Result<Picture> take_picture();
  // Everything can be deleted, and then the disks are empty.
  Status clear();

  Case& one;
  VolumeId volume = 0;

 private:
  Status fill(const std::string& name, uint64_t objects, uint64_t stamp);
  Status eventually(const std::function<Status()>& check);
  Status check_holders();
  Status end_export(Picture& picture);
  Status read_content(const api::Value& listed, Picture::Row& row);
  Status delete_all();
  Status check_disks_empty();

  std::string global_id_;
  std::deque<Holder> holders_;
  std::optional<Visitor> visitor_;
  std::optional<TargetServices> targets_;
};

}  // namespace sp::sim::laws
