// What sp-disk-read does, and what it prints.
#pragma once
#include <string>
#include <vector>

#include "rescue/extract/reading.h"
#include "tools/cli/output.h"

namespace sp::bare {

struct DiskReadValues {
  std::vector<std::string> words;  // the name, if any, and the disks
  bool list = false;
  std::string map;
  ReadRequest request;
  cli::OutputOptions output;

  Status check();  // takes the words apart
};

int list_bare_disks(const DiskReadValues& values);
int read_bare_disks(const DiskReadValues& values);

}  // namespace sp::bare
