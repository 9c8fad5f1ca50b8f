#include <fmt/format.h>
#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <set>
#include <vector>

#include "platform/os/replace_file_linux.h"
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

// A file keeps its owner and mode. A new file belongs to the group of readers, if that is allowed.
Status replace_conf(const std::string& path, const std::string& text) {
  const auto replace = [&](mode_t mode, std::optional<os::FileOwner> owner) {
    return os::replace_file(path, text,
                            {.mode = mode,
                             .durability = os::Durability::flushed,
                             .owner = owner,
                             .has_concurrent_writers = true});
  };
  if (struct stat before{}; stat(path.c_str(), &before) == 0)
    return replace(before.st_mode & 0777, os::FileOwner{before.st_uid, before.st_gid});
  const group* readers = getgrnam(readers_group);
  if (readers != nullptr && replace(0640, os::FileOwner{geteuid(), readers->gr_gid}).ok())
    return {};
  return replace(0600, std::nullopt);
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

Result<Settings> load_settings(const std::string& host, std::vector<std::string>* warnings) {
  Settings settings{{"SP_API_HTTP_HOST", "127.0.0.1"}, {"SP_API_HTTP_PORT", "81"}};
  bool found = false;
  for (const std::string& file : conf_files(conf_path())) {
    const auto text = cli::read_text(file, cli::Secrecy::open);
    if (!text.ok() && text.error().code() == Code::not_found) continue;
    if (!text.ok() && text.error().code() == Code::not_authorised)
      return Error(Code::not_authorised, fmt::format("{}: add this user to the group {}",
                                                     text.error().message(), readers_group));
    if (!text.ok()) return text.error();
    SP_CHECK(read_conf(*text, file, host, settings, warnings));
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
  const auto before = cli::read_bytes(path, cli::Secrecy::open);
  if (!before.ok() && before.error().code() != Code::not_found) return before.error();
  if (before.ok() && !before->starts_with(made_mark) && !overwrite)
    return Error(Code::refused,
                 fmt::format("{0} was not made by this command: move what you want to keep to "
                             "{0}.d/NAME.conf, and give --overwrite",
                             path));
  const Status written = replace_conf(path, text);
  if (written.ok()) return {};
  return Error(Code::io, "cannot " + written.error().message());
}

}  // namespace sp::compat
