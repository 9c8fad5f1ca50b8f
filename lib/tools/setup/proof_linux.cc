#include "tools/setup/proof_linux.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "platform/crypto/library.h"
#include "platform/os/machine_linux.h"
#include "platform/os/os_linux.h"
#include "tools/cli/remote.h"
#include "tools/setup/cluster_view.h"
#include "tools/setup/proof.h"

namespace sp::setup {

namespace {

struct ListedVolume {
  std::string name;
  std::map<std::string, std::string> tags;
  void fields(api::Schema& v) {
    v("name", name);
    v("tags", tags, api::as::optional);
  }
};

struct ListedAttachment {
  std::string volume, state;
  void fields(api::Schema& v) {
    v("volume", volume);
    v("state", state);
  }
};

struct ListedTemplate {
  std::string name, place_all, place_head, place_tail;
  struct Space {
    uint64_t free_bytes = 0;
    void fields(api::Schema& v) { v("free", free_bytes); }
  } stored;
  void fields(api::Schema& v) {
    v("name", name);
    v("placeAll", place_all);
    v("placeHead", place_head);
    v("placeTail", place_tail);
    v("stored", stored);
  }
};

template <class Row>
Result<std::vector<Row>> listed_rows(cli::Remote& remote, const char* call) {
  SP_TRY(const api::Value answer, remote.get(call));
  return api::decode<std::vector<Row>>(answer);
}

struct VolumeUse {
  std::set<std::string> own, own_attached, others_attached;
};

// A volume of the user may have any name, so only the tag counts.
Result<VolumeUse> view_volume_use(cli::Remote& remote) {
  SP_TRY(const auto volumes, listed_rows<ListedVolume>(remote, "VolumesList"));
  SP_TRY(const auto attachments, listed_rows<ListedAttachment>(remote, "SpAttachmentsList"));
  VolumeUse found;
  for (const ListedVolume& volume : volumes) {
    if (volume.tags.contains("sp-prove") && volume.name.starts_with("sp-prove-"))
      found.own.insert(volume.name);
  }
  for (const ListedAttachment& row : attachments) {
    if (row.state == "gone") continue;  // its process was killed
    (found.own.contains(row.volume) ? found.own_attached : found.others_attached)
        .insert(row.volume);
  }
  return found;
}

Status print_leftovers(cli::Remote& remote) {
  SP_TRY(const VolumeUse use, view_volume_use(remote));
  if (!use.own_attached.empty())
    return Error(Code::transient, fmt::format("{} is attached: does --prove run on another node?",
                                              *use.own_attached.begin()));
  for (const std::string& name : use.own) fmt::print("{}\n", name);
  return {};
}

Status check_is_unused(cli::Remote& remote) {
  SP_TRY(const VolumeUse use, view_volume_use(remote));
  if (use.others_attached.empty()) return {};
  return Error(Code::refused,
               fmt::format("--prove floods the links and stops nodes, but volumes are attached, "
                           "such as '{}'. Detach those of 'sp-attach --list' first",
                           *use.others_attached.begin()));
}

Result<ProofFacts> view_proof(cli::Remote& remote, const std::string& folder) {
  SP_TRY(const cli::Config config, remote.cluster_options().load());
  SP_TRY(const ClusterView view, view_cluster(remote));
  SP_TRY(const auto templates, listed_rows<ListedTemplate>(remote, "VolumeTemplatesStatus"));
  ProofFacts facts;
  for (const auto& [key, node] : view.nodes) {
    if (node.status == "removed") continue;
    const auto own = config.nodes.find(node.id);
    if (own == config.nodes.end())
      return Error(Code::invalid, fmt::format("sp.toml lacks node {}: add it there", node.id));
    ProofFacts::Node row{node.id, own->second.room, node.voting, own->second.other_addresses};
    row.addresses.insert(row.addresses.begin(), own->second.address);
    for (const auto& [instance, server] : own->second.servers) row.server_ports.insert(server.port);
    facts.nodes.push_back(std::move(row));
  }
  for (const auto& [key, disk] : view.disks)
    facts.disks.push_back({disk.id, disk.node(), disk.is_flash, !disk.journal.empty(), disk.is_up(),
                           view.groups_with(disk.id)});
  for (const ListedTemplate& row : templates)
    facts.templates.push_back(
        {row.name, {row.place_all, row.place_head, row.place_tail}, row.stored.free_bytes});
  std::ranges::sort(facts.nodes, {}, &ProofFacts::Node::id);
  std::ranges::sort(facts.disks, {}, &ProofFacts::Disk::id);
  for (const std::string& name : os::list_folder(folder)) {
    std::ifstream file(std::filesystem::path(folder) / name);
    facts.results[name].assign(std::istreambuf_iterator<char>(file), {});
  }
  return facts;
}

}  // namespace

Status print_proof(cli::Remote& remote, const std::string& part, const std::string& folder) {
  if (part == "cipher") {
    const crypto::LibraryVersion version = crypto::library_version();
    fmt::print("{{\"vaes\":{},\"major\":{},\"minor\":{}}}\n", os::has_vaes(), version.major,
               version.minor);
    return {};
  }
  if (part == "leftovers") return print_leftovers(remote);
  const std::map<std::string, std::string (*)(const ProofFacts&)> steps{{"plan", proof_plan},
                                                                        {"volumes", volume_steps},
                                                                        {"drives", drive_steps},
                                                                        {"links", link_steps},
                                                                        {"loads", load_steps}};
  if (part != "report" && !steps.contains(part))
    return Error(Code::invalid, fmt::format("there is no PART '{}': see sp-setup-plan(8)", part));
  SP_TRY(const ProofFacts facts, view_proof(remote, folder));
  if (part == "report") {
    const ProofReport report = proof_report(facts);
    fmt::print("{}", report.text);
    return report.has_passed ? Status() : Error(Code::failed, "the cluster has not passed");
  }
  if (volume_steps(facts).empty())
    return Error(Code::not_found, "no template has disks: create one with sp-template(8)");
  const std::string lines = steps.at(part)(facts);
  if (!lines.empty()) SP_CHECK(check_is_unused(remote));
  fmt::print("{}", lines);
  return {};
}

}  // namespace sp::setup
