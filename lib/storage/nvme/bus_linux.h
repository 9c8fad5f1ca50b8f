// LinuxBus: moves drives between the kernel's driver and vfio-pci, and keeps their ledgers as
// FOLDER/ADDRESS.ledger. A drive is ours exactly while it has one. Binding blocks, so it runs on
// threads; the destructor waits for them. Needs root. Thread rule: the reactor's thread.
#pragma once
#include <functional>
#include <list>
#include <map>
#include <thread>

#include "platform/base/ids.h"
#include "platform/io/linux/real_host.h"
#include "storage/nvme/bus.h"
#include "storage/nvme/kernel_drive_linux.h"

namespace sp::nvme {

class LinuxBus final : public Bus {
 public:
  // `folder` is on tmpfs, and no other service uses it.
  LinuxBus(io::RealHost& real, std::string folder, ClusterId cluster, Roots roots = {});
  ~LinuxBus() override;

  std::vector<std::string> inherited() override;
  void take(const std::string& serial, Callback<void(Result<Taken>)> done) override;
  Status adopt(const std::string& serial, io::Pci& offered) override;
  void give_back(const std::string& serial, std::shared_ptr<io::Pci> device, bool recalled,
                 Callback<void(Status)> done) override;

  // Of a drive that is taken, or with the kernel; else empty.
  std::string address_of(const std::string& serial) const;

 private:
  struct Noted {  // in a ledger
    std::string address, serial;
    uint32_t extent_count = 0;
  };
  struct Outcome {
    Result<Taken> taken = Taken{};
    bool lasting = false;  // it was unbound in vain: that is not tried again
  };
  struct Job {
    std::function<void()> then;
    std::thread thread;
  };

  void in_thread(std::function<void()> work, std::function<void()> then);
  std::vector<Noted> ledgers() const;
  std::optional<Noted> ledger_for(const std::string& serial) const;
  std::string ledger_path(const std::string& address) const;
  std::filesystem::path device_folder(const std::string& address) const;

  // On threads:
  Outcome take_now(const std::string& serial) const;
  Status write_ledger(const KernelDrive& drive, const std::string& serial,
                      const std::vector<Extent>& extents) const;
  Status bind(const std::string& address, const std::string& driver) const;
  Outcome open_device(const Noted& drive) const;
  Status return_to_kernel(const Noted& drive) const;

  io::RealHost& real_;
  const std::string folder_;
  const ClusterId cluster_;
  const Roots roots_;
  std::map<std::string, std::string> refused_;  // by serial: why
  std::list<Job> jobs_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::nvme
