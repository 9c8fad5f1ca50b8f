// ImportVolume: the volume in which an image arrives. It has the name that was asked for once all
// of the image is there.
#pragma once
#include <string>

#include "tools/volume/image_verbs.h"

namespace sp::replicate {

class ImportVolume {
 public:
  ImportVolume(cli::Remote& remote, const ImageValues& values);
  const std::string& name() const { return name_; }
  // Code::invalid, Code::exists: the name that was asked for cannot be had.
  Status make(uint64_t size_bytes);
  Status finish(uint64_t size_bytes);
  int remove(int code);  // what is there of it; `code`: why

 private:
  cli::Remote& remote_;
  const ImageValues& values_;
  const std::string name_;
  std::string id_;  // "~GLOBALID" once it is made: another volume may get its name meanwhile
};

}  // namespace sp::replicate
