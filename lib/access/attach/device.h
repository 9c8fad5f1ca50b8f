// AttachManager: the volumes attached to this host, as block devices with names: /dev/storpool/NAME
// and /dev/storpool-byid/ID are links to the device nodes that the drivers make. It follows orders;
// which volumes should be attached is the affair of the service that owns it.
//
// After a restart: make it with the same drivers, attach() every volume that should be attached
// (what the earlier process left is taken over, its openers go on; but not under another
// generation: writes that the kernel still holds were fenced then), then take_down_left_behind()
// for the rest. Destroying it leaves the devices for a successor. Thread rule: the reactor's;
// completions never run inside the call.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "access/attach/driver.h"
#include "access/attach/generations_linux.h"
#include "access/client/block_device.h"

namespace sp::attach {

struct AttachOptions {
  std::string name_folder = "/dev/storpool";
  std::string id_folder = "/dev/storpool-byid";
  // Keeps the generation and the owner of each device (generations_linux.h). Empty: none is kept,
  // and whatever is left behind is taken over.
  std::string generation_folder;
  // If the drivers create vhost-user sockets: the folder of those, and the folders of their links.
  std::string socket_folder, socket_name_folder, socket_id_folder;
};

struct AttachRequest {
  std::string name;     // the link's name; no '/', not starting with a dot, at most
                        // limits::name_bytes_max bytes
  uint64_t id = 0;      // the volume's; never 0
  std::string id_text;  // the name by ID; empty: the id in decimal
  bool read_only = false;
  std::optional<Way> way;     // empty: the first driver
  uint32_t generation = 0;    // of the attachment; a device left behind by another one is made anew
  uint32_t sector_bytes = 0;  // as of DeviceSpec
  GuestView guest;
};

struct AttachedDevice {
  enum class State : uint8_t { attaching, attached, detaching };
  std::string name;
  uint64_t id = 0;
  std::string id_text;
  std::string path;  // /dev/storpool/NAME
  std::string node;  // /dev/loop3; empty while attaching
  Way way = Way::fuse;
  bool read_only = false;
  State state = State::attaching;
};

class AttachManager {
 public:
  using Attached = Callback<void(Result<std::string>)>;
  using Done = Callback<void(Status)>;

  // `drivers` in order of preference (make_drivers() in ways_linux.h); at least one.
  AttachManager(io::Host& host, std::vector<std::unique_ptr<Driver>> drivers,
                AttachOptions options);
  ~AttachManager();

  // The path /dev/storpool/NAME once the device is there with the right size. Code::exists when
  // this name or id is attached, Code::invalid for a bad name, Code::not_found for a way without
  // driver. The device is owned by the manager from now on, and destroyed on failure.
  void attach(AttachRequest request, std::unique_ptr<client::BlockDevice> device,
              Attached attached);
  // Code::not_found; Code::refused while something has it open, unless forced: its openers get
  // errors then; Code::transient while it is being attached or detached.
  void detach(const std::string& name, bool force, Done done);
  void rename(const std::string& name, const std::string& new_name, Done done);
  std::string path(const std::string& name) const;  // of one that is attached
  // To be called when the BlockDevice's size has changed; `done` when the node has it.
  void resized(const std::string& name, Done done);
  // Takes down what an earlier process left and attach() has not asked for, and removes links that
  // belong to no volume (the folders are this manager's alone): the first error, after trying all.
  // Not the devices of `keep`: they wait for attach(), and their links stay with them. Until
  // `done`, attach() answers Code::transient for what is being taken down.
  void take_down_left_behind(bool force, Done done, const std::set<uint64_t>& keep = {});

  // Notes for a successor which member owns the volume. A failure is logged.
  void note_owner(uint64_t id, const OwnerMark& mark);
  // What is left behind, and is not known to have one of these owners.
  std::set<uint64_t> left_behind_of_others(const std::set<ClusterId>& owners) const;

  void rest(Way way, Callback<void()> done);  // of that driver, if there is one

  std::vector<AttachedDevice> list() const;  // by name
  const std::map<uint64_t, Way>& left_behind() const { return left_behind_; }

 private:
  struct Sweep;
  struct Making;
  // A device node or a socket, and the folders in which it has links.
  struct Target {
    std::string path, name_folder, id_folder;
  };
  std::vector<Target> targets(const AttachedDevice& device) const;  // users are told of the first
  Driver* driver(Way way) const;
  Result<Driver*> choose(const AttachRequest& request) const;
  Status check(const AttachRequest& request) const;
  bool outdated(const AttachRequest& request) const;
  Status mark(uint64_t id, uint32_t generation) const;
  void forget_mark(uint64_t id);
  void make_anew(std::unique_ptr<Making> making, bool keeps_socket);
  void made(const std::string& name, Result<std::string> node, Attached attached);
  Result<std::string> link(const AttachedDevice& device) const;
  void tell(const AttachedDevice& device) const;
  void unlink(const AttachedDevice& device);
  void unlink_left_behind(uint64_t id);
  Status remove_stale_links();
  void later(Done done, Status status);
  Result<AttachedDevice*> find(const std::string& name);

  io::Host& host_;
  AttachOptions options_;
  std::vector<std::unique_ptr<Driver>> drivers_;
  std::map<uint64_t, Way> left_behind_;
  std::set<uint64_t> sweeping_;         // those of them that are being taken down
  std::set<uint64_t> given_up_;         // those of them that could not be taken over
  std::set<uint64_t> refused_by_ublk_;  // their next attach() uses nbd
  std::map<std::string, AttachedDevice> devices_;
  std::map<uint64_t, OwnerMark> owners_;  // of the devices, and of what is left behind
};

}  // namespace sp::attach
