// ConfigText: sp.toml as text that is edited in place, so that its comments and its layout stay. A
// plain value. After each change that succeeds, config() is what text() means.
#pragma once
#include "tools/cli/config.h"
#include "tools/setup/facts.h"

namespace sp::setup {

// A comment in sp.toml. It lets a repeated command decide as the first one did, and it keeps the
// number of a disk reserved after the cluster has forgotten that disk.
struct DiskNote {
  DiskId id = 0;
  NodeId node = 0;
  std::string path;
  std::vector<std::string> groups;  // none: the disk leaves the cluster, or has left it
};

class ConfigText {
 public:
  static Result<ConfigText> parse(std::string text, const std::string& path);
  static ConfigText of_new_cluster(const std::string& name, const std::string& id);

  const std::string& text() const { return text_; }
  const cli::Config& config() const { return config_; }
  std::vector<DiskNote> disk_notes() const;  // the oldest first
  NodeId witness() const;                    // by a comment; 0: none
  // "NODE GIVEN_PATH PATH,PARTS" for each drive whose path was replaced, the oldest first.
  std::vector<std::string> drive_notes() const;

  // Code::invalid if the result is no valid configuration.
  Status add_node(const cli::NodeConfig& node);
  Status add_disks(NodeId node, uint8_t server, const std::vector<std::string>& paths);
  Status add_journals(NodeId node, std::vector<std::string> paths);  // those that it lacks
  // The section of a server goes with its last disk. The comments of the administrator stay.
  Status remove_disk(NodeId node, const std::string& path);
  Status remove_node(NodeId node);
  Status set_vote(NodeId node, bool votes);
  Status set_room(NodeId node, const std::string& room);  // of a node that has none
  Status let_manage(NodeId node);
  void add_note(const DiskNote& note);
  void add_drive_note(NodeId node, const Drive& drive);
  void name_witness(NodeId node);

 private:
  void add_comment(const std::string& comment);
  void append(const std::string& lines);
  Status append_section(const std::string& lines);
  bool take_if_it_means(std::string text, const cli::Config& wanted);
  Status set_flag(NodeId node, const std::string& key, bool value, const cli::Config& wanted);
  Status add_key(NodeId node, const std::string& line, const cli::Config& wanted);
  std::string without_sections(const std::string& name) const;
  Error needs_hand(const std::string& edit) const;
  bool insert_after(const std::string& anchor, const std::string& more, const cli::Config& wanted);

  std::string text_;
  cli::Config config_;
};

}  // namespace sp::setup
