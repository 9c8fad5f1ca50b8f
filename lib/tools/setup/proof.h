// The rules of `sp-setup --prove`: what to measure next, and what the results mean. Pure.
//
// Each step names the file that gets the output of its command. So the next steps, and the report,
// follow from the cluster and the files so far. prove.sh reads the words of the steps.
#pragma once
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "platform/base/ids.h"

namespace sp::setup {

struct ProofFacts {
  struct Node {
    NodeId id = 0;
    std::string room{};
    bool voting = true;
    std::vector<std::string> addresses{};  // by network; empty where it has none
    std::set<uint16_t> server_ports{};
  };
  struct Disk {
    DiskId id = 0;
    NodeId node = 0;
    bool is_flash = true, has_journal = false, is_up = true;
    std::vector<std::string> groups{};
  };
  struct Template {
    std::string name;
    std::vector<std::string> groups{};
    uint64_t free_bytes = 0;
  };
  std::vector<Node> nodes;
  std::vector<Disk> disks;
  std::vector<Template> templates;
  std::map<std::string, std::string> results;  // the text of each file, by its name

  bool has_disks(const Node& node) const;
  bool is_witness(const Node& node) const { return node.voting && !has_disks(node); }
  const std::string* result(const std::string& name) const;  // null: that step has not run
};

struct ProofPart {
  std::string name;
  std::vector<std::string> faults{}, notes{};
  std::string table{};
  bool is_skipped = false;
};

// An outlier is measured again, so often in all. Its best result counts.
constexpr int proof_tries_max = 3;

// What `values[index]` is held against: the first quartile of the others, counted from the best.
// So three nodes still have a reference when one of them spoils two thirds of the links. 0: none.
double reference_of(std::vector<double> values, size_t index, bool is_less_better);

// Each function for steps yields lines, and nothing when its part is complete.
std::string volume_steps(const ProofFacts& facts);
std::string drive_steps(const ProofFacts& facts);
std::string link_steps(const ProofFacts& facts);  // these may run side by side
std::string load_steps(const ProofFacts& facts);

ProofPart judge_drives(const ProofFacts& facts);
ProofPart judge_links(const ProofFacts& facts);

std::string proof_plan(const ProofFacts& facts);  // for --dry-run

struct ProofReport {
  std::string text;  // it has numbers of nodes and disks, and no name, address or serial number
  bool has_passed = false;
};
ProofReport proof_report(const ProofFacts& facts);

}  // namespace sp::setup
