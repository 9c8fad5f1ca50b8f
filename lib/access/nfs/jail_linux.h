// Jail: what the file server of one share sees and may do. It gets a mount namespace with its
// share, the system's programs and libraries, and copies of a few public files. It keeps only the
// capabilities that it needs to act for the users of the share.
//
// One of those allows open_by_handle_at(2), which reaches every file of a file system through any
// mount of it. So the programs come through an overlay, which has no file handles.
//
// Thread rule: any one thread.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::share {

class Jail {
 public:
  // Each path is the same inside and outside.
  struct Plan {
    std::string program;
    std::string config_file;  // is copied; its directory is writable inside
    std::string mount_point;  // of the share
    std::string device;       // of the share: file handles contain the UUID that is read from it
  };
  static Result<Jail> plan(const Plan& plan);

  // For a child between fork and exec: it makes only system calls. Names a step that fails on
  // standard error.
  bool enter() const;

 private:
  struct Step {
    std::string what;
    std::function<bool()> run;
  };
  void add(std::string what, std::function<bool()> run);
  void add_directory(const std::string& path);
  void add_copy(const std::string& path);
  Status add_device(const std::string& path);
  void add_programs(const std::string& path);
  void add_scratch(const std::string& path);
  void add_mount(const std::string& path);

  std::string root_;  // where the new root is built
  std::vector<Step> steps_;
};

}  // namespace sp::share
