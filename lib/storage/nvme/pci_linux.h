// VfioPci: io::Pci over vfio, with a container of type 1. vfio without an IOMMU is never used.
//
// A handle is four descriptors: container, group, device, and the ledger's file. The first three
// are shared by all processes; a lock belongs to the fourth. Closing the last handle resets the
// device, which may block for a second. Thread rule: the reactor's, except for a handle that
// watches nothing.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "platform/io/linux/fd_watch.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/pci.h"

namespace sp::nvme {

// Whether one process can end a mapping of another, as the service does for a server that has died.
// `unmap` ends one mapping of the caller, and returns the bytes that it has unmapped, or -1. It
// runs first in a forked process, where it may only make system calls, and then in the caller.
Status check_foreign_unmap(const std::function<int64_t()>& unmap);

class VfioPci final : public io::Pci {
 public:
  // Why vfio cannot be used on this host, if so.
  static Status check_host();
  // Opens a device that is bound to vfio-pci, lets it master the bus, and enables its MSI-X
  // vectors. Code::transient: another process holds its group.
  static Result<std::shared_ptr<VfioPci>> open(io::FdWatcher& watcher, const std::string& address,
                                               const std::string& group);
  // Of what descriptors() gave in another process.
  static Result<std::shared_ptr<VfioPci>> receive(io::FdWatcher& watcher,
                                                  std::vector<io::OwnedFd> descriptors);
  explicit VfioPci(io::FdWatcher& watcher) : watcher_(watcher) {}
  ~VfioPci() override;

  // For the service: the file that is shared() and has the locks.
  Status use_ledger(const std::string& path);
  std::vector<int> descriptors(bool with_lock) const;
  void stop_watching() { watch_.reset(); }

  uint32_t id() const override;
  uint32_t read(uint32_t offset) override;
  void write(uint32_t offset, uint32_t value) override;
  Status map(MutableBytes memory, uint64_t address) override;
  Result<MutableBytes> allocate(size_t size_bytes, uint64_t address) override;
  Status unmap(uint64_t address, uint64_t size_bytes) override;
  uint32_t vector_count() const override { return vector_count_; }
  Status on_interrupt(uint32_t vector, Callback<void()> raised) override;
  Status on_recall(Callback<void()> recalled) override;
  MutableBytes shared() override { return shared_; }
  Result<std::shared_ptr<Pci>> lend(uint32_t lock) override;
  bool is_locked(uint32_t lock) override;
  bool pause() override;

 private:
  Status map_registers();
  Status map_ledger(int protection);
  Status enable();
  Status probe_unmap();
  int set_triggers(uint32_t index, uint32_t first, const std::vector<int>& events) const;
  Status watch(uint32_t index, uint32_t number, Callback<void()> signalled);

  io::FdWatcher& watcher_;
  std::string ledger_path_;
  io::OwnedFd ledger_;  // closed last: a free lock says that the device is let go of
  io::OwnedFd container_, group_, device_, event_;
  MutableBytes registers_, shared_;
  std::vector<MutableBytes> allocated_;
  uint32_t vector_count_ = 0;
  std::unique_ptr<io::FdWatch> watch_;
};

}  // namespace sp::nvme
