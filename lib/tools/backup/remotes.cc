#include "tools/backup/remotes.h"

#include "tools/cli/text_file.h"

namespace sp::backup {

namespace {

constexpr int nested_remotes_max = 8;

std::string setting_of(std::string_view config, const std::string& remote, std::string_view key) {
  const std::string title = "[" + remote + "]";
  bool is_inside = false;
  std::string value;
  for (const cli::Line& line : cli::filled_lines(config)) {
    if (line.text.starts_with('[')) is_inside = line.text == title;
    const size_t sign = line.text.find_first_of("=:");
    if (is_inside && cli::first_line(line.text.substr(0, sign)).text == key)
      value = cli::first_line(line.text.substr(sign + 1)).text;
  }
  return value;
}

}  // namespace

Location locate(std::string path, std::string_view config) {
  Location location{std::move(path)};
  for (int depth = 0; depth < nested_remotes_max && !location.path.starts_with('/'); ++depth) {
    const std::string remote = location.path.substr(0, location.path.find(':'));
    const std::string type = setting_of(config, remote, "type");
    std::string below = setting_of(config, remote, "remote");
    if (type != "local") {
      if (below.empty()) break;
      if (!below.ends_with(':')) below += '/';
      if (type != "alias") location.has_other_names = true;
    }
    location.path.replace(0, remote.size() + 1, below);
  }
  return location;
}

}  // namespace sp::backup
