// WholeFile: where a command writes a file: beside it, so that what has its name stays until the
// new one is whole. Pipes, devices and standard output are written to as they are.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::replicate {

class WholeFile {
 public:
  // Code::exists for a file that is there, unless `replace`.
  static Result<WholeFile> of(const std::string& file, bool replace);
  const std::string& path() const { return part_.empty() ? file_ : part_; }
  // Gives the output the owner, group, mode and ACL of the file that it replaces, if allowed.
  void keep_readers() const;
  // The file has its name from now on, also after a loss of power; or nothing is left of it. If
  // another file has got the name meanwhile, both stay.
  Status end(bool whole) const;

 private:
  std::string file_, part_;  // empty: `file_` itself is written to
  bool replaces_ = false;
};

// If standard output is a file without an ACL, only its owner may read it.
void keep_output_private();

}  // namespace sp::replicate
