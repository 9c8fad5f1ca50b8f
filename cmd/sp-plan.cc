// sp-plan: usable space, survived failures and rebuild times of a cluster, before it is bought or
// extended.
//   sp-plan hardware OPTION... | cluster [GROUP] [OPTION...]
// Exit codes: sp(7).
#include <fmt/format.h>

#include <bit>

#include "tools/cli/remote.h"
#include "tools/cli/text_file.h"
#include "tools/plan/amounts.h"
#include "tools/plan/drive_list.h"
#include "tools/plan/plan_text.h"

using namespace sp;

namespace {

struct Values {
  std::string group, file, racks, data, drive_speed, network_speed;
  std::vector<std::string> drive_texts;
  std::optional<uint64_t> nodes, sets;
  std::vector<plan::Drives> drives;
  plan::Assumptions assumptions;
  bool has_hard_disks = false, has_witness = false, has_rooms = false;
};

template <class Into>
void check_amount(cli::Options& verb, const char* name, const std::string& text, Into& into,
                  Result<uint64_t> (*parse)(std::string_view)) {
  verb.check([name, &text, &into, parse]() -> Status {
    if (text.empty()) return {};
    auto amount = parse(text);
    if (!amount.ok()) return std::move(amount).error().with(name);
    into = *amount;
    return {};
  });
}

Status check_nodes(Values& v) {
  for (const std::string& text : v.drive_texts) {
    auto drives = plan::parse_drives(text);
    if (!drives.ok()) return std::move(drives).error().with("--drives");
    v.drives.push_back(*drives);
  }
  if (v.nodes.has_value() == v.drives.empty() || (!v.racks.empty() && !v.nodes))
    return Error(Code::invalid,
                 "give --nodes and --drives together, as --nodes 6 --drives 8x3.84TB");
  return v.nodes ? plan::Hardware().add_nodes(*v.nodes, v.drives, v.racks) : Status();
}

cli::Options& add_options(cli::Options& verb, Values& v) {
  verb.number("--nodes", 1, limits::nodes_max, v.nodes, "Number of new nodes, all alike.")
      .list("--drives", "DRIVES", v.drive_texts,
            "Drives of each new node, such as 8x3.84TB. May be repeated.")
      .text("--racks", "RACKS", v.racks,
            "Racks of the new nodes: a number, or names with commas. Default: none.")
      .flag("--witness", v.has_witness, "Add a node that only votes.")
      .flag("--two-rooms", v.has_rooms, "Divide the nodes into two rooms, and plan four copies.")
      .text("--file", "PATH", v.file, "CSV or TSV file with the columns node, rack, count, size.")
      .flag("--hard-disks", v.has_hard_disks, "The drives are hard disks with journals on flash.")
      .text("--data", "SIZE", v.data, "Data to rebuild. Default: 75 % of the usable space.")
      .text("--drive-speed", "SPEED", v.drive_speed,
            "Speed of a drive in a rebuild. Default: 500MB/s, or 100MB/s with --hard-disks.")
      .text("--network-speed", "SPEED", v.network_speed,
            "Speed of a node's network in a rebuild. Default: 10Gbit/s.")
      .number("--disk-sets", 8, limits::sets_per_group_max, v.sets,
              "Number of disk sets, a power of two. Default: by the number of disks.");
  verb.check([&v]() -> Status {
    if (v.has_hard_disks && v.drive_speed.empty()) v.drive_speed = "100MB/s";
    return {};
  });
  check_amount(verb, "--data", v.data, v.assumptions.data_bytes,
               [](std::string_view text) { return plan::parse_bytes(text); });
  check_amount(verb, "--drive-speed", v.drive_speed, v.assumptions.drive_bytes_per_second,
               plan::parse_speed);
  check_amount(verb, "--network-speed", v.network_speed, v.assumptions.network_bytes_per_second,
               plan::parse_speed);
  verb.check([&v]() -> Status {
    if (!v.sets) return {};
    v.assumptions.set_count = static_cast<uint32_t>(*v.sets);
    if (std::has_single_bit(*v.sets)) return {};
    return Error(Code::invalid, fmt::format("--disk-sets: {} is not a power of two", *v.sets));
  });
  return verb.check([&v] { return check_nodes(v); });
}

Status print_plan(plan::Hardware hardware, const Values& v, const cli::OutputOptions& output) {
  hardware.has_hard_disks = v.has_hard_disks;
  const size_t known_nodes = hardware.nodes.size();
  if (!v.file.empty()) {
    SP_TRY(const std::string text, cli::read_text(v.file, cli::Secrecy::open));
    if (Status added = plan::add_drive_list(text, hardware); !added.ok())
      return std::move(added).error().with(v.file);
  }
  if (v.nodes) SP_CHECK(hardware.add_nodes(*v.nodes, v.drives, v.racks));
  if (v.has_witness)
    SP_CHECK(hardware.add("new witness", hardware.has_racks() ? "witness" : "", {0, 0}));
  if (v.has_rooms || hardware.rooms().size() == 2)
    SP_CHECK(hardware.fill_two_rooms());
  else if (hardware.has_racks() && hardware.nodes.size() > known_nodes)
    hardware.notes.emplace_back("each new node is assumed to vote; see Quorum in sp-plan(8)");
  for (const std::string& note : hardware.notes) fmt::print(stderr, "sp-plan: {}\n", note);
  SP_TRY(const auto plans, plan::plan_capacity(hardware, v.assumptions));
  fmt::print("{}", plan::plan_text(hardware, plans, output));
  return {};
}

Status print_cluster_plan(cli::Remote& remote, const Values& v) {
  api::Value group;
  if (!v.group.empty()) {
    SP_TRY(group, remote.get("PlacementGroupDescribe/" + api::path_part(v.group)));
  }
  SP_TRY(const api::Value layout, remote.get("SpLayout"));
  return print_plan(plan::hardware_of_cluster(layout, group), v, remote.output);
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-plan", "Calculate usable space, survived failures and rebuild times.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  const auto finish = [&](const Status& status) {
    return status.ok() ? 0 : remote.failed(status.error());
  };
  add_options(options.verb("hardware", "Plan a new cluster from a list of nodes and drives."), v)
      .check([&]() -> Status {
        if (v.nodes || !v.drive_texts.empty() || !v.file.empty()) return {};
        return Error(Code::invalid, "describe the hardware with --nodes and --drives, or --file");
      })
      .run([&] { return finish(print_plan({}, v, remote.output)); });
  add_options(options.verb("cluster", "Plan with the running cluster, and any nodes to add."), v)
      .optional_argument("GROUP", v.group, "Use only the disks of this placement group.")
      .run([&] { return finish(print_cluster_plan(remote, v)); });
  return options.execute(argc, argv);
}
