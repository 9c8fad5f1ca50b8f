#include "tools/grant/state_linux.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "platform/io/users_linux.h"
#include "platform/os/os_linux.h"
#include "platform/os/program_linux.h"
#include "tools/cli/state_dir.h"
#include "tools/grant/walk_linux.h"

namespace sp::grant {

namespace {

constexpr int tree_depth_max = 4;

struct Owner {
  uid_t user = 0;
  gid_t group = 0;
};

// A file or directory, held so that nobody can exchange it.
struct Held {
  os::Fd fd;
  std::string path;  // for messages
  struct stat status {};
  std::string handle() const { return handle_of(fd); }
};

Result<Held> hold(int parent, const std::string& name, std::string path) {
  Held held{os::Fd(::openat(parent, name.c_str(), O_PATH | O_CLOEXEC | O_NOFOLLOW)),
            std::move(path)};
  if (!held.fd || ::fstat(held.fd.number(), &held.status) != 0)
    return os::system_error("open " + held.path, errno);
  return held;
}

Result<Held> hold_by_walk(int parent, const std::string& name, std::string path) {
  Walked walked = walk(name, parent);
  SP_CHECK(walked.outcome(path));
  return Held{std::move(walked.fd), std::move(path), walked.status};
}

// An administrator may have moved a part elsewhere, and left a link.
Result<Held> hold_entry(const Held& parent, const std::string& name) {
  SP_TRY(Held entry, hold(parent.fd.number(), name, parent.path + '/' + name));
  const mode_t mode = parent.status.st_mode;
  const bool is_protected =
      parent.status.st_uid == 0 && ((mode & S_ISVTX) != 0 || (mode & (S_IWGRP | S_IWOTH)) == 0);
  if (S_ISLNK(entry.status.st_mode) && entry.status.st_uid == 0 && is_protected)
    return hold_by_walk(parent.fd.number(), name, entry.path);
  return entry;
}

Status set_rights(Held& held, Owner owner, mode_t mode) {
  if (::chown(held.handle().c_str(), owner.user, owner.group) != 0 ||
      ::chmod(held.handle().c_str(), mode) != 0 || ::fstat(held.fd.number(), &held.status) != 0)
    return os::system_error("set the owner and mode of " + held.path, errno);
  return {};
}

Result<Held> have_directory(const Held& parent, const std::string& name, mode_t mode) {
  if (::mkdirat(parent.fd.number(), name.c_str(), mode) != 0 && errno != EEXIST)
    return os::system_error("create " + parent.path + '/' + name, errno);
  SP_TRY(Held directory, hold_entry(parent, name));
  if (S_ISDIR(directory.status.st_mode)) return directory;
  return Error(Code::refused, directory.path + " is not a directory: move it away");
}

// Gives away the entries whose names begin with `prefix`, and all below them. Files get `rights`
// in addition to those that they have.
Status give_entries(const Held& parent, std::string_view prefix, Owner owner, mode_t rights,
                    int depth = 0) {
  for (const std::string& name : os::list_folder(parent.handle())) {
    if (!name.starts_with(prefix)) continue;
    Result<Held> found = hold_entry(parent, name);
    if (!found.ok() && found.error().code() == Code::not_found) continue;
    SP_TRY(Held entry, std::move(found));
    if (S_ISDIR(entry.status.st_mode) && depth < tree_depth_max) {
      SP_CHECK(set_rights(entry, owner, 02750));
      SP_CHECK(give_entries(entry, "", owner, rights, depth + 1));
    }
    if (!S_ISREG(entry.status.st_mode)) continue;
    if (entry.status.st_nlink > 1 && entry.status.st_uid != owner.user &&
        !are_hard_links_protected())
      return Error(Code::refused, entry.path + " has several hard links: replace it with a copy");
    SP_CHECK(set_rights(entry, owner, (entry.status.st_mode & 0644) | rights));
  }
  return {};
}

// The services may pass through each closed directory on the way, but not list it.
Status open_way_to(const std::filesystem::path& directory) {
  for (auto above = directory.parent_path(); above.has_relative_path();
       above = above.parent_path()) {
    struct stat status {};
    if (::stat(above.c_str(), &status) != 0 || (status.st_mode & S_IXOTH) != 0) continue;
    Status opened = os::run_program({.words = {"setfacl", "-m", "g:sp-grant:x", "--", above}});
    if (!opened.ok())
      return Error(Code::failed,
                   fmt::format("the services cannot pass through {0}, and setfacl {1}: run "
                               "'chmod o+x {0}'",
                               above.string(), opened.error().message()));
  }
  return {};
}

Error no_account(const std::string& name) {
  return {Code::not_found,
          fmt::format("there is no user or group {}: run 'systemd-sysusers sp.conf'", name)};
}

Result<gid_t> group_named(const std::string& name) {
  if (const auto group = io::find_group(name)) return *group;
  return no_account(name);
}

Status prepare_keys(const Held& state, uid_t writer) {
  SP_TRY(const gid_t readers, group_named(io::services_group));
  SP_TRY(Held keys, have_directory(state, "keys", 0700));
  SP_CHECK(set_rights(keys, {writer, readers}, 02751));
  SP_CHECK(give_entries(keys, "", {writer, readers}, 0640));
  return give_entries(keys, "trust", {writer, readers}, 0644);
}

Status prepare_beacon(Held& state, Owner beacon) {
  // These names must be taken before the beacon can create any.
  SP_CHECK(have_directory(state, "block", 0755));
  SP_CHECK(have_directory(state, "nfs", 0700));
  SP_CHECK(set_rights(state, {0, beacon.group}, 01771 | (state.status.st_mode & S_IROTH)));
  for (const char* prefix : {"beacon.", "state.db"})
    SP_CHECK(give_entries(state, prefix, beacon, 0600));
  return prepare_keys(state, beacon.user);
}

}  // namespace

Status prepare_state(const std::string& state_dir, const std::string& service,
                     const std::string& user_name) {
  if (::geteuid() != 0) return Error(Code::not_authorised, "run it as root");
  const std::optional<io::HostUser> user = io::find_user(user_name);
  if (!user) return no_account(user_name);
  SP_TRY(const gid_t auditors, group_named("sp-audit"));
  ::umask(022);
  SP_CHECK(cli::create_state_dir(state_dir));
  std::error_code failure;
  const std::filesystem::path real = std::filesystem::canonical(state_dir, failure);
  if (failure) return os::system_error("state_dir " + state_dir, failure.value());
  SP_TRY(Held state, hold_by_walk(AT_FDCWD, state_dir + '/', state_dir));
  SP_CHECK(open_way_to(state_dir));
  if (real != state_dir) SP_CHECK(open_way_to(real));

  SP_TRY(Held audit, have_directory(state, "audit", 0700));
  SP_CHECK(set_rights(audit, {0, auditors}, 03770));
  SP_CHECK(give_entries(audit, service, {user->id, auditors}, 0640));
  if (service != "beacon") return {};
  return prepare_beacon(state, {user->id, user->group});
}

Status prepare_host_key(const std::string& state_dir) {
  if (::geteuid() != 0) return Error(Code::not_authorised, "run it as root");
  SP_TRY(const Held state, hold_by_walk(AT_FDCWD, state_dir + '/', state_dir));
  SP_CHECK(open_way_to(std::filesystem::path(state_dir) / "keys"));
  return prepare_keys(state, 0);
}

}  // namespace sp::grant
