#include <fcntl.h>
#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <set>
#include <vector>

#include "tools/cli/text_file.h"
#include "tools/compat/conf_files.h"

namespace sp::compat {

namespace {

constexpr const char* readers_group = "storpool";

std::vector<std::string> conf_files(const std::string& path) {
  std::set<std::string> added;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path + ".d", error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (name.ends_with(".conf") && !name.starts_with('.')) added.insert(entry->path());
  }
  std::vector<std::string> files{path};
  files.insert(files.end(), added.begin(), added.end());
  return files;
}

bool set_access(int fd, const std::string& path) {
  if (struct stat before{}; stat(path.c_str(), &before) == 0)
    return fchown(fd, before.st_uid, before.st_gid) == 0 && fchmod(fd, before.st_mode & 0777) == 0;
  const group* readers = getgrnam(readers_group);
  const bool shared = readers != nullptr && fchown(fd, geteuid(), readers->gr_gid) == 0;
  return fchmod(fd, shared ? 0640 : 0600) == 0;
}

}  // namespace

std::string conf_path() {
  const char* given = std::getenv("SP_STORPOOL_CONF");
  return given != nullptr && *given != '\0' ? given : "/etc/storpool.conf";
}

std::string host_name() {
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  return host;
}

Result<Settings> load_settings(const std::string& host) {
  Settings settings{{"SP_API_HTTP_HOST", "127.0.0.1"}, {"SP_API_HTTP_PORT", "81"}};
  bool found = false;
  for (const std::string& file : conf_files(conf_path())) {
    const auto text = cli::read_text(file, cli::Secrecy::open);
    if (!text.ok() && text.error().code() == Code::not_found) continue;
    if (!text.ok() && text.error().code() == Code::not_authorised)
      return Error(Code::not_authorised, fmt::format("{}: add this user to the group {}",
                                                     text.error().message(), readers_group));
    if (!text.ok()) return text.error();
    SP_CHECK(read_conf(*text, file, host, settings));
    found = true;
  }
  for (const char* key : {"SP_API_HTTP_HOST", "SP_API_HTTP_PORT", "SP_AUTH_TOKEN"}) {
    const char* value = std::getenv(key);
    if (value != nullptr && *value != '\0') settings[key] = value;
  }
  if (!found && !settings.contains("SP_AUTH_TOKEN"))
    return Error(Code::not_found,
                 fmt::format("there is no {}: make it with storpool_mkconf", conf_path()));
  return settings;
}

Status write_conf(const std::string& path, const std::string& text, bool overwrite) {
  const auto before = cli::read_text(path, cli::Secrecy::open);
  if (!before.ok() && before.error().code() != Code::not_found) return before.error();
  if (before.ok() && !before->starts_with(made_mark) && !overwrite)
    return Error(Code::refused,
                 fmt::format("{0} was not made by this command: move what you want to keep to "
                             "{0}.d/NAME.conf, and give --overwrite",
                             path));
  std::string part = path + '.' + std::string(6, 'X');  // mkostemp fills them in
  const int fd = mkostemp(part.data(), O_CLOEXEC);
  errno = fd < 0 ? errno : ENOSPC;  // of a write that is short
  const bool whole =
      fd >= 0 && write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
      set_access(fd, path) && fsync(fd) == 0 && rename(part.c_str(), path.c_str()) == 0;
  const std::string why = std::strerror(errno);
  if (fd >= 0) close(fd);
  if (whole) return {};
  if (fd >= 0) unlink(part.c_str());
  return Error(Code::io, fmt::format("cannot write {}: {}", path, why));
}

}  // namespace sp::compat
