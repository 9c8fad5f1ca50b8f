// sp-setup-plan: the decisions of sp-setup, as lines for a shell. It changes no cluster.
//   sp-setup-plan new NAME ID FACTS OUTPUT | add FACTS OUTPUT | order | back NUMBER | level
//   sp-setup-plan token FILE | users | managers | node-of DISK... | replace FACTS OUTPUT DISK... |
//                 remove-disks OUTPUT DISK... | rejoin FACTS OUTPUT | retire OUTPUT NAME... |
//                 servers OUTPUT NODE COUNT | active | listed | lines FILE
//   sp-setup-plan prove PART [FOLDER]
// Exit codes: sp(7).
#include <fmt/format.h>

#include <set>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "platform/base/versions.h"
#include "platform/os/os_linux.h"
#include "tools/cli/remote.h"
#include "tools/cli/text_file.h"
#include "tools/cli/token_file.h"
#include "tools/setup/change.h"
#include "tools/setup/proof_linux.h"
#include "tools/setup/rolling.h"

using namespace sp;

namespace {

struct Values {
  std::string name, id, facts, output, maintenance, computer, token_file, text_file, count;
  std::vector<std::string> groups, words;
  bool are_dead = false;
  std::optional<uint64_t> since_s;
};

Result<setup::ConfigText> read_config(const cli::Remote& remote) {
  const std::string path = cli::config_path(remote.cluster_options().config);
  SP_TRY(std::string text, cli::read_text(path, cli::Secrecy::open));
  return setup::ConfigText::parse(std::move(text), path);
}

Result<std::vector<setup::Computer>> read_facts(const Values& v) {
  SP_TRY(const std::string text, cli::read_text(v.facts, cli::Secrecy::open));
  return setup::parse_facts(text);
}

Status print_layout(const Result<setup::Layout>& layout, const Values& v) {
  if (!layout.ok()) return layout.error();
  SP_CHECK(os::write_small_file(v.output, layout->file.text()));
  if (layout->final_file)
    SP_CHECK(os::write_small_file(v.output + ".final", layout->final_file->text()));
  fmt::print("{}", setup::layout_text(*layout));
  return {};
}

Status print_new(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto computers, read_facts(v));
  auto file = read_config(remote);
  if (!file.ok() && file.error().code() == Code::not_found)
    file = setup::ConfigText::of_new_cluster(v.name, v.id);
  else if (!file.ok())
    return Error(Code::refused,
                 file.error().message() + "; correct that file. Nothing was changed");
  else if (file->config().cluster_name != v.name)
    return Error(Code::refused,
                 "this host has the sp.toml of another cluster; nothing was changed");
  if (!file.ok()) return file.error();
  return print_layout(setup::plan_cluster(*file, computers), v);
}

Status print_growth(cli::Remote& remote, const Values& v) {
  for (const std::string& group : v.groups)
    SP_CHECK(cli::checked_name(api::NameKind::placement_group, group));
  SP_TRY(const auto computers, read_facts(v));
  SP_TRY(const auto file, read_config(remote));
  SP_TRY(const auto view, setup::view_cluster(remote));
  return print_layout(setup::plan_addition(file, computers, view, v.groups), v);
}

Result<std::vector<DiskId>> disks_named(const Values& v) {
  std::set<DiskId> disks;
  for (const std::string& word : v.words) {
    auto id = parse_number(word, limits::disks_max - 1);
    if (!id.ok()) return std::move(id).error().with("DISK");
    disks.insert(static_cast<DiskId>(*id));
  }
  return std::vector(disks.begin(), disks.end());
}

Status print_change(cli::Remote& remote, const setup::ClusterView& view,
                    Result<setup::Layout> layout, const Values& v) {
  if (layout.ok()) SP_CHECK(setup::check_disks_may_leave(remote, view, *layout));
  return print_layout(layout, v);
}

Status print_node_of(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto disks, disks_named(v));
  SP_TRY(const auto file, read_config(remote));
  SP_TRY(const auto view, setup::view_cluster(remote));
  SP_TRY(const NodeId node, setup::node_of_disks(file, view, disks));
  fmt::print("{}\n", node);
  return {};
}

