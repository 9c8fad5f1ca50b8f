#include "tools/compat/conf.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/fields.h"
#include "tools/cli/own_host.h"

namespace sp::compat {

namespace {

std::string_view without_blanks(std::string_view text) {
  const size_t begin = text.find_first_not_of(" \t");
  if (begin == std::string_view::npos) return {};
  return text.substr(begin, text.find_last_not_of(" \t") + 1 - begin);
}

// Takes it off `text`, with its end: LF, CRLF or CR.
std::string_view take_line(std::string_view& text) {
  const size_t end = std::min(text.find_first_of("\r\n"), text.size());
  const std::string_view line = text.substr(0, end);
  text.remove_prefix(end);
  text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<size_t>(text.size(), 1));
  return line;
}

// A '#' behind a blank begins a comment. Elsewhere it may be a part of a token.
std::string_view without_comment(std::string_view line) {
  return line.substr(0, std::min(line.find(" #"), line.find("\t#")));
}

bool is_variable(std::string_view key) {
  const auto is_digit = [](char c) { return c >= '0' && c <= '9'; };
  return !key.empty() && !is_digit(key.front()) && std::all_of(key.begin(), key.end(), [&](char c) {
    return is_digit(c) || c == '_' || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
  });
}

bool is_quoted(std::string_view value) {
  return value.size() >= 2 && (value.front() == '"' || value.front() == '\'') &&
         value.find(value.front(), 1) == value.size() - 1;
}

std::string shell_word(const std::string& value) {
  std::string word = "'";
  for (const char c : value) word += c == '\'' ? "'\\''" : std::string(1, c);
  return word + "'";
}

std::string api_lines(const std::string& host, uint16_t port) {
  return fmt::format("SP_API_HTTP_HOST={}\nSP_API_HTTP_PORT={}\n", host, port);
}

// Readers look for the very name that their host has: each one that can only mean this node.
std::set<std::string> host_names(const cli::Config& config, const cli::NodeConfig& node,
                                 const std::string& host) {
  std::set<std::string> names{node.name};
  for (const std::string& name : {node.name.substr(0, node.name.find('.')), host}) {
    const auto meant = cli::node_named(config, name);
    if (meant.ok() && meant->id == node.id) names.insert(name);
  }
  return names;
}

}  // namespace

Status read_conf(std::string_view text, const std::string& file, const std::string& host,
                 Settings& settings, std::vector<std::string>* warnings) {
  std::string section;
  Settings own;
  for (uint32_t number = 1; !text.empty(); ++number) {
    std::string whole(without_blanks(without_comment(take_line(text))));
    if (whole.empty() || whole.front() == '#' || whole.front() == ';') continue;
    const uint32_t first = number;
    for (; whole.ends_with('\\') && !text.empty(); ++number) {
      whole.pop_back();
      whole += without_comment(take_line(text));
    }
    const std::string_view line = whole;
    if (line.starts_with('[') && line.ends_with(']')) {
      section = without_blanks(line.substr(1, line.size() - 2));
      continue;
    }
    const size_t equal = line.find('=');
    const std::string key(without_blanks(line.substr(0, equal)));
    if (equal == std::string_view::npos || !is_variable(key) || line.find('\0') != line.npos)
      return Error(Code::invalid,
                   fmt::format("{}:{}: write [HOST] or KEY=VALUE, with a key of letters, digits "
                               "and '_'",
                               file, first));
    if (!section.empty() && section != host) continue;
    std::string_view value = without_blanks(line.substr(equal + 1));
    if (is_quoted(value)) {
      value = value.substr(1, value.size() - 2);
      if (warnings != nullptr)
        warnings->push_back(
            fmt::format("{}:{}: remove the quotes around the value of {}: drivers "
                        "that parse the file themselves keep them",
                        file, first, key));
    }
    (section.empty() ? settings : own)[key] = value;
  }
  for (auto& [key, value] : own) settings[key] = std::move(value);
  return {};
}

std::string settings_text(const Settings& settings, bool for_shell) {
  std::string text;
  for (const auto& [key, value] : settings)
    text += fmt::format("{}={}\n", key, for_shell ? shell_word(value) : value);
  return text;
}

Result<std::string> conf_of(const cli::Config& config, const std::string& token,
                            const std::string& host) {
  const auto services = cli::mgmt_addresses(config);
  if (services.empty())
    return Error(Code::invalid, fmt::format("no node of {} has mgmt = true", config.path));
  if (token.ends_with('\\'))
    return Error(Code::invalid, fmt::format("the token in {} ends with a backslash, which joins "
                                            "lines in storpool.conf: choose another one",
                                            config.token_file));
  if (is_quoted(token))
    return Error(Code::invalid, fmt::format("the token in {} is in quotes, which are no part of a "
                                            "value in storpool.conf: choose another one",
                                            config.token_file));
  const bool floats = !config.floating_address.empty();
  std::string text = fmt::format(
      "{}, which writes it again.\n# Settings of your own go to storpool.conf.d/NAME.conf.\n"
      "SP_CLUSTER_NAME={}\nSP_CLUSTER_ID={}\nSP_AUTH_TOKEN={}\n",
      made_mark, config.cluster_name, api::location_id(config.cluster_id), token);
  text += floats ? api_lines(config.floating_address, config.api_port)
                 : api_lines(services.front().host, services.front().port);
  for (const auto& [id, node] : config.nodes) {
    for (const std::string& name : host_names(config, node, host)) {
      text += fmt::format("\n[{}]\nSP_OURID={}\n", name, id);
      // Its own service passes requests on, and is there whenever the host is.
      if (node.mgmt && !floats) text += api_lines(node.address, node.api_port);
    }
  }
  if (const auto own = cli::own_host(config); own.ok() && !cli::node_named(config, host).ok()) {
    for (const std::string& name : std::set{own->name, host, host.substr(0, host.find('.'))})
      text += fmt::format("\n[{}]\nSP_OURID={}\n", name, own->id);
  }
  return text;
}

}  // namespace sp::compat
