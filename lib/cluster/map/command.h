// Commands: what can be agreed on. A command is encoded, goes through the Raft log, and is applied
// on every node in the same order; applying is a pure function of state and command (times and
// random ids are in the command, put there by whoever proposes it). A command that is refused
// changes nothing but the index and answers with an Error of the Code named here.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/map/attachment_commands.h"
#include "cluster/map/healing.h"
#include "cluster/map/map.h"
#include "cluster/map/retarget.h"
#include "cluster/map/snapshot_commands.h"
#include "cluster/map/split.h"
#include "cluster/map/target_commands.h"

namespace sp::map {

// membership
struct InitCluster {
  ClusterId id = 0;
  std::string name;
};  // first command of a new cluster; exists when repeated
struct PutNode {
  Node node;
};  // from sp.toml; `up` is ignored. From feature level 2 on `voting` counts for a new node only,
    // and a node that was removed stays out: refused
struct NodeUp {
  NodeId node = 0;
};
struct NodeDown {
  NodeId node = 0;
};  // and all its services and disks
struct AddNode {
  Node node;
};  // by an administrator: as PutNode, for a new node or one that was removed; exists otherwise
struct RemoveNode {
  NodeId node = 0;
};  // with its services and with disks that are in no set and no placement group. Refused while
    // other disks of it are known, it holds attachments, or it is the last that votes
struct SetNodeVoting {
  NodeId node = 0;
  bool voting = true;
};  // refused for the last one that votes
struct DrainNetwork {
  uint32_t network = 1;  // counted from 1
  bool drained = true;
};  // refused if two nodes have no other network in common that is not drained
struct ReloadAddresses {
  uint32_t reloads = 0;  // the new value of Cluster::reloads; a lower one changes nothing
};
struct RaiseFeatureLevel {
  uint32_t level = 0;
  // As SetHealing, before the level starts them.
  bool healing_off = false, splitting_off = false;
};  // exists when it is as high; never lowered: refused
struct ServiceUp {
  Service service;
  std::vector<Disk> disks;
};  // servers: exactly the disks that they hold now
struct ServiceDown {
  ServiceId service;
  uint64_t start_id = 0;
};  // ignored when another start_id is up
struct DiskFailed {
  DiskId disk = 0;
  uint64_t start_id = 0;
  std::string why;
};
struct DiskReturned {
  Disk disk;
  uint64_t start_id = 0;
};  // opened later by a running server
struct DescribeDisk {
  DiskId disk = 0;
  std::string description;
};
struct ForgetDisk {
  DiskId disk = 0;
};  // refused while up or the only complete copy of a set
struct ForgetServer {
  ServiceId service;
};  // refused while up, or while a disk was last seen there

// sets
struct SetActivated {
  SetId set;
  uint32_t epoch = 0;
};  // stale when the epoch moved
struct SetPromote {
  SetId set;
  uint64_t revision = 0;
  DiskId disk = 0;
};  // stale when the row changed in any way since
struct SetEvict {
  SetId set;
  uint32_t epoch = 0;
  DiskId disk = 0;
  bool lost = false;  // it lacks what it acknowledged: it is out of base as well, however few act
  // Only the leader sets this. The copy is behind a broken link, and goes however few act.
  bool is_cut_off = false;
};

// configuration
struct UpdatePlacementGroup {
  std::string name;
  std::optional<std::string> rename;
  std::vector<DiskId> add, remove;
};  // creates too
struct DeletePlacementGroup {
  std::string name;
};  // refused while a template uses it
struct PutTemplate {
  Template row;
  uint32_t set_count = 0;
  bool create = true;
  std::string name_before;
};  // set_count 0: chosen by the number of disks
struct ChangeTemplate {
  Template read, row;
};  // stale when it is not what was read any more; from feature level 2 on, before it PutTemplate
struct LimitVolumes {
  std::string template_name;
};  // its volumes get its limits, whatever they had
struct DeleteTemplate {
  std::string name;
};  // refused while volumes use it
struct CreateVolume {
  std::string name;
  uint64_t size_bytes = 0;
  std::string template_name;
  Limits limits;
  std::map<std::string, std::string> tags;
  int64_t created_ms = 0;
  std::string tenant{};
};
struct UpdateVolume {
  VolumeId volume = 0;
  std::optional<std::string> rename;
  std::optional<uint64_t> size_bytes;
  bool shrink_ok = false;  // a smaller size without it: refused
  std::optional<Limits> limits;
  std::map<std::string, std::string> tags;  // an empty value removes the tag
  std::optional<TemporaryLimits> temporary{};
};
struct DeleteVolume {
  VolumeId volume = 0;
};  // or snapshot; refused while attached, and while a snapshot of it is being taken

// key-value store
struct CreateBucket {
  std::string name;
};
struct DeleteBucket {
  std::string name;
};
struct SetBucket {
  std::string name;
  std::optional<uint64_t> run_if_version_is;
  std::map<std::string, std::string> set;
};  // an empty value deletes; stale on version mismatch

// Of a type that has a row in commands.def.
template <class C>
struct CommandNumber;
#define SP_COMMAND(TYPE, NUMBER, LEVEL)      \
  template <>                                \
  struct CommandNumber<TYPE> {               \
    static constexpr uint8_t value = NUMBER; \
  };
#include "cluster/map/commands.def"
#undef SP_COMMAND

// Any one of the commands, as a value. It is no std::variant, because one of so many types costs
// every source that names it seconds and megabytes. map/command_visit.h has `visit`.
//
// What get_if and get return is valid until the Command is assigned to, moved from or destroyed.
// One that was moved from holds nothing: it may be assigned to, copied and destroyed.
class Command {
 public:
  Command();  // InitCluster{}
#define SP_COMMAND(TYPE, NUMBER, LEVEL) Command(TYPE command);
#include "cluster/map/commands.def"
#undef SP_COMMAND
  Command(const Command& other);
  Command(Command&& other) noexcept;
  Command& operator=(const Command& other);
  Command& operator=(Command&& other) noexcept;
  ~Command();

  uint8_t number() const { return number_; }

  // Null: none is named. Nodes below level_of_authors cannot decode a command that has one.
  const Author* author() const { return author_.get(); }
  void set_author(Author author);

  // Whether it is one of these.
  template <class... C>
  bool is() const {
    return ((number_ == CommandNumber<C>::value) || ...);
  }
  template <class C>
  const C* get_if() const {
    return is<C>() ? static_cast<const C*>(payload_) : nullptr;
  }
  template <class C>
  C* get_if() {
    return is<C>() ? static_cast<C*>(payload_) : nullptr;
  }
  // It has to be a C.
  template <class C>
  const C& get() const {
    return *static_cast<const C*>(payload_of(CommandNumber<C>::value));
  }

 private:
  const void* payload_of(uint8_t number) const;

  uint8_t number_ = 0;       // 0: moved from
  void* payload_ = nullptr;  // owned; of the type that has this number
  std::shared_ptr<const Author> author_;
};

// The numbers of all commands, in the order of commands.def.
std::vector<uint8_t> command_numbers();

// A version byte, the command's number, then its fields. An Author comes before all that.
std::vector<std::byte> encode(const Command& command);
std::optional<Command> decode(Bytes bytes);
std::string_view name(const Command& command);
// The feature level that a process has to support to apply this command.
uint32_t feature_level_of(const Command& command);
// Of an encoded map, also when a newer version has made it; 0: not to be found out.
uint32_t feature_level_of(Bytes map);

}  // namespace sp::map