// Without disks, the node returns.
Status print_replacement(cli::Remote& remote, const Values& v) {
  for (const std::string& group : v.groups)
    SP_CHECK(cli::checked_name(api::NameKind::placement_group, group));
  SP_TRY(const auto disks, disks_named(v));
  SP_TRY(const auto computers, read_facts(v));
  SP_TRY(const auto file, read_config(remote));
  SP_TRY(const auto view, setup::view_cluster(remote));
  if (computers.size() != 1) return Error(Code::invalid, "the facts must name one node");
  return print_change(remote, view,
                      disks.empty()
                          ? setup::plan_return(file, view, computers.front(), v.groups)
                          : setup::plan_replacement(file, view, computers.front(), disks, v.groups),
                      v);
}

Status print_disk_removal(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto disks, disks_named(v));
  SP_TRY(const auto file, read_config(remote));
  SP_TRY(const auto view, setup::view_cluster(remote));
  return print_change(remote, view, setup::plan_disk_removal(file, view, disks), v);
}

Status print_retirement(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto file, read_config(remote));
  SP_TRY(const auto view, setup::view_cluster(remote));
  SP_TRY(const auto use, setup::view_use(remote));
  return print_change(remote, view, setup::plan_retirement(file, view, use, v.words, v.are_dead),
                      v);
}

Status print_servers(cli::Remote& remote, const Values& v) {
  auto count = parse_number(v.count, limits::servers_per_node_max);
  if (!count.ok()) return std::move(count).error().with("COUNT");
  SP_TRY(const auto file, read_config(remote));
  SP_TRY(const auto view, setup::view_cluster(remote));
  return print_layout(setup::plan_servers(file, view, v.computer, *count), v);
}

Status print_managers(cli::Remote& remote, const Values&) {
  SP_TRY(const auto view, setup::view_cluster(remote));
  for (const auto& [number, service] : view.services.mgmt)
    if (service.is_running()) fmt::print("{}\n", service.node);
  return {};
}

Status print_active(cli::Remote& remote, const Values&) {
  SP_TRY(const auto view, setup::view_cluster(remote));
  for (const auto& [number, service] : view.services.mgmt) {
    if (service.node != view.summary.cluster.active_mgmt || !service.started_s) continue;
    fmt::print("{} {}\n", service.node, *service.started_s);
    return {};
  }
  return Error(Code::transient, "no sp-mgmt is active: see sp-status");
}

Status print_users(cli::Remote& remote, const Values&) {
  SP_TRY(const auto view, setup::view_cluster(remote));
  SP_TRY(const auto use, setup::view_use(remote));
  fmt::print("{}", setup::users_text(view, use));
  return {};
}

Status print_order(cli::Remote& remote, const Values& v) {
  SP_TRY(const auto view, setup::view_cluster(remote));
  SP_TRY(const auto turns, setup::restart_order(view, v.maintenance));
  for (const setup::Turn& turn : turns)
    fmt::print("{} {} {} {}\n", turn.is_host ? "host" : "node", turn.id, turn.name, turn.address);
  return {};
}

Status check_back(cli::Remote& remote, const Values& v) {
  SP_TRY(const uint64_t id, parse_number(v.computer, UINT16_MAX));
  SP_TRY(const auto view, setup::view_cluster(remote));
  return setup::check_is_back(view, static_cast<NodeId>(id),
                              static_cast<int64_t>(v.since_s.value_or(0)));
}

Status print_levels(cli::Remote& remote, const Values&) {
  SP_TRY(const auto view, setup::view_cluster(remote));
  fmt::print("{} {}\n", view.summary.cluster.feature_level, Versions().feature_level_newest);
  return {};
}

Status print_listing(cli::Remote& remote, const Values&) {
  SP_TRY(const auto file, read_config(remote));
  fmt::print("{}", setup::listing_text(file));
  return {};
}

Status print_proof_part(cli::Remote& remote, const Values& v) {
  return setup::print_proof(remote, v.name, v.facts);
}

