#include "tools/setup/config_text.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/cli/text_file.h"

namespace sp::setup {

namespace {

std::string quoted_list(const std::vector<std::string>& texts) {
  return fmt::format("\"{}\"", fmt::join(texts, "\", \""));
}

std::string witness_note(NodeId node) {
  return fmt::format("the role of node {} is witness", node);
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
  const std::string groups =
      note.groups.empty() ? "no group" : fmt::format("{}", fmt::join(note.groups, ","));
  add_comment(fmt::format("disk {} of node {} is {} in {}", note.id, note.node, note.path, groups));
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
                       line.text.ends_with(" in no group") ? std::vector<std::string>()
                                                           : split_at(',', words[10])});
  }
  return notes;
}

void ConfigText::add_drive_note(NodeId node, const Drive& drive) {
  add_comment(
      fmt::format("{} of node {} is {},{}", drive.given_path, node, drive.path, drive.part_count));
}

std::vector<std::string> ConfigText::drive_notes() const {
  std::vector<std::string> notes;
  for (const cli::Line& line : cli::filled_lines(text_))
    if (const auto words = split_at(' ', line.text);
        line.text.starts_with("# sp-setup: /") && words.size() == 8)
      notes.push_back(fmt::format("{} {} {}", words[5], words[2], words[7]));
  return notes;
}

void ConfigText::name_witness(NodeId node) { add_comment(witness_note(node)); }

NodeId ConfigText::witness() const {
  for (const auto& [id, node] : config_.nodes)
    if (node.servers.empty() && text_.find("# sp-setup: " + witness_note(id)) != std::string::npos)
      return id;
  return 0;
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
  if (!node.room.empty()) lines += fmt::format("room = \"{}\"\n", node.room);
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
  for (size_t at = text_.size(); at > 0 && (at = text_.rfind(anchor, at - 1)) != std::string::npos;)
    if (take_if_it_means(std::string(text_).insert(at + anchor.size(), more), wanted)) return true;
  return false;
}

bool ConfigText::take_if_it_means(std::string text, const cli::Config& wanted) {
  auto tried = parse(std::move(text), config_.path);
  if (!tried.ok() || cli::show_config(tried->config_) != cli::show_config(wanted)) return false;
  *this = std::move(*tried);
  return true;
}

Error ConfigText::needs_hand(const std::string& edit) const {
  return Error(Code::invalid,
               fmt::format("cannot {} in {}. Do that by hand on all nodes, and repeat the command",
                           edit, config_.path));
}

// `name` is like "node.2". Its subsections go too.
std::string ConfigText::without_sections(const std::string& name) const {
  std::string kept;
  bool is_inside = false;
  for (const std::string& line : split_at('\n', text_)) {
    std::string bare = line;
    std::erase_if(bare, [](char c) {
      return std::string_view(" \t\r\"'").find(c) != std::string_view::npos;
    });
    if (bare.starts_with('['))
      is_inside = bare.starts_with('[' + name + ']') || bare.starts_with('[' + name + '.');
    const bool is_second_blank =
        bare.empty() && (kept.ends_with("\n\n") || kept.ends_with("\n\r\n"));
    if (!is_inside || bare.starts_with('#') || (bare.empty() && !is_second_blank))
      kept += line + '\n';
  }
  return kept;
}

Status ConfigText::remove_disk(NodeId node, const std::string& path) {
  cli::Config wanted = config_;
  auto& servers = wanted.nodes.at(node).servers;
  const auto server = std::ranges::find_if(servers, [&path](const auto& one) {
    return std::ranges::count(one.second.disks, path) != 0;
  });
  if (server == servers.end()) return {};
  const std::string section = fmt::format("node.{}.server.{}", node, server->first);
  std::erase(server->second.disks, path);
  if (server->second.disks.empty()) {
    servers.erase(server);
    if (take_if_it_means(without_sections(section), wanted)) return {};
    return needs_hand("delete the section [" + section + "]");
  }
  for (const std::string& item : {'"' + path + '"', '\'' + path + '\''})
    for (size_t at = 0; (at = text_.find(item, at)) != std::string::npos; ++at) {
      const size_t end = at + item.size();
      const size_t next = std::min(text_.find_first_not_of(", \t", end), text_.size());
      const size_t begin = text_.find_last_not_of(", \t", at - 1) + 1;
      const bool is_last = text_.find(',', end) >= next;
      const size_t from = is_last ? begin : at, to = is_last ? end : next;
      if (take_if_it_means(std::string(text_).erase(from, to - from), wanted)) return {};
    }
  return needs_hand(fmt::format("delete {} from [{}]", path, section));
}

Status ConfigText::remove_node(NodeId node) {
  cli::Config wanted = config_;
  wanted.nodes.erase(node);
  const std::string own_note = fmt::format(" of node {} is ", node);
  std::string text;
  for (const std::string& line : split_at('\n', without_sections(fmt::format("node.{}", node))))
    if (!line.starts_with("# sp-setup: ") || line.find(own_note) == std::string::npos)
      text += line + '\n';
  return take_if_it_means(text, wanted)
             ? Status()
             : needs_hand(fmt::format("delete the sections of node {}", node));
}

Status ConfigText::add_key(NodeId node, const std::string& line, const cli::Config& wanted) {
  const std::string line_end = text_.find("\r\n") == std::string::npos ? "\n" : "\r\n";
  if (insert_after(fmt::format("[node.{}]", node), line_end + line, wanted)) return {};
  return needs_hand(fmt::format("set {} for node {}", line, node));
}

Status ConfigText::set_flag(NodeId node, const std::string& key, bool value,
                            const cli::Config& wanted) {
  if (take_if_it_means(text_, wanted)) return {};
  const std::string word = fmt::format("{}", value), other = fmt::format("{}", !value);
  for (size_t at = 0; (at = text_.find(other, at)) != std::string::npos; ++at)
    if (take_if_it_means(std::string(text_).replace(at, other.size(), word), wanted)) return {};
  return add_key(node, key + " = " + word, wanted);
}

Status ConfigText::set_vote(NodeId node, bool votes) {
  cli::Config wanted = config_;
  wanted.nodes.at(node).voting = votes;
  return set_flag(node, "voting", votes, wanted);
}

Status ConfigText::set_room(NodeId node, const std::string& room) {
  cli::Config wanted = config_;
  wanted.nodes.at(node).room = room;
  return add_key(node, fmt::format("room = \"{}\"", room), wanted);
}

Status ConfigText::let_manage(NodeId node) {
  cli::Config wanted = config_;
  wanted.nodes.at(node).mgmt = true;
  return set_flag(node, "mgmt", true, wanted);
}

}  // namespace sp::setup
