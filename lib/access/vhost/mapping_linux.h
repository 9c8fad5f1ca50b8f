// Mapping: a range of a file that another process shares with us.
//
// That process can shrink the file, and huge pages can run out. An access then raises SIGBUS, which
// would end all volumes of this process. So a handler replaces the mapping by zeros and sets a
// flag. Thread rule: one thread creates, accesses and destroys a Mapping.
#pragma once
#include <atomic>
#include <csignal>
#include <memory>

#include "access/vhost/protocol.h"
#include "platform/base/bytes.h"
#include "platform/os/os_linux.h"

namespace sp::vhost {

class Mapping {
 public:
  // Code::invalid: the range is not inside the file, or is not aligned to 8 bytes.
  // `is_lost` outlives the Mapping.
  static Result<std::unique_ptr<Mapping>> create(const os::Fd& file, FileRange range,
                                                 std::atomic<bool>& is_lost);
  ~Mapping();
  Mapping(const Mapping&) = delete;
  Mapping& operator=(const Mapping&) = delete;

  MutableBytes bytes() const { return bytes_; }

 private:
  Mapping(MutableBytes pages, MutableBytes bytes, std::atomic<bool>& is_lost);
  static void on_bus_error(int signal, siginfo_t* information, void* context);

  MutableBytes pages_, bytes_;
  std::atomic<bool>& is_lost_;
  Mapping* next_;  // of this thread
};

// A file of zeros in memory, whose size is sealed.
Result<os::Fd> create_memory_file(const char* name, uint64_t size_bytes);

}  // namespace sp::vhost
