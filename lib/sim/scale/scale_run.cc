#include "sim/scale/scale_run.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/layer_index.h"
#include "cluster/map/rows.h"
#include "sim/scale/scale_cluster.h"
#include "sim/scale/turn_meter.h"

namespace sp::sim {

namespace {

// Snapshots are taken of the volumes in turn. Clients write to some of them.
constexpr uint32_t measured_volumes = 64, measured_writers = 8;
constexpr auto writer_pause = std::chrono::milliseconds(2);
constexpr auto calm_after = std::chrono::milliseconds(300);

double in_seconds(io::Duration time) { return std::chrono::duration<double>(time).count(); }
double in_ms(io::Duration time) { return in_seconds(time) * 1000; }
std::string measured_name(uint32_t number) { return fmt::format("volume{}", number); }

// What the values that it visits take of the heap, with the containers of libstdc++ and an
// allocator that rounds up to 16 bytes.
struct HeapCount {
  static constexpr size_t tree_node_bytes = 32, short_text_max = 15;

  template <class T>
  void operator()(const char* /*name*/, const T& value) {
    add(value);
  }
  void hex(const char* /*name*/, uint64_t /*value*/) {}
  template <class T>
  void since(uint32_t /*level*/, const char* /*name*/, const T& value) {
    add(value);
  }

  void take(size_t size) { bytes += (size + 15) / 16 * 16; }
  void add(const std::string& text) {
    take(text.capacity() > short_text_max ? text.capacity() + 1 : 0);
  }
  template <class Row>
  void add(const map::PackableTable<Row>& table) {
    add(table.unpacked());
    take(table.packed().heap_bytes());
  }
  template <class A, class B>
  void add(const std::pair<A, B>& pair) {
    add(pair.first);
    add(pair.second);
  }
  template <class T>
  void add(const T& value) {
    if constexpr (requires { typename T::key_type; }) {
      for (const auto& element : value) {
        take(tree_node_bytes + sizeof element);
        add(element);
      }
    } else if constexpr (requires { value.capacity(); }) {
      take(value.capacity() * sizeof(typename T::value_type));
      for (const auto& element : value) add(element);
    } else if constexpr (requires { value.has_value(); }) {
      if (value) add(*value);
    } else if constexpr (!std::is_trivially_copyable_v<T>) {
      fields(*this, value);
    }
  }

  uint64_t bytes = 0;
};

uint64_t heap_bytes_of(const map::Map& map) {
  HeapCount count;
  map::for_each_row_type(
      [&]<class Row>(std::type_identity<Row>) { count.add(map::Rows<Row>::in(map)); });
  return count.bytes;
}

uint64_t heap_bytes_with_index(const map::Map& map) {
  map::LayerIndex index;
  index.build(map);
  return heap_bytes_of(map) + index.heap_bytes();
}

class ScaleRun {
 public:
  ScaleRun(uint64_t seed, const ScaleShape& shape) : cluster_(seed, shape) {}
  Result<ScaleFigures> run();

 private:
  struct Phase {
    io::Duration length{};
    uint64_t commands = 0;
    double reports = 0;                                           // by one server
    double leader = 0, follower = 0, server = 0, management = 0;  // shares of a core
    uint64_t leader_turns = 0;
  };
  void begin_phase();
  Result<Phase> end_phase();
  double further_reports(const Phase& phase) const {
    return std::max(0.0, phase.reports - figures_.reports_at_rest * in_seconds(phase.length));
  }
  Status rest();
  Status create_volumes();
  Status take_snapshots();
  Status silence_rack();
  void start_writes();
  void write(ScaleCluster::Client& client);
  Result<io::Duration> stop_writes();  // the longest one

