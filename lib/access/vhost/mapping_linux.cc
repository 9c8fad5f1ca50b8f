#include "access/vhost/mapping_linux.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>

namespace sp::vhost {

namespace {

constexpr uint64_t file_bytes_max = uint64_t{1} << 45;
thread_local Mapping* first_mapping = nullptr;

uint64_t page_bytes_of(const os::Fd& file) {
  struct statfs system {};
  if (::fstatfs(file.number(), &system) == 0 && system.f_type == HUGETLBFS_MAGIC)
    return static_cast<uint64_t>(system.f_bsize);
  return static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

}  // namespace

Mapping::Mapping(MutableBytes pages, MutableBytes bytes, std::atomic<bool>& is_lost)
    : pages_(pages), bytes_(bytes), is_lost_(is_lost), next_(std::exchange(first_mapping, this)) {
  struct sigaction action {};
  action.sa_sigaction = on_bus_error;
  action.sa_flags = SA_SIGINFO;
  ::sigaction(SIGBUS, &action, nullptr);
}

Mapping::~Mapping() {
  Mapping** link = &first_mapping;
  while (*link != this) link = &(*link)->next_;
  *link = next_;
  ::munmap(pages_.data(), pages_.size());
}

void Mapping::on_bus_error(int signal, siginfo_t* information, void* /*context*/) {
  const auto address = reinterpret_cast<uintptr_t>(information->si_addr);
  for (Mapping* mapping = first_mapping; mapping != nullptr; mapping = mapping->next_) {
    const MutableBytes pages = mapping->pages_;
    if (address - reinterpret_cast<uintptr_t>(pages.data()) >= pages.size()) continue;
    mapping->is_lost_ = true;
    if (::mmap(pages.data(), pages.size(), PROT_READ | PROT_WRITE,
               MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE, -1, 0) != MAP_FAILED)
      return;
  }
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

Result<std::unique_ptr<Mapping>> Mapping::create(const os::Fd& file, FileRange range,
                                                 std::atomic<bool>& is_lost) {
  struct stat status {};
  if (::fstat(file.number(), &status) != 0) return os::system_error("examine shared memory", errno);
  uint64_t file_bytes = file_bytes_max;  // a DAX device does not tell its size
  if (S_ISREG(status.st_mode)) file_bytes = std::min<uint64_t>(file_bytes, status.st_size);
  if (range.size == 0 || range.offset % 8 != 0 || range.offset > file_bytes ||
      range.size > file_bytes - range.offset)
    return Error(Code::invalid, "shared memory is outside of its file, or is not aligned");

  const uint64_t page = page_bytes_of(file), skipped = range.offset % page;
  const uint64_t size = (skipped + range.size + page - 1) / page * page;
  void* const at = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE,
                          file.number(), static_cast<off_t>(range.offset - skipped));
  if (at == MAP_FAILED) return os::system_error("map shared memory", errno);
  // sp-block locks all its memory. The guest's pages are not ours to lock, or to dump.
  ::munlock(at, size);
  ::madvise(at, size, MADV_DONTDUMP);
  const MutableBytes pages(static_cast<std::byte*>(at), size);
  return std::unique_ptr<Mapping>(new Mapping(pages, pages.subspan(skipped, range.size), is_lost));
}

Result<os::Fd> create_memory_file(const char* name, uint64_t size_bytes) {
  os::Fd file(::memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING));
  if (!file || ::ftruncate(file.number(), static_cast<off_t>(size_bytes)) != 0 ||
      ::fcntl(file.number(), F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0)
    return os::system_error("create shared memory", errno);
  return file;
}

}  // namespace sp::vhost
