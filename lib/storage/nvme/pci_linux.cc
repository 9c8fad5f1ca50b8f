#include "storage/nvme/pci_linux.h"

#include <fcntl.h>
#include <linux/pci_regs.h>
#include <linux/vfio.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>

#include "storage/nvme/ledger.h"

namespace sp::nvme {

namespace {

constexpr const char* container_path = "/dev/vfio/vfio";

Error vfio_error(std::string_view what) { return io::system_error("vfio", what, errno); }

Result<io::OwnedFd> open_container() {
  io::OwnedFd container(::open(container_path, O_RDWR | O_CLOEXEC));
  if (container.get() < 0) return io::system_error(container_path, "cannot be opened", errno);
  if (ioctl(container.get(), VFIO_GET_API_VERSION) != VFIO_API_VERSION ||
      ioctl(container.get(), VFIO_CHECK_EXTENSION, VFIO_TYPE1v2_IOMMU) != 1)
    return Error(Code::not_found, "the module vfio_iommu_type1 is not loaded");
  return container;
}

Result<vfio_region_info> region_of(int device, uint32_t index) {
  vfio_region_info region{.argsz = sizeof region, .index = index};
  if (ioctl(device, VFIO_DEVICE_GET_REGION_INFO, &region) != 0)
    return vfio_error("the device does not describe its regions");
  return region;
}

struct flock lock_range(short type, uint32_t lock) {
  return {.l_type = type, .l_whence = SEEK_SET, .l_start = lock, .l_len = 1};
}

io::OwnedFd duplicate(const io::OwnedFd& fd) {
  return io::OwnedFd(fcntl(fd.get(), F_DUPFD_CLOEXEC, 0));
}

}  // namespace

Status check_foreign_unmap(const std::function<int64_t()>& unmap) {
  const pid_t child = fork();
  if (child < 0) return vfio_error("no process can be started to test it");
  if (child == 0) _exit(unmap() < 0 ? 1 : 0);
  while (waitpid(child, nullptr, 0) < 0 && errno == EINTR) continue;
  const int64_t left_bytes = unmap();
  if (left_bytes < 0) return vfio_error("memory cannot be unmapped");
  if (left_bytes == 0) return {};
  return Error(
      Code::failed,
      "the vfio of this kernel cannot unmap the memory of another process: use Linux 6.0 or newer");
}

// The version of the kernel does not tell, because distributions put a newer vfio into old ones.
Status VfioPci::probe_unmap() {
  SP_CHECK(allocate(page_bytes, window_of(0)));
  return check_foreign_unmap([container = container_.get()] {
    vfio_iommu_type1_dma_unmap range{
        .argsz = sizeof range, .iova = window_of(0), .size = page_bytes};
    return ioctl(container, VFIO_IOMMU_UNMAP_DMA, &range) == 0 ? static_cast<int64_t>(range.size)
                                                               : -1;
  });
}

Status VfioPci::check_host() {
  SP_CHECK(open_container());
  return {};
}

Result<std::shared_ptr<VfioPci>> VfioPci::open(io::FdWatcher& watcher, const std::string& address,
                                               const std::string& group) {
  auto pci = std::make_shared<VfioPci>(watcher);
  const std::string path = "/dev/vfio/" + group;
  pci->group_ = io::OwnedFd(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (pci->group_.get() < 0)
    return errno == EBUSY ? Error(Code::transient, path + " is held by another process")
                          : io::system_error(path, "cannot be opened", errno);
  SP_TRY(pci->container_, open_container());
  int container = pci->container_.get();
  if (ioctl(pci->group_.get(), VFIO_GROUP_SET_CONTAINER, &container) != 0)
    return vfio_error("the IOMMU group is not viable");
  if (ioctl(container, VFIO_SET_IOMMU, VFIO_TYPE1v2_IOMMU) != 0)
    return vfio_error("the IOMMU is refused; it has to remap interrupts");
  SP_CHECK(pci->probe_unmap());
  pci->device_ = io::OwnedFd(ioctl(pci->group_.get(), VFIO_GROUP_GET_DEVICE_FD, address.c_str()));
  if (pci->device_.get() < 0) return vfio_error("the device cannot be opened");
  SP_CHECK(pci->enable());
  SP_CHECK(pci->map_registers());
  return pci;
}

Result<std::shared_ptr<VfioPci>> VfioPci::receive(io::FdWatcher& watcher,
                                                  std::vector<io::OwnedFd> descriptors) {
  if (descriptors.size() != 3 && descriptors.size() != 4)
    return Error(Code::invalid, "a device has come without all of its descriptors");
  auto pci = std::make_shared<VfioPci>(watcher);
  pci->container_ = std::move(descriptors[0]);
  pci->group_ = std::move(descriptors[1]);
  pci->device_ = std::move(descriptors[2]);
  SP_CHECK(pci->map_registers());
  if (descriptors.size() == 3) return pci;
  pci->ledger_ = std::move(descriptors[3]);
  SP_CHECK(pci->map_ledger(PROT_READ));
  return pci;
}

// What the device may still use stays pinned, and is no longer this process's.
VfioPci::~VfioPci() {
  allocated_.insert(allocated_.end(), {registers_, shared_});
  for (const MutableBytes memory : allocated_)
    if (!memory.empty()) munmap(memory.data(), memory.size());
}

Status VfioPci::enable() {
  SP_TRY(const auto config, region_of(device_.get(), VFIO_PCI_CONFIG_REGION_INDEX));
  const auto at = static_cast<off_t>(config.offset + PCI_COMMAND);
  uint16_t command = 0;
  if (pread(device_.get(), &command, sizeof command, at) != sizeof command)
    return vfio_error("the device's configuration cannot be read");
  command |= PCI_COMMAND_MEMORY | PCI_COMMAND_MASTER;
  if (pwrite(device_.get(), &command, sizeof command, at) != sizeof command)
    return vfio_error("the device cannot be made a bus master");
  vfio_irq_info vectors{.argsz = sizeof vectors, .index = VFIO_PCI_MSIX_IRQ_INDEX};
  if (ioctl(device_.get(), VFIO_DEVICE_GET_IRQ_INFO, &vectors) != 0)
    return vfio_error("the device does not describe its interrupts");
  // Their number is fixed by the first call. A positive answer is how many the kernel could give.
  for (vector_count_ = std::min(vectors.count, seats_max + 1); vector_count_ > 0;) {
    const int answer =
        set_triggers(VFIO_PCI_MSIX_IRQ_INDEX, 0, std::vector<int>(vector_count_, -1));
    if (answer == 0) break;
    if (answer < 0) return vfio_error("MSI-X cannot be enabled");
    vector_count_ = std::min(static_cast<uint32_t>(answer), vector_count_ - 1);
  }
  return {};
}

Status VfioPci::map_registers() {
  SP_TRY(const auto bar, region_of(device_.get(), VFIO_PCI_BAR0_REGION_INDEX));
  if (bar.size <= first_doorbell) return Error(Code::invalid, "the device has no doorbells");
  void* const memory = mmap(nullptr, bar.size, PROT_READ | PROT_WRITE, MAP_SHARED, device_.get(),
                            static_cast<off_t>(bar.offset));
  if (memory == MAP_FAILED) return vfio_error("the device's registers cannot be mapped");
  registers_ = {static_cast<std::byte*>(memory), bar.size};
  madvise(memory, bar.size, MADV_DONTFORK);
  return {};
}

Status VfioPci::map_ledger(int protection) {
  struct stat file {};
  if (fstat(ledger_.get(), &file) != 0 || file.st_size < static_cast<off_t>(page_bytes))
    return Error(Code::damaged, "the drive's ledger is cut off");
  const auto size = static_cast<size_t>(file.st_size);
  void* const memory = mmap(nullptr, size, protection, MAP_SHARED, ledger_.get(), 0);
  if (memory == MAP_FAILED) return io::system_error("the drive's ledger", "mmap", errno);
  shared_ = {static_cast<std::byte*>(memory), size};
  madvise(memory, size, MADV_DONTFORK);
  return {};
}

Status VfioPci::use_ledger(const std::string& path) {
  if (ledger_.get() >= 0) return Error(Code::invalid, "the device has come with a ledger");
  ledger_path_ = path;
  ledger_ = io::OwnedFd(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (ledger_.get() < 0) return io::system_error(path, "cannot be opened", errno);
  SP_CHECK(map_ledger(PROT_READ | PROT_WRITE));
  if (shared_.size() != sizeof(Ledger) || ledger_of(*this).version != Ledger::this_version)
    return Error(Code::invalid, path + " is of another version of sp-drive");
  return {};
}

std::vector<int> VfioPci::descriptors(bool with_lock) const {
  std::vector<int> list{container_.get(), group_.get(), device_.get()};
  if (with_lock) list.push_back(ledger_.get());
  return list;
}

uint32_t VfioPci::id() const {
  const auto config = region_of(device_.get(), VFIO_PCI_CONFIG_REGION_INDEX);
  uint16_t ids[2] = {};
  if (!config.ok() || pread(device_.get(), ids, sizeof ids,
                            static_cast<off_t>(config->offset + PCI_VENDOR_ID)) != sizeof ids)
    return absent;
  return uint32_t{ids[0]} << 16 | ids[1];
}

uint32_t VfioPci::read(uint32_t offset) {
  SP_ASSERT(offset < registers_.size());
  const uint32_t value = *reinterpret_cast<const volatile uint32_t*>(registers_.data() + offset);
#if defined(__aarch64__)
  asm volatile("dmb oshld" ::: "memory");  // what follows sees memory as it is after this value
#endif
  return value;
}

void VfioPci::write(uint32_t offset, uint32_t value) {
  SP_ASSERT(offset < registers_.size());
#if defined(__aarch64__)
  asm volatile("dmb osh" ::: "memory");  // devices are outside the domain of C++'s fences
#else
  std::atomic_thread_fence(std::memory_order_release);
#endif
  *reinterpret_cast<volatile uint32_t*>(registers_.data() + offset) = value;
}

Status VfioPci::map(MutableBytes memory, uint64_t address) {
  // The IOMMU maps whole pages of the kernel. A larger one would show the drive all of the ledger.
  if (sysconf(_SC_PAGESIZE) != static_cast<long>(page_bytes))
    return Error(Code::invalid, "direct access to a drive needs a kernel with pages of 4 KiB");
  vfio_iommu_type1_dma_map mapping{.argsz = sizeof mapping,
                                   .flags = VFIO_DMA_MAP_FLAG_READ | VFIO_DMA_MAP_FLAG_WRITE,
                                   .vaddr = reinterpret_cast<uintptr_t>(memory.data()),
                                   .iova = address,
                                   .size = memory.size()};
  if (ioctl(container_.get(), VFIO_IOMMU_MAP_DMA, &mapping) == 0) return {};
  if (errno != ENOMEM) return vfio_error("memory cannot be mapped for the drive");
  return Error(Code::no_space,
               "memory cannot be locked for the drive: set LimitMEMLOCK=infinity (ulimit -l)");
}

Result<MutableBytes> VfioPci::allocate(size_t size_bytes, uint64_t address) {
  void* const memory =
      mmap(nullptr, size_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return Error(Code::no_space, "there is no memory for the queues");
  const MutableBytes made = allocated_.emplace_back(static_cast<std::byte*>(memory), size_bytes);
  madvise(memory, size_bytes, MADV_DONTFORK);
  SP_CHECK(map(made, address));
  return made;
}

Status VfioPci::unmap(uint64_t address, uint64_t size_bytes) {
  vfio_iommu_type1_dma_unmap range{.argsz = sizeof range, .iova = address, .size = size_bytes};
  if (ioctl(container_.get(), VFIO_IOMMU_UNMAP_DMA, &range) == 0) return {};
  return vfio_error("memory cannot be unmapped");
}

int VfioPci::set_triggers(uint32_t index, uint32_t first, const std::vector<int>& events) const {
  static_assert(sizeof(vfio_irq_set) == 5 * sizeof(uint32_t));
  const auto count = static_cast<uint32_t>(events.size());
  std::vector<uint32_t> words{static_cast<uint32_t>(sizeof(vfio_irq_set) + count * sizeof(int)),
                              VFIO_IRQ_SET_DATA_EVENTFD | VFIO_IRQ_SET_ACTION_TRIGGER, index, first,
                              count};
  for (const int event : events) words.push_back(static_cast<uint32_t>(event));
  return ioctl(device_.get(), VFIO_DEVICE_SET_IRQS, words.data());
}

Status VfioPci::watch(uint32_t index, uint32_t number, Callback<void()> signalled) {
  SP_ASSERT(!watch_);
  event_ = io::OwnedFd(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  if (event_.get() < 0 || set_triggers(index, number, {event_.get()}) != 0)
    return vfio_error("an interrupt cannot be had");
  // The call may destroy this handle.
  auto call = std::make_shared<Callback<void()>>(std::move(signalled));
  watch_ = watcher_.watch_readable(event_.get(), [event = event_.get(), call] {
    eventfd_t count = 0;
    if (const auto running = call; eventfd_read(event, &count) == 0) (*running)();
  });
  return {};
}

Status VfioPci::on_interrupt(uint32_t vector, Callback<void()> raised) {
  return watch(VFIO_PCI_MSIX_IRQ_INDEX, vector, std::move(raised));
}

Status VfioPci::on_recall(Callback<void()> recalled) {
  return watch(VFIO_PCI_REQ_IRQ_INDEX, 0, std::move(recalled));
}

// A lock for reading is enough, since only the service locks. So the holder cannot write the
// ledger.
Result<std::shared_ptr<io::Pci>> VfioPci::lend(uint32_t lock) {
  auto lent = std::make_shared<VfioPci>(watcher_);
  lent->ledger_ = io::OwnedFd(::open(ledger_path_.c_str(), O_RDONLY | O_CLOEXEC));
  struct flock range = lock_range(F_RDLCK, lock);
  if (lent->ledger_.get() < 0 || fcntl(lent->ledger_.get(), F_OFD_SETLK, &range) != 0)
    return io::system_error(ledger_path_, "cannot be locked", errno);
  struct stat mine {
  }, theirs{};
  if (fstat(ledger_.get(), &mine) != 0 || fstat(lent->ledger_.get(), &theirs) != 0 ||
      mine.st_ino != theirs.st_ino)
    return Error(Code::damaged, ledger_path_ + " was replaced");
  lent->container_ = duplicate(container_);
  lent->group_ = duplicate(group_);
  lent->device_ = duplicate(device_);
  if (lent->container_.get() < 0 || lent->group_.get() < 0 || lent->device_.get() < 0)
    return vfio_error("the device cannot be handed on");
  return std::shared_ptr<Pci>(std::move(lent));
}

// In doubt it is.
bool VfioPci::is_locked(uint32_t lock) {
  struct flock range = lock_range(F_WRLCK, lock);
  return fcntl(ledger_.get(), F_OFD_GETLK, &range) != 0 || range.l_type != F_UNLCK;
}

bool VfioPci::pause() {
  usleep(1000);
  return true;
}

}  // namespace sp::nvme