  const std::vector<std::byte> block_ = std::vector(limits::block_bytes, std::byte{0x5c});
  ScaleCluster cluster_;
  std::optional<TurnMeter> meter_;
  ScaleFigures figures_;
  io::Instant phase_began_;
  uint64_t phase_index_ = 0;
  bool is_writing_ = false;
  size_t writers_ = 0;
  io::Duration longest_write_{};
  uint32_t snapshots_answered_ = 0;
  Status failure_;  // of a write or a snapshot
};

void ScaleRun::begin_phase() {
  meter_->reset();
  for (ScaleCluster::Server& server : cluster_.servers) server.reports = 0;
  phase_began_ = cluster_.world.now();
  phase_index_ = cluster_.map().index;
}

Result<ScaleRun::Phase> ScaleRun::end_phase() {
  SP_CHECK(failure_);
  const ScaleCluster::Node* const leader = cluster_.leader();
  if (leader != &cluster_.nodes.front()) return Error(Code::failed, "the leader was replaced");
  Phase phase{cluster_.world.now() - phase_began_, cluster_.map().index - phase_index_};
  const auto share = [&](const io::SimHost& host, size_t among) {
    return in_seconds(meter_->of(host).cpu) / in_seconds(phase.length) / static_cast<double>(among);
  };
  phase.leader = share(*leader->host, 1);
  phase.leader_turns = meter_->of(*leader->host).turns;
  phase.management = share(*cluster_.management.processes().front().host, 1);
  for (const ScaleCluster::Node& node : cluster_.nodes) {
    if (&node != leader) phase.follower += share(*node.host, cluster_.nodes.size() - 1);
    figures_.beacon_turn = std::max(figures_.beacon_turn, meter_->of(*node.host).longest);
  }
  for (const ScaleCluster::Server& server : cluster_.servers) {
    phase.server += share(*server.host, cluster_.servers.size());
    phase.reports += static_cast<double>(server.reports);
    figures_.server_turn = std::max(figures_.server_turn, meter_->of(*server.host).longest);
  }
  phase.reports /= static_cast<double>(cluster_.servers.size());
  return phase;
}

void ScaleRun::write(ScaleCluster::Client& client) {
  if (!is_writing_) {
    --writers_;
    return;
  }
  const uint64_t block =
      cluster_.world.random().below(ScaleCluster::volume_bytes / limits::block_bytes);
  client.attached->volume().write(
      block * limits::block_bytes, block_,
      [this, &client, began = cluster_.world.now()](Status status) {
        if (!status.ok()) failure_ = std::move(status).error().with("writing");
        longest_write_ = std::max(longest_write_, cluster_.world.now() - began);
        cluster_.world.at(writer_pause, [this, &client] { write(client); });
      });
}

void ScaleRun::start_writes() {
  is_writing_ = true;
  longest_write_ = {};
  writers_ = cluster_.clients.size();
  for (ScaleCluster::Client& client : cluster_.clients) write(client);
}

Result<io::Duration> ScaleRun::stop_writes() {
  is_writing_ = false;
  SP_CHECK(cluster_.wait_until("all writes have ended", [this] { return writers_ == 0; }));
  return longest_write_;
}

Status ScaleRun::rest() {
  begin_phase();
  figures_.lease_at_rest = io::Duration::max();
  for (uint32_t ms = 0; ms < cluster_.shape.phase_ms; ++ms) {
    cluster_.world.run_for(std::chrono::milliseconds(1));
    for (const ScaleCluster::Server& server : cluster_.servers) {
      const io::Instant now = server.host->host().clock.now();
      const io::Duration left = std::max(server.member->lease_until(), now) - now;
      figures_.lease_at_rest = std::min(figures_.lease_at_rest, left);
    }
  }
  SP_TRY(const Phase phase, end_phase());
  figures_.leader_at_rest = phase.leader;
  figures_.follower_at_rest = phase.follower;
  figures_.server_at_rest = phase.server;
  figures_.leader_turns_at_rest =
      static_cast<double>(phase.leader_turns) / in_seconds(phase.length);
  figures_.reports_at_rest = phase.reports / in_seconds(phase.length);
  return {};
}

Status ScaleRun::create_volumes() {
  begin_phase();
  for (uint32_t i = 0; i < measured_volumes; ++i)
    SP_CHECK(cluster_.create_volume(measured_name(i)));
  SP_TRY(const Phase phase, end_phase());
  figures_.volume_time = phase.length / measured_volumes;
  figures_.reports_for_volume = further_reports(phase) / measured_volumes;
  begin_phase();
  for (uint32_t i = 0; i < measured_writers; ++i)
    SP_CHECK(cluster_.attach(measured_name(i * (measured_volumes / measured_writers))));
  // The clients connect to the servers.
  start_writes();
  cluster_.world.run_for(calm_after);
  SP_CHECK(stop_writes());
  SP_CHECK(end_phase());
  return {};
}

Status ScaleRun::take_snapshots() {
  const ScaleShape& shape = cluster_.shape;
  const uint32_t count = std::max(shape.snapshot_rate * shape.phase_ms / 1000, 1u);
  begin_phase();
  start_writes();
  for (uint32_t i = 0; i < count; ++i) {
    cluster_.management.call(
        Management::post("VolumeSnapshot/" + measured_name(i % measured_volumes), "{}"), 1,
        [this](const Management::Answer& answer) {
          ++snapshots_answered_;
          if (!answer.ok()) failure_ = Error(Code::failed, "taking a snapshot: " + answer.text);
        });
    cluster_.world.run_for(io::Duration(std::chrono::seconds(1)) / shape.snapshot_rate);
  }
  SP_CHECK(
      cluster_.wait_until("all snapshots are taken", [&] { return snapshots_answered_ == count; }));
  SP_TRY(const Phase phase, end_phase());
  SP_TRY(figures_.write_under_snapshots, stop_writes());
  figures_.snapshots_per_second = count / in_seconds(phase.length);
  figures_.reports_for_snapshot = further_reports(phase) / count;
  figures_.leader_under_snapshots = phase.leader;
  figures_.server_under_snapshots = phase.server;
  figures_.management_under_snapshots = phase.management;
  return {};
}

// The second rack: the leader and the clients are in the first one.
Status ScaleRun::silence_rack() {
  const std::string rack = cluster_.nodes[1].row.fault_set;
  std::vector<std::string> ips;
  for (const ScaleCluster::Node& node : cluster_.nodes)
    if (node.row.fault_set == rack) ips.push_back(node.ip);
  const map::Map& map = cluster_.map();
  const auto is_silent = [&](ServiceId id) { return map.nodes.at(id.node).fault_set == rack; };
  const auto serves_without = [&](const auto& set) {
    return set.second.activated && std::ranges::none_of(set.second.acting, [&](DiskId disk) {
             return is_silent(map.disks.at(disk).server);
           });
  };
  begin_phase();
  start_writes();
  cluster_.world.net().partition(ips);
  SP_CHECK(cluster_.wait_until("the disk sets serve without the silent rack",
                               [&] { return std::ranges::all_of(map.sets, serves_without); }));
  SP_TRY(figures_.write_under_silence, stop_writes());
  SP_TRY(const Phase silence, end_phase());
  figures_.commands_for_silence = silence.commands;
  for (const auto& [id, service] : map.services)
    if (!service.up && !is_silent(id))
      return Error(Code::failed, fmt::format("a service of node {} was declared down", id.node));
  begin_phase();
  cluster_.world.net().heal();
  SP_CHECK(
      cluster_.wait_until("the rack has returned", [this] { return cluster_.has_all_copies(); }));
  SP_TRY(const Phase back, end_phase());
  figures_.commands_for_return = back.commands;
  return {};
}

Result<ScaleFigures> ScaleRun::run() {
  SP_CHECK(cluster_.start());
  figures_.servers = cluster_.servers.size();
  figures_.sets = cluster_.map().groups.rbegin()->second.set_count;
  figures_.rows = cluster_.map().volumes.size();
  cluster_.world.run_for(calm_after);
  meter_.emplace(cluster_.world, cluster_.shape.charge != 0);
  SP_CHECK(rest());
  SP_CHECK(create_volumes());
  SP_CHECK(take_snapshots());
  figures_.client_map_bytes = heap_bytes_of(cluster_.clients.front().attached->member().map());
  figures_.server_map_bytes = heap_bytes_with_index(cluster_.servers.front().member->map());
  SP_CHECK(silence_rack());
  return figures_;
}

struct FigureLine {
  const char *name, *goal;
  int decimals;
  double (*value)(const ScaleFigures&);
};

// clang-format off
#define SP_FIGURE(NAME, GOAL, DECIMALS, VALUE) \
  {NAME, GOAL, DECIMALS, [](const ScaleFigures& f) { return static_cast<double>(VALUE); }}
constexpr FigureLine figure_lines[] = {
    SP_FIGURE("servers", "", 0, f.servers),
    SP_FIGURE("disk sets", "", 0, f.sets),
    SP_FIGURE("volumes and snapshots", "", 0, f.rows),
    SP_FIGURE("at rest: leading beacon, % of a core", "< 10", 1, 100 * f.leader_at_rest),
    SP_FIGURE("at rest: leading beacon, turns a second", "", 0, f.leader_turns_at_rest),
    SP_FIGURE("at rest: other beacon, % of a core", "", 2, 100 * f.follower_at_rest),
    SP_FIGURE("at rest: server, % of a core", "", 2, 100 * f.server_at_rest),
    SP_FIGURE("at rest: least time left of a lease, ms", "", 0, in_ms(f.lease_at_rest)),
    SP_FIGURE("new volume: ms", "", 1, in_ms(f.volume_time)),
    SP_FIGURE("new volume: reports of a server", "", 2, f.reports_for_volume),
    SP_FIGURE("snapshots: taken in a second", "200", 0, f.snapshots_per_second),
    SP_FIGURE("snapshots: longest write, ms", "< 50", 1, in_ms(f.write_under_snapshots)),
    SP_FIGURE("snapshots: reports of a server for each", "", 2, f.reports_for_snapshot),
    SP_FIGURE("snapshots: leading beacon, % of a core", "", 1, 100 * f.leader_under_snapshots),
    SP_FIGURE("snapshots: server, % of a core", "", 1, 100 * f.server_under_snapshots),
    SP_FIGURE("snapshots: management, % of a core", "", 1, 100 * f.management_under_snapshots),
    SP_FIGURE("silent rack: longest write, ms", "< 2000", 0, in_ms(f.write_under_silence)),
    SP_FIGURE("silent rack: commands", "", 0, f.commands_for_silence),
    SP_FIGURE("silent rack: commands when it returns", "", 0, f.commands_for_return),
    SP_FIGURE("longest turn: server, ms", "< 10", 1, in_ms(f.server_turn)),
    SP_FIGURE("longest turn: beacon, ms", "< 50", 1, in_ms(f.beacon_turn)),
    SP_FIGURE("map in a client, MB", "< 5", 1, static_cast<double>(f.client_map_bytes) / 1e6),
    SP_FIGURE("map in a server, MB", "< 30", 1, static_cast<double>(f.server_map_bytes) / 1e6),
};
#undef SP_FIGURE
// clang-format on

}  // namespace

Result<ScaleFigures> run_at_scale(uint64_t seed, const ScaleShape& shape) {
  return std::make_unique<ScaleRun>(seed, shape)->run();
}

std::string scale_table(const std::vector<std::pair<std::string, ScaleFigures>>& runs) {
  const auto width = [](const std::string& title) { return std::max<size_t>(title.size(), 8) + 2; };
  std::string text = fmt::format("{:42}{:>8}", "", "goal");
  for (const auto& [title, figures] : runs) text += fmt::format("{:>{}}", title, width(title));
  for (const FigureLine& line : figure_lines) {
    text += fmt::format("\n{:42}{:>8}", line.name, line.goal);
    for (const auto& [title, figures] : runs)
      text += fmt::format("{:{}.{}f}", line.value(figures), width(title), line.decimals);
  }
  return text + '\n';
}

}  // namespace sp::sim
