// The processes of a simulated cluster: how each is made, ended, and kept running.
#include "sim/cluster/cluster.h"

#include <algorithm>
#include <utility>

#include "cluster/map/node_addresses.h"
#include "cluster/wire/memory_key_store.h"
#include "platform/base/checksum.h"
#include "platform/base/client_id.h"
#include "sim/check/clear_text.h"
#include "sim/workload/database_load.h"

namespace sp::sim {

namespace {

constexpr size_t log_lines_kept = 6000;
constexpr uint32_t guest_blocks_max = 32;
constexpr uint64_t guest_stride_max = 48;
constexpr uint32_t calls_tried = 20;  // of an administrator, while no service takes them

}  // namespace

Cluster::Cluster(uint64_t seed, ClusterSetup given)
    : setup(std::move(given)),
      timeline(setup.watch ? std::optional<Timeline>(*setup.watch) : std::nullopt),
      own_world(std::make_unique<io::SimWorld>(seed, world_options())),
      world(*own_world),
      management(world, [this](NodeId id) { return management_options(id); }) {
  set_up();
}

Cluster::Cluster(Cluster& first, uint32_t number, ClusterSetup given)
    : setup(std::move(given)),
      place(number),
      world(first.world),
      management(
          world, [this](NodeId id) { return management_options(id); }, number) {
  set_up();
}

std::string Cluster::host_name(const std::string& name) const {
  return place == 0 ? name : std::to_string(place) + "/" + name;
}

void Cluster::set_up() {
  for (size_t node = 0; node < keys_.size(); ++node) {
    wire::ClusterKey& key = keys_[node];
    key.bytes.fill(std::byte{7});
    if (setup.local_paths) key.local_folder = "/run";
    if (setup.node_keys && (!setup.node_keys_on_storage || node <= setup.storage_nodes))
      key.node_keys = std::make_shared<wire::MemoryKeyStore>();
  }
  if (setup.node_keys && setup.local_paths && place == 0)
    clear_text = std::make_shared<ClearTextCheck>(world.net());
  management.keep_deleted(setup.keep_deleted);
  add_nodes();
}

Cluster::~Cluster() {
  for (auto& process : clients) {
    process.work.reset();
    process.rings.reset();
    process.attempt.reset();
    process.attached.reset();
  }
  for (auto& process : management.processes()) process.service.reset();
  for (auto& node : nodes) {
    if (node.server) {
      node.server->server.reset();
      node.server->member.reset();
      node.server->direct.reset();
    }
    node.beacon.beacon.reset();
  }
}

void Cluster::add_nodes() {
  const uint32_t voters = setup.storage_nodes + (setup.witness ? 1 : 0);
  const uint32_t first_spare = voters + (setup.clients_on_storage ? 0 : setup.client_nodes);
  tools_ = &world.add_host("tools", "10.0.9.9");
  for (uint32_t i = 0; i < first_spare + setup.spare_nodes; ++i) {
    Node node;
    node.id = static_cast<NodeId>(i + 1);
    node.ip =
        "10.0." + std::to_string(place == 0 ? 0 : 100 + place) + "." + std::to_string(node.id);
    node.voting = i < voters || i >= first_spare;
    node.belongs = i < first_spare;
    const bool is_witness = i >= setup.storage_nodes && i < voters;
    if (setup.rooms && !is_witness) node.room = node.id % 2 == 1 ? "east" : "west";
    node.beacon.host = &world.add_host(host_name("beacon." + std::to_string(node.id)), node.ip);
    for (uint8_t network = 1; network < setup.networks; ++network) {
      node.other_ips.push_back("10.10" + std::to_string(network) + "." +
                               std::to_string(place == 0 ? 0 : 100 + place) + "." +
                               std::to_string(node.id));
      world.net().add_interface(node.ip, network, node.other_ips.back());
    }
    if ((setup.older >> i & 1) != 0) node.beacon.versions = older_version;
    if (i < setup.storage_nodes || i >= first_spare) add_server(node);
    const bool clients_here =
        setup.clients_on_storage ? i < setup.client_nodes : i >= voters && i < first_spare;
    if (clients_here) add_clients(node, setup.clients_per_node, false);
    if (node.belongs) rows_.push_back(row_of(node));
    for (const Node& other : nodes) {
      if (other.room == node.room) continue;
      const bool is_across = !other.room.empty() && !node.room.empty();
      world.net().set_distance(other.ip, node.ip,
                               (is_across ? setup.room_round_trip : setup.witness_round_trip) / 2);
    }
    nodes.push_back(std::move(node));
  }
  // Behind the others, which have their places.
  add_clients(nodes[setup.clients_on_storage ? 0 : voters], setup.guests, true);
  for (uint32_t i = 0; i < setup.management; ++i) management.add(nodes[i].id, nodes[i].ip);
}

io::SimOptions Cluster::world_options() {
  io::SimOptions options = setup.world;
  if (!listens()) return options;
  if (timeline) options.log_least = LogLevel::debug;
  options.log_sink = [this](LogLevel level, std::string_view line) {
    if (timeline) timeline->take(line);
    if (level < LogLevel::info) return;
    if (setup.line_sink) setup.line_sink(line);
    if (!setup.keep_log) return;
    if (log.size() >= log_lines_kept) log.erase(log.begin(), log.begin() + log_lines_kept / 2);
    log.emplace_back(line);
  };
  return options;
}

void Cluster::add_server(Node& node) {
  ServerProcess server;
  server.host = &world.add_host(host_name("serve." + std::to_string(node.id)), node.ip);
  for (uint32_t d = 0; d < setup.disks_per_server; ++d) {
    server.disks.push_back(++disk_last_);
    server.paths.push_back(path_prefix + "/disk" + std::to_string(server.disks.back()));
  }
  server.versions = node.beacon.versions;
  if ((setup.direct >> (node.id - 1) & 1) != 0)
    server.direct = std::make_unique<DirectNode>(world, std::to_string(node.id), node.ip);
  node.server = std::move(server);
}

void Cluster::add_clients(Node& node, uint32_t count, bool guests) {
  for (uint32_t c = 0; c < count; ++c) {
    const auto before = static_cast<uint32_t>(node.clients.size());
    ClientProcess client;
    client.node = node.id;
    client.guest = guests;
    client.instance = static_cast<uint8_t>(2 + before);
    client.host = &world.add_host(
        "client." + std::to_string(node.id) + "." + std::to_string(before + 1), node.ip);
    node.clients.push_back(static_cast<uint32_t>(clients.size()));
    clients.push_back(std::move(client));
  }
}

map::Node Cluster::row_of(const Node& node) const {
  return {.id = node.id,
          .name = "node" + std::to_string(node.id),
          .voting = node.voting,
          .address = node.ip + ":" + std::to_string(beacon_port),
          .room = setup.names_rooms ? node.room : ""};
}

void Cluster::note(const std::string& text) {
  if (listens()) tools_->host().log.info(text, {});
}

void Cluster::note_end(const char* what, io::SimHost& host, NodeId node, Death death) {
  if (!timeline) return;
  const char* const how = death == Death::process ? "killed"
                          : death == Death::power ? "its power fails"
                                                  : "its power fails, and nobody is told";
  tools_->host().log.debug(std::string(what) + " " + host.name() + " ends: " + how,
                           {{"node", node}});
}

// beacons

beacon::Options Cluster::beacon_options(const Node& node) const {
  const std::string number = std::to_string(node.id);
  beacon::Options options;
  options.key = keys_[node.id];
  options.self = {cluster_id, 1, {ServiceKind::beacon, node.id, 1}, node.id, node.beacon.versions};
  options.cluster_name = place == 0 ? "simulated" : "member" + std::to_string(place);
  options.nodes = rows_;
  const bool listed = std::any_of(rows_.begin(), rows_.end(),
                                  [&](const map::Node& row) { return row.id == node.id; });
  if (!listed) options.nodes.push_back(row_of(node));
  options.reload = [this, rows = options.nodes]() mutable {
    for (map::Node& row : rows) {
      row.other_addresses = map::other_addresses_text(nodes[row.id - 1].other_ips);
      row.room = row_of(nodes[row.id - 1]).room;
    }
    return Result(rows);
  };
  options.nodes = *options.reload();
  options.log_path = path_prefix + "/log" + number;
  options.snapshot_path = path_prefix + "/snapshot" + number;
  if (setup.database) options.state_path = ":memory:";
  options.log_frames_bytes = beacon_log_bytes;
  options.snapshot_bytes = setup.snapshot_bytes;
  options.log_entries_kept = setup.log_entries_kept;
  options.raft = setup.tuning.raft;
  options.commands_max = setup.tuning.beacon_commands_max;
  return options;
}

void Cluster::start_beacon(Node& node, bool bootstrap) {
  BeaconProcess& process = node.beacon;
  if (process.up || !node.belongs) return;
  if (!process.host->alive()) process.host->restart();
  beacon::Options options = beacon_options(node);
  options.self.start_id = world.random().number() | 1;
  options.bootstrap = bootstrap;
  process.failure.clear();
  auto made =
      beacon::Beacon::start(process.host->host(), std::move(options),
                            [&process](const Error& why) { process.failure = why.message(); });
  SP_ASSERT(made.ok());
  process.beacon = std::move(made).value();
  process.up = true;
}

void Cluster::end_beacon(Node& node, Death death) {
  note_index(node);
  if (!std::exchange(node.beacon.up, false)) return;
  node.beacon.host->kill(death);
  node.beacon.beacon.reset();
}

// servers

void Cluster::start_server(Node& node) {
  if (!node.server || !node.belongs || node.server->up || node.server->held > 0 ||
      node.server->retired)
    return;
  if (may_start && !may_start(node)) return;
  ServerProcess& process = *node.server;
  if (!process.host->alive()) process.host->restart();
  process.up = true;
  if (process.direct) process.direct->server_starts(*process.host);
  if (timeline) tools_->host().log.debug("server starts", {{"node", node.id}});
  member::Options member;
  member.key = keys_[node.id];
  upgrade_if_needed(process.versions);
  member.self = {cluster_id,
                 1,
                 {ServiceKind::server, node.id, 1},
                 world.random().number() | 1,
                 process.versions};
  member.beacons = {{node.ip, beacon_port}};
  member.with_buckets = true;
  member.registration.id = member.self.service;
  member.registration.start_id = member.self.start_id;
  member.registration.address = node.ip + ":" + std::to_string(server_port);
  server::ServerOptions server;
  server.key = keys_[node.id];
  server.self = member.self;
  server.listen = {node.ip, server_port};
  server.disk_paths = process.paths;
  if ((setup.hard_disks >> (node.id - 1) & 1) != 0)
    server.describe_disk = [](const std::string&, map::Disk& row) { row.solid_state = false; };
  server.store = setup.tuning.store;
  server.disk_keys = setup.disk_keys;
  server.tuning = setup.tuning.serve;
  server.store.disk_minor_newest = process.versions.disk_minor_newest;
  const uint32_t position = node.id - 1u;
  server.open_disk = [this, position](io::Host& host, const std::string& path,
                                      const store::Options& store,
                                      std::function<void(Result<server::OpenedDisk>)> done) {
    const bool anew = nodes[position].server->server != nullptr;
    if (!anew || !may_open_anew || may_open_anew(path)) {
      const auto open = [path, store, done, keys = setup.disk_keys](io::Host& with) {
        server::open_formatted_disk(with, path, store, done, keys ? *keys : keys_of_nodes());
      };
      DirectNode* const direct = nodes[position].server->direct.get();
      return direct == nullptr ? open(host) : direct->prepare(path, open);
    }
    host.reactor.post([box = std::make_shared<decltype(done)>(std::move(done))] {
      (*box)(Error(Code::not_found, "somebody has taken it out"));
    });
  };
  member::Member::Events events;
  events.map_changed = [this, position](const std::vector<map::Change>& changes) {
    if (auto& mine = *nodes[position].server; mine.server) mine.server->map_changed(changes);
  };
  events.make_report = [this, position] {
    const auto& mine = *nodes[position].server;
    return mine.server ? mine.server->make_report() : member::Report();
  };
  process.member =
      member::Member::start(process.host->host(), std::move(member), std::move(events));
  auto started = server::Server::start(process.host->host(), std::move(server), *process.member);
  SP_ASSERT(started.ok());
  process.server = std::move(started).value();
}

void Cluster::end_server(Node& node, Death death, bool lingering) {
  if (!node.server) return;
  DirectNode* const direct = node.server->direct.get();
  if (direct != nullptr && death != Death::process) direct->lose_power();
  if (std::exchange(node.server->up, false)) {
    note_end("server", *node.server->host, node.id, death);
    node.server->host->kill(death);
    node.server->server.reset();
    node.server->member.reset();
  }
  if (direct != nullptr) direct->server_has_ended(lingering);
}

// clients

void Cluster::start_client(ClientProcess& process, VolumeId volume, bool force) {
  if (process.up) return;
  if (!process.host->alive()) process.host->restart();
  process.up = true;
  process.fenced = false;
  process.volume = volume;
  process.force = force;
  process.session = ++last_session;
  attach(process);
}

client::StandaloneOptions Cluster::standalone_options(NodeId id) const {
  const Node& node = nodes.at(id - 1u);
  client::StandaloneOptions options;
  options.key = keys_[node.id];
  options.cluster = cluster_id;
  options.node = id;
  options.beacons = {{node.ip, beacon_port}};
  options.device = "simulated";
  options.timeout = std::chrono::seconds(5);
  options.tuning = setup.tuning.client;
  options.room_wait = setup.room_wait;
  options.writer = client::Writer::host;
  options.shortcuts = setup.shortcuts;
  options.versions = node.beacon.versions;
  upgrade_if_needed(options.versions);
  return options;
}

void Cluster::attach(ClientProcess& process) {
  process.retry = false;
  client::StandaloneOptions options = standalone_options(process.node);
  options.volume = "~" + std::to_string(process.volume);
  options.force = process.force;
  options.instance = process.instance;
  const auto position = static_cast<size_t>(&process - clients.data());
  process.attempt = client::Standalone::attach(
      process.host->host(), std::move(options),
      [this, position](Result<std::unique_ptr<client::Standalone>> result) {
        attached(clients[position], std::move(result));
      });
}

void Cluster::attached(ClientProcess& process, Result<std::unique_ptr<client::Standalone>> result) {
  if (!result.ok()) {
    process.host->host().log.warning("not attached", {{"why", result.error().message()}});
    process.retry = true;
    return;
  }
  process.attached = std::move(result).value();
  // Confirmed: nothing of those who had the volume under an earlier generation takes effect any
  // more.
  const uint64_t now = history.next();
  const uint32_t generation = process.attached->generation();
  for (const Session& session : sessions_[process.volume]) {
    if (session.generation < generation) history.session_fenced(session.number, now);
    if (session.generation > generation) history.session_fenced(process.session, now);
  }
  sessions_[process.volume].push_back({process.session, generation, now});
  process.host->host().log.info("attached",
                                {{"volume", process.volume}, {"session", process.session}});
  process.attached->on_fenced([&process] { process.fenced = true; });
  process.work = make_work(process, generation);
  if (!work_over_) process.work->start();
}

// Work

LoadChoice Cluster::load_of(VolumeId volume) const {
  if (setup.load != LoadChoice::mixed) return setup.load;
  return static_cast<LoadChoice>(mix64(world.seed() ^ volume) % 3);
}

uint64_t Cluster::block_in_use(VolumeId volume, uint64_t n) const {
  if (load_of(volume) == LoadChoice::stamps) return n * setup.work.stride;
  // The log, and what is around the borders of objects.
  const uint64_t border = setup.volume_bytes / limits::block_bytes / 4 * (1 + n % 3);
  return n % 2 == 0 ? n / 2 : border - 8 + n / 6 % 16;
}

std::unique_ptr<Work> Cluster::make_work(ClientProcess& process, uint32_t generation) {
  client::BlockDevice& device = process.attached->volume();
  io::Host& host = process.host->host();
  const LoadChoice load = process.guest ? LoadChoice::stamps : load_of(process.volume);
  if (load == LoadChoice::stamps) {
    WorkloadOptions work = setup.work;
    if (process.guest) {  // their volumes are small
      work.blocks = std::min(work.blocks, guest_blocks_max);
      work.stride = std::min(work.stride, guest_stride_max);
      work.wide = 0;  // they may become smaller meanwhile
    }
    work.volume = process.volume;
    work.session = process.session;
    if (!process.guest) work.empties = &empties_volumes;
    if (setup.rings && !process.guest) {
      const vhost::GuestShape shape{work.depth, work.length_max * limits::block_bytes};
      process.rings = std::make_unique<RingPath>(host, device, process.fenced, shape);
    }
    return std::make_unique<Workload>(host, process.rings ? process.rings->device() : device,
                                      history, last_stamp, work);
  }
  LoadOptions options;
  options.blocks = {process.volume, process.session, setup.loads_in_history ? &history : nullptr};
  options.session = uint64_t{generation} << 32 | ++attached_count_;
  options.depth = setup.work.depth;
  options.think_mean = setup.work.think_mean;
  Ledger& ledger = ledgers_[process.volume];
  if (load == LoadChoice::journal)
    return std::make_unique<JournalLoad>(host, device, ledger, last_stamp, options);
  return std::make_unique<DatabaseLoad>(host, device, ledger, last_stamp, options);
}

void Cluster::stop_work() {
  if (std::exchange(work_over_, true)) return;  // a load that is told again looks again
  for (auto& process : clients) {
    if (process.work) process.work->stop();
  }
}

void Cluster::end_client(ClientProcess& process, Death death) {
  if (!std::exchange(process.up, false)) return;
  if (timeline)
    tools_->host().log.debug("client " + process.host->name() + " ends",
                             {{"volume", process.volume}});
  if (process.work) process.completed_before += process.work->completed();
  process.host->kill(death);
  process.work.reset();
  process.rings.reset();
  process.attempt.reset();
  process.attached.reset();
  process.retry = false;
}

Cluster::ClientProcess* Cluster::holder_of(VolumeId volume) {
  ClientProcess* newest = nullptr;
  for (auto& process : clients) {
    if (process.volume == volume && (newest == nullptr || process.session > newest->session))
      newest = &process;
  }
  return newest;
}

std::string Cluster::volume_name(VolumeId volume) const {
  const auto place = std::find(volumes.begin(), volumes.end(), volume);
  return "volume" + std::to_string(place - volumes.begin() + 1);
}

void Cluster::move_volume(VolumeId volume, ClientProcess& to, bool detach) {
  SP_ASSERT(!to.up);
  if (detach) {
    const std::string name = volume_name(volume);
    management.call(Management::post("VolumesReassign", R"([{"volume":")" + name +
                                                            R"(","detach":"all","force":true}])"),
                    calls_tried,
                    [this, volume, asked = history.next()](const Management::Answer& answer) {
                      if (answer.ok()) detached(volume, asked);
                    });
  }
  start_client(to, volume, true);
}

