// ChainWriter: appends records to the files of one chain, and rotates them. A write that fails
// leaves the chain as it was. While a writer runs, its lock file has a mark: the newest file, and
// how many bytes of it are durable. Only after the mark can a power failure leave a hole.
// Thread rule: one thread at a time. The functions block.
#pragma once
#include <string>

#include "audit/files_linux.h"

namespace sp::audit {

class ChainWriter {
 public:
  // `bytes_max` is for all files of the chain together.
  ChainWriter(std::string directory, std::string chain, uint64_t bytes_max);
  ~ChainWriter();

  // Finds the end of the chain. append() calls it until it has succeeded.
  Status load();
  Status append(const Record& record);
  // Makes the records durable, and closes the file. So a file that was moved away is not used on.
  Status flush();

  const std::string& chain() const { return chain_; }
  const Head& head() const { return head_; }
  uint64_t last_index() const { return last_index_; }  // of a command, as load() found it

 private:
  Status lock();
  std::string lock_path() const;
  void set_mark();
  Status open_file();
  Status delete_oldest_files();

  const std::string directory_, chain_;
  const uint64_t file_bytes_max_;
  bool is_loaded_ = false;
  Head head_;
  uint64_t last_index_ = 0;
  std::string path_;  // of the newest file
  std::string mark_;  // as in the lock file
  os::Fd lock_, fd_;
  uint64_t size_bytes_ = 0;
};

}  // namespace sp::audit
