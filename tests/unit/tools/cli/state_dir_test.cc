#include "tools/cli/state_dir.h"

#include <doctest/doctest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace {

// A directory with two mount tables of its own.
struct MountedHost {
  MountedHost() { std::filesystem::create_directories(root + "/late disk"); }
  ~MountedHost() { std::filesystem::remove_all(root); }
  MountedHost(const MountedHost&) = delete;
  MountedHost& operator=(const MountedHost&) = delete;

  void add_line(const std::string& table, const std::string& point) const {
    std::ofstream(table, std::ios::app) << "# a comment\n/dev/sda1 / ext4 defaults 0 1\n/dev/sdb1\t"
                                        << root << point << " ext4 nofail 0 2\n";
  }
  sp::Status create(const std::string& path) const {
    return sp::cli::create_state_dir(root + path, tables);
  }
  bool has(const std::string& path) const { return std::filesystem::is_directory(root + path); }

  std::string root = std::filesystem::canonical(std::filesystem::temp_directory_path()) /
                     ("sp-state-dir-test." + std::to_string(getpid()));
  sp::cli::MountTables tables{root + "/fstab", root + "/mounts"};
};

}  // namespace

TEST_CASE("a missing state_dir is created, also without an fstab") {
  const MountedHost host;
  REQUIRE(host.create("/run/sp").ok());
  CHECK(host.has("/run/sp"));
}

TEST_CASE("a state_dir is not created before its file system is mounted") {
  const MountedHost host;
  host.add_line(host.tables.planned, "/late\\040disk/");
  std::filesystem::create_directory_symlink("late disk", host.root + "/link");
  for (const char* path : {"/late disk/sp", "/late disk", "/late disk/", "/link/sp"}) {
    CAPTURE(path);
    const sp::Status status = host.create(path);
    REQUIRE(!status.ok());
    CHECK(status.error().message().find("late disk, which is not mounted") != std::string::npos);
  }
  CHECK(!host.has("/late disk/sp"));
  CHECK(host.create("/late disk 2/sp").ok());

  host.add_line(host.tables.present, "/late\\040disk");
  CHECK(host.create("/link/sp").ok());
  CHECK(host.has("/late disk/sp"));
}

TEST_CASE("a line of fstab may name the mount point by a link") {
  const MountedHost host;
  std::filesystem::create_directory_symlink("late disk", host.root + "/link");
  host.add_line(host.tables.planned, "/link");
  CHECK(!host.create("/link/sp").ok());
  host.add_line(host.tables.present, "/late\\040disk");
  CHECK(host.create("/link/sp").ok());
}

TEST_CASE("a state_dir in use is accepted whatever fstab says") {
  const MountedHost host;
  REQUIRE(host.create("/late disk/sp").ok());
  std::ofstream(host.root + "/late disk/sp/beacon.log") << "state";
  host.add_line(host.tables.planned, "/late\\040disk");
  CHECK(host.create("/late disk/sp").ok());
}
