// The files of the audit log in one directory (sp-audit-log(5)), and how their lines are read.
// Thread rule: the functions block. Files may be written and rotated while they are read.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "audit/query.h"
#include "platform/os/os_linux.h"

namespace sp::audit {

constexpr size_t files_kept = 8;  // of each chain

using ChainFiles = std::map<uint64_t, std::string>;  // paths, by their first sequence number
Result<std::map<std::string, ChainFiles>> list_chains(const std::string& directory);
std::string file_path(const std::string& directory, const std::string& chain, uint64_t sequence);

// Without the carriage return and the byte order mark that a copy may have got.
std::string_view bare_line(std::string_view line);

// The lines of one chain, from the last to the first.
class BackwardLines {
 public:
  struct Place {  // the end of a line
    uint64_t file = UINT64_MAX, offset = UINT64_MAX;
  };
  BackwardLines(ChainFiles files, Place from) : files_(std::move(files)), place_(from) {}

  Result<bool> step();  // to the line before; false: there is none
  std::string_view line() const { return bare_line(line_); }
  bool is_complete() const { return line_.ends_with('\n'); }
  Place place() const { return place_; }  // from here, step() finds the same line again

 private:
  Result<bool> open_earlier_file();
  Status read_more();

  ChainFiles files_;  // not opened yet
  Place place_;
  os::Fd fd_;
  std::string path_, line_;
  std::string buffer_;  // the bytes between `unread_` and `line_`
  uint64_t unread_ = 0;
};

// The newest records that the query selects. It reads a bounded number of bytes, so a page may be
// short although there are more. Code::invalid for a malformed cursor.
Result<Page> read_page(const std::string& directory, const Query& query);
// Checks every line of every chain. `expected`: hashes to look for.
Result<std::vector<Verdict>> verify_chains(const std::string& directory,
                                           const std::vector<std::string>& expected);

}  // namespace sp::audit
