#include "sim/scale/scale_cluster.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/client_id.h"
#include "storage/disk/superblock.h"

namespace sp::sim {

namespace {

constexpr ClusterId scale_cluster_id = 0x5ca1;
constexpr uint16_t scale_beacon_port = 4100, scale_server_port = 4200;
constexpr auto scale_patience = std::chrono::seconds(60);
// Such a disk has space for a copy of the largest state here. Its store uses only a small part.
constexpr uint64_t scale_disk_bytes = uint64_t{8} << 30;
constexpr uint64_t scale_log_bytes = 2 << 20, scale_table_pages = 256;
constexpr uint32_t snapshots_of_idle_volume = 4, idle_attachments_of_node = 64;
constexpr size_t idle_cut_volumes_max = 1000, commands_at_once = 256;

io::SimOptions scale_world() {
  io::SimOptions options;
  options.disk.unwritten_is_noise = false;
  options.disk.volatile_cache = false;
  options.net.short_receive = 0;
  return options;
}

std::string path_of_disk(DiskId disk) { return fmt::format("/disk{}", disk); }

}  // namespace

ScaleCluster::ScaleCluster(uint64_t seed, const ScaleShape& given)
    : shape(given),
      world(seed, scale_world()),
      management(world,
                 [this](NodeId node) {
                   return member_options({ServiceKind::mgmt, node, 1});
                 }),
      tools_(world.add_host("tools", "10.0.9.9")) {
  key_.bytes.fill(std::byte{7});
  for (uint32_t i = 0; i < shape.nodes; ++i) {
    Node& node = nodes.emplace_back();
    node.row.id = static_cast<NodeId>(i + 1);
    node.ip = fmt::format("10.0.0.{}", node.row.id);
    node.row.name = fmt::format("node{}", node.row.id);
    node.row.fault_set = fmt::format("rack{}", i % shape.racks + 1);
    node.row.address = fmt::format("{}:{}", node.ip, scale_beacon_port);
    node.host = &world.add_host(fmt::format("beacon.{}", node.row.id), node.ip);
  }
  DiskId disk = 0;
  for (uint32_t instance = 1; instance <= shape.servers; ++instance) {
    for (const Node& node : nodes) {
      Server& server = servers.emplace_back();
      server.id = {ServiceKind::server, node.row.id, static_cast<uint8_t>(instance)};
      server.has_whole_map = servers.size() <= shape.whole_maps;
      server.host = &world.add_host(fmt::format("serve.{}.{}", node.row.id, instance), node.ip);
      while (server.disks.size() < shape.disks) server.disks.push_back(++disk);
    }
  }
  management.add(1, nodes.front().ip);
}

ScaleCluster::~ScaleCluster() {
  for (auto& process : management.processes()) process.service.reset();
}

member::Options ScaleCluster::member_options(ServiceId service) {
  member::Options options;
  options.key = key_;
  options.self = {scale_cluster_id, 1, service, world.random().number() | 1};
  const std::string& ip = nodes.at(service.node - 1u).ip;
  options.beacons = {{ip, scale_beacon_port}};
  options.with_buckets = true;
  options.registration.address = fmt::format("{}:81", ip);
  return options;
}

Status ScaleCluster::wait_until(const char* what, const std::function<bool()>& condition) {
  const io::Instant end = world.now() + io::Duration(scale_patience);
  while (failure_.ok() && !condition()) {
    if (world.now() >= end) return Error(Code::timed_out, fmt::format("waiting until {}", what));
    world.run_for(std::chrono::milliseconds(1));
  }
  return failure_;
}

const ScaleCluster::Node* ScaleCluster::leader() const {
  const auto found = std::ranges::find_if(
      nodes, [](const Node& node) { return node.beacon && node.beacon->view().leads; });
  return found == nodes.end() ? nullptr : &*found;
}

bool ScaleCluster::has_all_copies() const {
  return std::ranges::all_of(map().sets, [](const auto& set) {
    return set.second.activated && set.second.acting == set.second.target;
  });
}

void ScaleCluster::start_beacon(Node& node) {
  beacon::Options options;
  options.key = key_;
  options.self = {
      scale_cluster_id, 1, {ServiceKind::beacon, node.row.id, 1}, world.random().number() | 1};
  options.cluster_name = "simulated";
  for (const Node& other : nodes) options.nodes.push_back(other.row);
  options.log_path = fmt::format("/log{}", node.row.id);
  options.snapshot_path = fmt::format("/snapshot{}", node.row.id);
  options.snapshot_bytes = 64 << 20;
  options.bootstrap = node.row.id == 1;
  auto started = beacon::Beacon::start(node.host->host(), std::move(options),
                                       [this](const Error& why) { failure_ = why; });
  SP_ASSERT(started.ok());
  node.beacon = std::move(started).value();
}

Status ScaleCluster::format_disks(const Server& server) {
  for (const DiskId id : server.disks) {
    SP_CHECK(world.disks().add(path_of_disk(id), scale_disk_bytes));
    SP_TRY(const auto device, tools_.host().disks.open(path_of_disk(id), {}));
    disk::FormatOptions format;
    format.cluster = scale_cluster_id;
    format.disk = id;
    format.write_in_full = false;
    SP_TRY(disk::Layout layout, disk::plan_layout(scale_disk_bytes, format.minor));
    layout.log_bytes = scale_log_bytes;
    layout.data_bytes = scale_table_pages * disk::slots_per_table_page * limits::block_bytes;
    layout.table_bytes = 2 * scale_table_pages * disk::table_page_bytes;
    format.layout = layout;
    std::optional<Status> formatted;
    disk::format(tools_.host(), *device, format, [&](const Result<disk::Superblock>& made) {
      formatted = made.ok() ? Status() : Status(made.error());
    });
    if (!world.run_until([&] { return formatted.has_value(); }, scale_patience))
      return Error(Code::timed_out, "formatting a disk");
    SP_CHECK(*formatted);
  }
  return {};
}

// Before the server hears of the map, and behind the back of its Member, which never looks at these
// rows. The attachments stay: servers count them (serve/fences.h).
void ScaleCluster::drop_idle_rows(Server& server) const {
  auto& map = const_cast<map::Map&>(server.member->map());
  const auto drop_from = [this](auto& table) {
    std::remove_reference_t<decltype(table)> kept;
    for (auto at = table.upper_bound(idle_last_); at != table.end(); ++at)
      kept[at->first] = at->second;
    table = std::move(kept);
  };
  drop_from(map.volumes);
  drop_from(map.layers);
  drop_from(map.lineages);
}

void ScaleCluster::start_server(Server& server) {
  member::Options member = member_options(server.id);
  server::ServerOptions options;
  options.key = key_;
  options.self = member.self;
  options.listen = {server.host->ip(),
                    static_cast<uint16_t>(scale_server_port + server.id.instance)};
  for (const DiskId id : server.disks) options.disk_paths.push_back(path_of_disk(id));
  member.registration.address = options.listen.text();
  member::Member::Events events;
  events.map_changed = [this, &server](const std::vector<map::Change>& changes) {
    if (changes.empty() && !server.has_whole_map) drop_idle_rows(server);
    server.server->map_changed(changes);
  };
  events.make_report = [&server] {
    ++server.reports;
    return server.server->make_report();
  };
  server.member = member::Member::start(server.host->host(), std::move(member), std::move(events));
  auto started = server::Server::start(server.host->host(), std::move(options), *server.member);
  SP_ASSERT(started.ok());
  server.server = std::move(started).value();
}

// One after the other: each holds the whole map for a moment, and real ones do not tick in step.
Status ScaleCluster::start_servers(size_t from, size_t to) {
  for (size_t i = from; i < to; ++i) {
    SP_CHECK(format_disks(servers[i]));
    start_server(servers[i]);
    world.run_for(std::chrono::microseconds(world.random().below(3000)));
  }
  return wait_until("the servers have registered their disks", [&] {
    return map().disks.size() == to * shape.disks &&
           std::ranges::all_of(map().disks,
                               [this](const auto& disk) { return map().disk_serves(disk.first); });
  });
}

Status ScaleCluster::agree(const std::vector<map::Command>& commands) {
  member::Member& member = management.processes().front().service->member();
  const auto answered = std::make_shared<size_t>(0);
  size_t sent = 0;
  return wait_until("commands are agreed", [&] {
    for (; sent < commands.size() && sent < *answered + commands_at_once; ++sent)
      member.command(commands[sent], [this, answered](const Result<uint64_t>& index) {
        ++*answered;
        if (!index.ok()) failure_ = index.error();
      });
    return *answered == commands.size();
  });
}

Status ScaleCluster::create_template(const std::string& name, size_t server_count, uint8_t copies,
                                     uint32_t sets) {
  map::UpdatePlacementGroup group{.name = name};
  for (size_t i = 0; i < server_count; ++i)
    group.add.insert(group.add.end(), servers[i].disks.begin(), servers[i].disks.end());
  SP_CHECK(agree({group}));
  api::Json json;
  json.begin_object().put("name", name).put("placeAll", name).put_number("replication", copies);
  if (sets != 0) json.put_number("diskSets", sets);
  SP_CHECK(call(Management::post("VolumeTemplateCreate", json.end_object().take())));
  return wait_until("the disk sets serve", [this] { return has_all_copies(); });
}

Status ScaleCluster::call(Management::Call request) {
  const auto answer = std::make_shared<std::optional<Management::Answer>>();
  const std::string path = request.path;
  management.call(std::move(request), 100, [answer](const auto& given) { *answer = given; });
  SP_CHECK(wait_until("management answers", [&] { return answer->has_value(); }));
  if ((*answer)->ok()) return {};
  return Error(Code::failed, fmt::format("{}: {}: {}", path, (*answer)->error, (*answer)->text));
}

Status ScaleCluster::create_idle_rows() {
  SP_CHECK(create_template("idle", 1, 1, 1));
  std::vector<map::Command> commands;
  for (uint32_t i = 0; i < shape.rows / (1 + snapshots_of_idle_volume); ++i)
    commands.emplace_back(map::CreateVolume{fmt::format("idle{}", i), volume_bytes, "idle"});
  SP_CHECK(agree(commands));
  std::vector<VolumeId> volumes;
  for (const auto& [id, row] : map().volumes) volumes.push_back(id);
  for (uint32_t round = 0; round < snapshots_of_idle_volume; ++round) {
    for (size_t from = 0; from < volumes.size(); from += idle_cut_volumes_max) {
      map::OpenCut open;
      for (size_t i = from; i < std::min(from + idle_cut_volumes_max, volumes.size()); ++i)
        open.items.push_back({volumes[i], fmt::format("idle{}@{}", i, round)});
      SP_CHECK(agree({open}));
      SP_CHECK(wait_until("a cut is closed", [this] { return map().cuts.empty(); }));
    }
  }
  commands.clear();
  for (size_t i = 0; i < std::min<size_t>(volumes.size(), idle_attachments_of_node * nodes.size());
       ++i) {
    const ClientId client = client_of(nodes[i % nodes.size()].row.id, 1);
    commands.emplace_back(map::Reassign{{{.volume = volumes[i], .read_write = {client}}}});
  }
  SP_CHECK(agree(commands));
  idle_last_ = map().cluster.volume_last;
  return wait_until("the first server has packed its rows", [this] {
    const map::Map& held = servers.front().member->map();
    return held.volumes.unpacked().empty() && held.lineages.unpacked().empty();
  });
}

Status ScaleCluster::start() {
  start_beacon(nodes.front());
  SP_CHECK(wait_until("the first beacon leads", [this] {
    return leader() != nullptr && map().nodes.size() == nodes.size();
  }));
  management.start(management.processes().front());
  SP_CHECK(start_servers(0, 1));
  SP_CHECK(create_idle_rows());
  for (size_t i = 1; i < nodes.size(); ++i) {
    start_beacon(nodes[i]);
    SP_CHECK(wait_until("a beacon votes", [&] { return nodes[i].beacon->view().voter; }));
  }
  SP_CHECK(start_servers(1, servers.size()));
  return create_template("work", servers.size(), 3, shape.sets);
}

Status ScaleCluster::create_volume(const std::string& name) {
  api::Json json;
  json.begin_object().put("name", name).put("template", "work").put_number("size", volume_bytes);
  return call(Management::post("VolumeCreate", json.end_object().take()));
}

Status ScaleCluster::attach(const std::string& name) {
  const size_t in_rack = (nodes.size() + shape.racks - 1) / shape.racks;
  const Node& node = nodes[clients.size() % in_rack * shape.racks];
  client::StandaloneOptions options;
  options.writer = client::Writer::host;
  options.key = key_;
  options.cluster = scale_cluster_id;
  options.node = node.row.id;
  options.instance = static_cast<uint8_t>(2 + clients.size());
  options.beacons = {{node.ip, scale_beacon_port}};
  options.volume = name;
  options.device = "simulated";
  Client& client = clients.emplace_back();
  client.host = &world.add_host("client." + name, node.ip);
  client.attempt = client::Standalone::attach(
      client.host->host(), std::move(options),
      [this, &client](Result<std::unique_ptr<client::Standalone>> attached) {
        if (attached.ok())
          client.attached = std::move(attached).value();
        else
          failure_ = std::move(attached).error();
      });
  return wait_until("a volume is attached", [&] { return client.attached != nullptr; });
}

}  // namespace sp::sim