Status print_token(cli::Remote&, const Values& v) {
  SP_TRY(const std::string text, cli::read_text(v.token_file, cli::Secrecy::secret));
  auto token = cli::parse_token_file(text);
  if (!token.ok())
    return std::move(token).error().with(v.token_file + " must hold one token (see sp-token(8))");
  fmt::print("{}\n", *token);
  return {};
}

Status print_lines(cli::Remote&, const Values& v) {
  SP_TRY(const std::string text, cli::read_piped_text(v.text_file));
  for (const cli::Line& line : cli::filled_lines(text)) fmt::print("{}\n", line.text);
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-setup-plan", "Print the decisions of sp-setup.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  options.check([&]() -> Status {
    if (remote.output.format != cli::Format::json) return {};
    return Error(Code::invalid, "this command prints only lines of words");
  });
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&remote, &v, work] {
      const Status status = work(remote, v);
      return status.ok() ? 0 : remote.failed(status.error());
    });
  };
  const auto with_output = [&](cli::Options& planning) -> cli::Options& {
    return planning.argument("OUTPUT", v.output, "File that gets the resulting sp.toml.");
  };
  const auto with_files = [&](cli::Options& planning) -> cli::Options& {
    return with_output(
        planning.argument("FACTS", v.facts, "File that describes the nodes and their drives."));
  };
  const auto with_drives = [&](cli::Options& planning) -> cli::Options& {
    return with_files(planning).list("--group", "GROUP", v.groups,
                                     "Placement group of the new disks. May be repeated.");
  };
  const std::string disks_help = "Numbers of the disks.";
  with_files(verb("new", "Print the layout of a new cluster.", print_new)
                 .argument("NAME", v.name, "Name of the cluster.")
                 .argument("ID", v.id, "Id of the cluster, unless sp.toml exists."));
  with_drives(verb("add", "Print the layout of further nodes and drives.", print_growth));
  with_drives(
      verb("replace", "Print the steps that replace disks by new drives.", print_replacement))
      .arguments("DISK", v.words, disks_help);
  with_drives(
      verb("rejoin", "Print the steps that bring a reinstalled node back.", print_replacement));
  with_output(verb("remove-disks", "Print the steps that remove disks.", print_disk_removal))
      .arguments("DISK", v.words, disks_help);
  with_output(verb("retire", "Print the steps that remove nodes and hosts.", print_retirement))
      .arguments("NAME", v.words, "Names, numbers or addresses of the computers.")
      .flag("--dead", v.are_dead, "The computers will never run again.");
  with_output(verb("servers", "Print the steps that change the number of servers.", print_servers))
      .argument("NODE", v.computer, "Name or number of the node.")
      .argument("COUNT", v.count, "Number of servers.");
  verb("node-of", "Print the number of the node that has these disks.", print_node_of)
      .arguments("DISK", v.words, disks_help);
  verb("managers", "List the nodes on which sp-mgmt runs.", print_managers);
  verb("active", "Print the node and the start time of the active sp-mgmt.", print_active);
  verb("users", "List the volumes that running computers use.", print_users);
  verb("order", "List the nodes and hosts in the order of an upgrade.", print_order)
      .text("--maintenance", "TEXT", v.maintenance,
            "Begin with the node in this maintenance, and fail during any other.");
  verb("back", "Check that a node or host is back after a restart.", check_back)
      .argument("NUMBER", v.computer, "Number of the node or host.")
      .number("--since", 0, INT64_MAX, v.since_s, "Time of the restart, in seconds since 1970.");
  verb("level", "Print the feature level, and the highest one of this release.", print_levels);
  verb("listed", "Print the settings, nodes and drives of sp.toml.", print_listing);
  verb("prove", "Print the next steps of a proof, or its report.", print_proof_part)
      .argument("PART", v.name, "The part of the proof.")
      .optional_argument("FOLDER", v.facts, "Folder with the results so far.");
  verb("token", "Print the secret token in a token file.", print_token)
      .argument("FILE", v.token_file, "The token file.");
  verb("lines", "Print the lines of a text file in UTF-8, without blanks around them.", print_lines)
      .argument("FILE", v.text_file, "The file, or '-' for standard input.");
  return options.execute(argc, argv);
}
