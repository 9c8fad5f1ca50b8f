#include "tools/setup/config_text.h"

#include <fmt/format.h>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/text_file.h"
#include "tools/setup/facts.h"

namespace sp::setup {

namespace {

std::string quoted_list(const std::vector<std::string>& texts) {
  return fmt::format("\"{}\"", fmt::join(texts, "\", \""));
}

}  // namespace

Result<ConfigText> ConfigText::parse(std::string text, const std::string& path) {
  ConfigText parsed;
  SP_TRY(parsed.config_, cli::parse_config(text, path));
  parsed.text_ = std::move(text);
  return parsed;
}

ConfigText ConfigText::of_new_cluster(const std::string& name, const std::string& id) {
  ConfigText head;
  head.config_.path = "the new sp.toml";
  head.text_ = fmt::format(
      "[cluster]\nname = \"{}\"\nid = \"{}\"\nkey_file = \"/etc/sp/key\"\n\n"
      "[api]\ntoken_file = \"/etc/sp/token\"\n",
      name, id);
  return head;
}

void ConfigText::add_note(const DiskNote& note) {
  add_comment(fmt::format("disk {} of node {} is {} in {}", note.id, note.node, note.path,
                          fmt::join(note.groups, ",")));
}

std::vector<DiskNote> ConfigText::disk_notes() const {
  std::vector<DiskNote> notes;
  for (const cli::Line& line : cli::filled_lines(text_)) {
    if (!line.text.starts_with("# sp-setup: disk ")) continue;
    const auto words = split_at(' ', line.text);
    if (words.size() < 11) continue;
    const auto id = parse_number(words[3], limits::disks_max - 1);
    const auto node = parse_number(words[6], limits::nodes_max);
    if (id.ok() && node.ok())
      notes.push_back({static_cast<DiskId>(*id), static_cast<NodeId>(*node), words[8],
                       split_at(',', words[10])});
  }
  return notes;
}

void ConfigText::add_comment(const std::string& comment) {
  append("# sp-setup: " + comment + "\n");
}

Status ConfigText::add_node(const cli::NodeConfig& node) {
  std::string lines = fmt::format("\n[node.{}]\nname = \"{}\"\naddress = \"{}\"\n", node.id,
                                  node.name, node.address);
  if (!node.other_addresses.empty())
    lines += fmt::format("other_addresses = [{}]\n", quoted_list(node.other_addresses));
  if (!node.fault_set.empty()) lines += fmt::format("fault_set = \"{}\"\n", node.fault_set);
  if (!node.voting) lines += "voting = false\n";
  if (node.mgmt) lines += "mgmt = true\n";
  return append_section(lines);
}

Status ConfigText::add_disks(NodeId node, uint8_t server, const std::vector<std::string>& paths) {
  const std::string section = fmt::format("[node.{}.server.{}]", node, server);
  const std::string list = quoted_list(paths);
  if (!config_.nodes.at(node).servers.contains(server))
    return append_section(fmt::format("{}\ndisks = [{}]\n", section, list));

  cli::Config wanted = config_;
  std::vector<std::string>& disks = wanted.nodes.at(node).servers.at(server).disks;
  const std::string last = disks.empty() ? "" : disks.back();
  disks.insert(disks.end(), paths.begin(), paths.end());
  if (last.empty() ? insert_after("[", list, wanted)
                   : insert_after(last + '"', ", " + list, wanted) ||
                         insert_after(last + '\'', ", " + list, wanted))
    return {};
  return Error(Code::invalid, fmt::format("cannot extend the disks of {} in {}. Add {} there on "
                                          "all nodes, and repeat the command",
                                          section, config_.path, list));
}

Status ConfigText::add_journals(NodeId node, std::vector<std::string> paths) {
  cli::Config wanted = config_;
  std::vector<std::string>& journals = wanted.nodes.at(node).journals;
  std::erase_if(paths, [&](const auto& path) { return std::ranges::count(journals, path) != 0; });
  if (paths.empty()) return {};
  const std::string section = fmt::format("[node.{}]", node), list = quoted_list(paths);
  const std::string last = journals.empty() ? "" : journals.back();
  const std::string line_end = text_.find("\r\n") == std::string::npos ? "\n" : "\r\n";
  journals.insert(journals.end(), paths.begin(), paths.end());
  if (last.empty() ? insert_after(section, line_end + "journals = [" + list + "]", wanted)
                   : insert_after(last + '"', ", " + list, wanted) ||
                         insert_after(last + '\'', ", " + list, wanted))
    return {};
  return Error(Code::invalid, fmt::format("cannot extend the journals of {} in {}. Add {} there on "
                                          "all nodes, and repeat the command",
                                          section, config_.path, list));
}

void ConfigText::append(const std::string& lines) {
  if (!text_.ends_with('\n')) text_ += '\n';
  const bool is_of_windows = text_.find("\r\n") != std::string::npos;
  for (const char letter : lines) {
    if (letter == '\n' && is_of_windows) text_ += '\r';
    text_ += letter;
  }
}

Status ConfigText::append_section(const std::string& lines) {
  append(lines);
  SP_TRY(config_, cli::parse_config(text_, config_.path));
  return {};
}

// The anchor may also be in a comment, or in the list of another node. The parser decides which
// place is right, so each spelling of TOML works.
bool ConfigText::insert_after(const std::string& anchor, const std::string& more,
                              const cli::Config& wanted) {
  const std::string meaning = cli::show_config(wanted);
  for (size_t at = text_.size();
       at > 0 && (at = text_.rfind(anchor, at - 1)) != std::string::npos;) {
    auto tried = parse(std::string(text_).insert(at + anchor.size(), more), config_.path);
    if (!tried.ok() || cli::show_config(tried->config_) != meaning) continue;
    *this = std::move(*tried);
    return true;
  }
  return false;
}

}  // namespace sp::setup