void Cluster::lend(size_t guest, VolumeId volume) {
  ClientProcess& process = clients[clients.size() - setup.guests + guest];
  if (process.volume == 0) start_client(process, volume, true);
}

void Cluster::end_guests() {
  for (auto& process : clients) {
    if (!process.guest) continue;
    end_client(process, Death::process);
    process.volume = 0;
  }
}

void Cluster::detached(VolumeId volume, uint64_t asked) {
  const uint64_t now = history.next();
  for (const Session& session : sessions_[volume]) {
    if (session.attached < asked) history.session_fenced(session.number, now);
  }
}

// nodes

// What the cluster does not take any more, an administrator replaces.
void Cluster::upgrade_if_needed(Versions& versions) const {
  const map::Map* const map = newest_map();
  if (map != nullptr && map->cluster.feature_level > versions.feature_level_newest)
    versions = Versions();
}

void Cluster::set_clock(Node& node, int64_t ahead_ms) {
  node.beacon.host->set_wall_offset_ms(ahead_ms);
  if (node.server) node.server->host->set_wall_offset_ms(ahead_ms);
  if (auto* const process = management.of_node(node.id))
    process->host->set_wall_offset_ms(ahead_ms);
  for (const uint32_t position : node.clients) clients[position].host->set_wall_offset_ms(ahead_ms);
}

