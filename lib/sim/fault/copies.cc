#include "sim/fault/copies.h"

#include <algorithm>

#include "platform/base/limits.h"

namespace sp::sim {

using std::chrono::milliseconds;

namespace {

constexpr auto read_pause = milliseconds(20);
// What was on its way when the servers heard of the other process is answered by then.
constexpr auto handover_max = milliseconds(1500);
constexpr uint64_t operations_on_their_way_max = 80;
constexpr size_t piece_bytes = 1u << 20;

}  // namespace

// It reads: a server that answers it would take its writes.
struct Copies::Client {
  Client(io::SimHost& host_in, size_t position_in, uint64_t session_in, io::Instant end_in)
      : host(host_in),
        position(position_in),
        session(session_in),
        end(end_in),
        timer(host_in.host().reactor) {}

  void read() {
    attached->volume().read(0, buffer.mutable_bytes(), [this](const Status& status) {
      reads += status.ok() ? 1 : 0;
      timer.arm(read_pause, [this] { read(); });
    });
  }

  io::SimHost& host;
  size_t position;
  uint64_t session;  // of the original
  io::Instant end;
  io::Timer timer;
  Buffer buffer = Buffer::allocate(limits::block_bytes);
  std::unique_ptr<client::Standalone::Attempt> attempt;
  std::unique_ptr<client::Standalone> attached;
  uint64_t reads = 0, reads_seen = 0;
  io::Instant began;  // to be answered
  uint64_t reads_then = 0, operations_then = 0;
  bool counts = false;
};

struct Copies::Beacon {
  io::SimHost* host = nullptr;
  NodeId node = 0;
  io::Instant end;
  std::unique_ptr<beacon::Beacon> beacon;
  bool failed = false;
};

Copies::Copies(Cluster& cluster) : cluster_(cluster) {}
Copies::~Copies() { end(); }

std::string Copies::address() {
  return "10." + std::to_string(cluster_.place) + ".8." + std::to_string(1 + count_++ % 250);
}

void Copies::copy_client(size_t position, io::Duration life) {
  const Cluster::ClientProcess& original = cluster_.clients[position];
  io::SimHost& host = cluster_.world.add_host("copy of " + original.host->name(), address());
  const auto copy =
      std::make_shared<Client>(host, position, original.session, cluster_.world.now() + life);
  client::StandaloneOptions options = cluster_.standalone_options(original.node);
  options.volume = "~" + std::to_string(original.volume);
  options.instance = original.instance;
  copy->attempt = client::Standalone::attach(
      host.host(), std::move(options),
      [&one = *copy](Result<std::unique_ptr<client::Standalone>> result) {
        if (!result.ok()) return;
        one.attached = std::move(result).value();
        one.read();
      });
  clients_.push_back(copy);
}

void Copies::copy_beacon(NodeId id, io::Duration life) {
  const Cluster::Node& node = cluster_.node(id);
  auto copy = std::make_unique<Beacon>();
  const std::string ip = address();
  copy->host = &cluster_.world.add_host("copy of " + node.beacon.host->name(), ip);
  copy->node = id;
  copy->end = cluster_.world.now() + life;
  beacon::Options options = cluster_.beacon_options(node);
  for (map::Node& row : options.nodes) {
    if (row.id != id) continue;
    row.address = ip + row.address.substr(row.address.rfind(':'));
    row.other_addresses.clear();
  }
  options.reload = nullptr;
  auto& disks = cluster_.world.disks();
  for (std::string* const path : {&options.log_path, &options.snapshot_path}) {
    const uint64_t size = disks.size_bytes(*path);
    const std::string there = *path + ".copy" + std::to_string(count_);
    const Status added = disks.add(there, size);
    SP_ASSERT(added.ok());
    std::vector<std::byte> piece(piece_bytes);
    for (uint64_t at = 0; at < size; at += piece_bytes) {
      const MutableBytes part(piece.data(), std::min<uint64_t>(piece_bytes, size - at));
      disks.peek(*path, at, part);
      disks.poke(there, at, part);
    }
    *path = there;
  }
  auto made = beacon::Beacon::start(copy->host->host(), std::move(options),
                                    [&one = *copy](const Error&) { one.failed = true; });
  SP_ASSERT(made.ok());
  copy->beacon = std::move(made).value();
  beacons_.push_back(std::move(copy));
}

void Copies::end() {
  for (const auto& copy : clients_) {
    copy->host.kill(io::SimHost::Death::process);
    copy->attempt.reset();
    copy->attached.reset();
  }
  for (const auto& copy : beacons_) {
    copy->host->kill(io::SimHost::Death::process);
    copy->beacon.reset();
  }
  clients_.clear();
  beacons_.clear();
}

std::string Copies::check() {
  std::string wrong;
  const io::Instant now = cluster_.world.now();
  for (const auto& copy : clients_) {
    Cluster::ClientProcess& original = cluster_.clients[copy->position];
    if (std::exchange(copy->reads_seen, copy->reads) != copy->reads) original.copy_answered = now;
    if (original.session != copy->session || !original.work || original.fenced || copy->reads == 0)
      continue;
    const uint64_t operations = original.work->completed();
    if (copy->began.ns == 0) copy->began = now;
    if (!copy->counts && now - copy->began > handover_max) {
      copy->counts = true;
      copy->reads_then = copy->reads;
      copy->operations_then = operations;
    }
    if (copy->counts && copy->reads > copy->reads_then + 1 &&
        operations > copy->operations_then + operations_on_their_way_max)
      wrong = "copies: " + original.host->name() + " and a copy of it both work on volume " +
              std::to_string(original.volume);
  }
  for (const auto& copy : beacons_)
    if (!copy->failed && copy->beacon->map() != nullptr && wrong.empty())
      wrong = cluster_.check_agreement(copy->node, *copy->beacon);
  const auto clients = std::partition(clients_.begin(), clients_.end(), [&](const auto& copy) {
    const Cluster::ClientProcess& original = cluster_.clients[copy->position];
    return now < copy->end && original.up && original.session == copy->session;
  });
  const auto beacons = std::partition(beacons_.begin(), beacons_.end(), [&](const auto& copy) {
    return now < copy->end && cluster_.node(copy->node).beacon.up;
  });
  if (clients == clients_.end() && beacons == beacons_.end()) return wrong;
  Copies over(cluster_);  // ends them
  over.clients_.assign(clients, clients_.end());
  for (auto at = beacons; at != beacons_.end(); ++at) over.beacons_.push_back(std::move(*at));
  clients_.erase(clients, clients_.end());
  beacons_.erase(beacons, beacons_.end());
  return wrong;
}

}  // namespace sp::sim
