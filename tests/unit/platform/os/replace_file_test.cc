#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include "platform/os/os_linux.h"
#include "platform/os/replace_file_linux.h"
#include "refused_calls.h"

namespace sp::os {
namespace {

constexpr uid_t nobody = 65534;

// A folder with one file, whose text is "old".
struct OldFile {
  OldFile() {
    REQUIRE(::mkdtemp(folder.data()) != nullptr);
    path = folder + "/file";
    REQUIRE(write_small_file(path, "old").ok());
  }
  OldFile(const OldFile&) = delete;
  OldFile& operator=(const OldFile&) = delete;
  ~OldFile() {
    std::error_code ignored;
    std::filesystem::remove_all(folder, ignored);
  }

  std::string text() const {
    const auto read = read_small_file(path);
    return read.ok() ? *read : read.error().message();
  }
  struct stat status() const {
    struct stat found {};
    REQUIRE(::lstat(path.c_str(), &found) == 0);
    return found;
  }
  bool is_alone() const { return list_folder(folder) == std::vector<std::string>{"file"}; }

  std::string folder = std::filesystem::temp_directory_path() / ("sp-file-" + std::string(6, 'X'));
  std::string path;
};

// Lets fsync(2) fail in this thread for all descriptors but one. False without seccomp.
bool refuse_fsync_except(int descriptor) {
  sock_filter steps[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 0, 3),
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, args)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, static_cast<unsigned>(descriptor), 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EIO),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  const sock_fprog program{std::size(steps), steps};
  return prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
         prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

}  // namespace

TEST_CASE("a replaced file has the new text, and the given mode whatever the umask is") {
  const OldFile file;
  const mode_t before = ::umask(0777);
  const Status replaced = replace_file(file.path, "new", {.mode = 0644});
  ::umask(before);
  CHECK(replaced.ok());
  CHECK_EQ(file.text(), "new");
  CHECK_EQ(file.status().st_mode, S_IFREG | 0644);
  CHECK(file.is_alone());
}

TEST_CASE("a replaced file gets the given owner, or stays as it was") {
  const OldFile file;
  const bool is_allowed = ::chown(file.folder.c_str(), nobody, nobody) == 0;
  CHECK_EQ(replace_file(file.path, "new", {.owner = FileOwner{nobody, nobody}}).ok(), is_allowed);
  CHECK_EQ(file.text(), is_allowed ? "new" : "old");
  CHECK_EQ(file.status().st_uid, is_allowed ? nobody : ::geteuid());
  CHECK(file.is_alone());
}

TEST_CASE("replacing a file follows no link, and removes the draft that a crash has left") {
  const OldFile file, other;
  std::filesystem::remove(file.path);
  std::filesystem::create_symlink(other.path, file.path);
  std::filesystem::create_symlink(other.path, file.folder + "/.file.new");
  CHECK(replace_file(file.path, "new", {}).ok());
  CHECK_EQ(file.text(), "new");
  CHECK_EQ(other.text(), "old");
  CHECK(file.is_alone());
}

TEST_CASE("a file is replaced in the folder that was opened, whatever its path says") {
  const OldFile file;
  const auto folder = open_fd(file.folder, O_RDONLY | O_DIRECTORY);
  REQUIRE(folder.ok());
  CHECK(replace_file(*folder, "/moved/since/file", "new", {}).ok());
  CHECK_EQ(file.text(), "new");
}

TEST_CASE("a file that cannot be replaced is named in the error") {
  const OldFile file;
  const Status replaced = replace_file(file.folder + "/missing/file", "new", {});
  REQUIRE(!replaced.ok());
  CHECK(replaced.error().code() == Code::not_found);
  CHECK_EQ(replaced.error().message(),
           "write " + file.folder + "/missing/file: No such file or directory");
  CHECK(!replace_file(file.folder + "/", "new", {}).ok());
  CHECK(file.is_alone());
}

TEST_CASE("a durable file gets its name only after its text is flushed") {
  const OldFile file;
  std::thread([&] {
    if (!test::refuse_call(SYS_fsync, EIO)) return;
    CHECK(!replace_file(file.path, "new", {.durability = Durability::flushed}).ok());
    CHECK_EQ(file.text(), "old");
    CHECK(file.is_alone());
    CHECK(replace_file(file.path, "new", {.durability = Durability::cached}).ok());
  }).join();
}

TEST_CASE("a file is not called durable unless its folder is flushed") {
  const OldFile file;
  const auto folder = open_fd(file.folder, O_RDONLY | O_DIRECTORY);
  REQUIRE(folder.ok());
  std::thread([&] {
    const int of_draft = Fd(::dup(folder->number())).number();  // the lowest that is free
    if (!refuse_fsync_except(of_draft)) return;
    CHECK(!replace_file(*folder, file.path, "new", {.durability = Durability::flushed}).ok());
    CHECK_EQ(file.text(), "new");
  }).join();
}

TEST_CASE("a file is replaced in a folder that its user cannot list") {
  const OldFile file;
  const bool is_root = ::chown(file.folder.c_str(), nobody, nobody) == 0;
  std::thread([&] {
    if (is_root) ::setfsuid(nobody);
    if (::chmod(file.folder.c_str(), 0300) != 0) return;  // a folder above is closed to this user
    // The flush of a whole file system can take long.
    if (!test::refuse_call(SYS_syncfs, EIO)) return;
    CHECK(replace_file(file.path, "cached", {.durability = Durability::cached}).ok());
    const Status flushed = replace_file(file.path, "new", {.durability = Durability::flushed});
    CHECK((!flushed.ok() && flushed.error().code() == Code::io));
  }).join();
  CHECK(::chmod(file.folder.c_str(), 0700) == 0);
}

TEST_CASE("concurrent writers of a file all succeed, and do not mix their texts") {
  const OldFile file;
  std::atomic<int> faults = 0;
  const auto write_often = [&](const std::string& text) {
    const Replacement how{.durability = Durability::cached, .has_concurrent_writers = true};
    for (int round = 0; round < 50; ++round) {
      const bool is_written = replace_file(file.path, text, how).ok();
      const std::string seen = file.text();
      if (!is_written || (seen != "short" && seen != "a longer text")) ++faults;
    }
  };
  std::thread other(write_often, "short");
  write_often("a longer text");
  other.join();
  CHECK_EQ(faults.load(), 0);
  CHECK(file.is_alone());
}

}  // namespace sp::os