void Cluster::start_node(Node& node) {
  if (!node.belongs) return;
  start_beacon(node);
  if (node.server && node.server->direct) node.server->direct->start_service();
  start_server(node);
  if (auto* const process = management.of_node(node.id)) management.start(*process);
  if (lodgers != nullptr) lodgers->start(node.id);
  for (const uint32_t position : node.clients) {
    ClientProcess& process = clients[position];
    if (process.volume != 0 && holder_of(process.volume) == &process)
      start_client(process, process.volume, process.force);
  }
}

void Cluster::end_node(Node& node, Death death) {
  for (const uint32_t position : node.clients) end_client(clients[position], death);
  end_server(node, death);
  if (auto* const process = management.of_node(node.id)) management.end(*process, death);
  if (lodgers != nullptr) lodgers->end(node.id, death);
  end_beacon(node, death);
}

void Cluster::tend() {
  for (auto& node : nodes) {
    if (!node.belongs) continue;
    tend_journals(node);
    auto& server = node.server;
    if (replaces_disks && !is_unattended && server && server->up && server->server->all_opened() &&
        server->server->disks().size() != server->disks.size()) {
      end_server(node, Death::process);
      start_server(node);
    }
  }
  restart_ended();
}

void Cluster::restart_ended() {
  for (auto& node : nodes) {
    if (!node.belongs || !node.beacon.up || node.beacon.failure.empty()) continue;
    end_beacon(node, Death::process);
    start_beacon(node);
  }
  for (auto& process : clients) {
    if (!process.up) continue;
    if (process.guest) {
      // Taken from it, or deleted.
      if (!process.fenced && !process.retry) continue;
      end_client(process, Death::process);
      process.volume = 0;
      continue;
    }
    const bool superseded = holder_of(process.volume) != &process;
    if (superseded && (process.fenced || process.work == nullptr)) {
      end_client(process, Death::process);
      process.volume = 0;
    } else if (process.fenced) {
      // Its attachment was lost with its registration, as after a long silence of its node: it
      // starts again.
      end_client(process, Death::process);
      start_client(process, process.volume, process.force);
    } else if (process.retry) {
      attach(process);
    }
  }
}

void Cluster::administrate(Management::Call call, Management::Done done) {
  const auto path = call.path;
  management.call(std::move(call), calls_tried,
                  [this, path, done](const Management::Answer& answer) {
                    if (!answer.ok())
                      note(path + " was not made: " + answer.error + " " + answer.text);
                    if (done) done(answer);
                  });
}

uint64_t Cluster::operations() const {
  uint64_t sum = 0;
  for (const auto& process : clients)
    sum += process.completed_before + (process.work ? process.work->completed() : 0);
  return sum;
}

}  // namespace sp::sim
