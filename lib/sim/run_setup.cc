#include "sim/run_setup.h"

#include <algorithm>

#include "platform/base/checksum.h"
#include "platform/base/limits.h"
#include "platform/io/random.h"
#include "sim/cluster/tuning.h"
#include "sim/fault/fault_plan.h"

namespace sp::sim {

using std::chrono::milliseconds;
using std::chrono::seconds;

namespace {

// 1: some, the first one among them, so that the cluster begins at their feature level; 2: all.
uint64_t older_nodes(uint64_t seed, uint32_t how) {
  io::SeededRandom random(mix64(seed ^ 0x01de5u));
  const uint64_t some = random.number() | 1;
  return how == 0 ? 0 : how == 1 ? some : UINT64_MAX;
}

// Where all copies must act, writes wait for each recovery. Block by block, and with the delays
// that are injected, it would take longer than a volume may stand still.
Tuning tuning_for(const ClusterSetup& setup, uint64_t seed) {
  Tuning tuning = small_tuning(seed);
  if (setup.copies > 1 && setup.min_copies == setup.copies)
    tuning.serve.recovery_blocks = serve::Tuning().recovery_blocks;
  // After a cut each set needs commands. A few for each round trip to a far leader are too slow.
  if (setup.witness_round_trip > milliseconds(20)) {
    tuning.raft = {.snapshot_chunk_bytes = tuning.raft.snapshot_chunk_bytes};
    tuning.beacon_commands_max = Tuning().beacon_commands_max;
  }
  return tuning;
}

void tune_disk_care(const Knobs& knobs, serve::Tuning& serve) {
  if (knobs[Knob::scrub_ms] != 0) serve.scrub_period = milliseconds(knobs[Knob::scrub_ms]);
  if (knobs[Knob::pack_ms] != 0)
    serve.pack_pause = serve.pack_pass_rest = milliseconds(knobs[Knob::pack_ms]);
  serve.disk_haste = knobs[Knob::disk_haste];
}

void shape_work(const Knobs& knobs, WorkloadOptions& work) {
  work.depth = knobs.number(Knob::depth);
  work.blocks = knobs.number(Knob::blocks);
  work.stride = knobs.number(Knob::stride);
  work.length_max = knobs.number(Knob::length);
  work.hot = knobs.number(Knob::hot_percent) * 0.01;
  work.reads = knobs.number(Knob::reads_percent) * 0.01;
  work.discards = knobs.number(Knob::discards_percent) * 0.01;
  work.wide = knobs[Knob::wide_percent] * 0.01;
  work.zeroes = knobs.number(Knob::zeroes_percent) * 0.01;
  work.flushes = knobs.number(Knob::flushes_percent) * 0.01;
  work.think_mean = milliseconds(knobs[Knob::think_ms]);
}

void choose_copies(const Knobs& knobs, ClusterSetup& setup) {
  const int64_t fault_sets = knobs[knobs[Knob::small] % 2 == 1 ? Knob::disks : Knob::nodes];
  setup.copies = static_cast<uint8_t>(std::min(knobs[Knob::copies], fault_sets));
  setup.changes_copies = knobs[Knob::copies_ms] != 0;
  if (knobs[Knob::rooms] != 0) {
    setup.rooms = true;
    setup.names_rooms = knobs[Knob::rooms] == 1;
    if (setup.names_rooms) setup.copies = limits::copies_in_rooms;
    setup.room_round_trip = std::chrono::microseconds(knobs[Knob::room_us]);
    setup.witness_round_trip = milliseconds(knobs[Knob::witness_ms]);
  }
  setup.min_copies = std::min(static_cast<uint8_t>(knobs[Knob::min_copies]), setup.copies);
}

}  // namespace

bool is_beyond(const Knobs& knobs) {
  return knobs[Knob::beyond] == beyond_copies || knobs[Knob::beyond] == beyond_clocks;
}

bool may_overfill(const Knobs& knobs) {
  return !is_beyond(knobs) && knobs[Knob::slots] != 0 && knobs[Knob::overfill] != 0;
}

bool has_room(const Knobs& knobs) { return !is_beyond(knobs) && knobs[Knob::slots] == 0; }

bool works_beside(const Knobs& knobs) { return has_room(knobs) || may_overfill(knobs); }

ClusterSetup setup_of(const RunOptions& options, const Knobs& knobs) {
  ClusterSetup setup;
  setup.storage_nodes = knobs.number(Knob::nodes);
  // With too many of them clients are on storage nodes, whatever was drawn.
  uint32_t others = limits::nodes_max - setup.storage_nodes;
  setup.witness = knobs[Knob::witness] != 0 && others > 1;
  others -= setup.witness ? 1 : 0;
  setup.disks_per_server = knobs.number(Knob::disks);
  setup.sets = knobs.number(Knob::sets);
  choose_copies(knobs, setup);
  setup.management = std::min(knobs.number(Knob::management), setup.storage_nodes);
  setup.client_nodes = knobs.number(Knob::client_nodes);
  setup.clients_on_storage = knobs[Knob::on_storage] != 0 || others < setup.client_nodes;
  if (setup.clients_on_storage)
    setup.client_nodes = std::min(setup.client_nodes, setup.storage_nodes);
  else
    others -= setup.client_nodes;
  setup.keep_deleted = seconds(knobs.number(Knob::trash_s));
  setup.spare_nodes = std::min(knobs.number(Knob::spares), others);
  setup.older = older_nodes(options.seed, knobs.number(Knob::older));
  constexpr uint64_t direct_nodes[] = {0, 0x5555555555555555, UINT64_MAX};
  setup.direct = direct_nodes[knobs[Knob::direct]];
  if (has_journals(knobs)) {
    setup.hard_disks = direct_nodes[knobs[Knob::journals]];
    setup.journal_bytes = (1 + mix64(options.seed ^ 0x10c5u) % 3) << 20 | 128 << 10;
  }
  setup.formats_encrypted = knobs[Knob::encrypt] != 0;
  setup.volumes = knobs.number(Knob::volumes);
  setup.clients_per_node = std::max(knobs.number(Knob::clients),
                                    (setup.volumes + setup.client_nodes - 1) / setup.client_nodes);
  if (knobs[Knob::admins] != 0) setup.guests = 2;
  // Long operations leave few places that snapshots share.
  const uint32_t disk_mib = knobs.number(Knob::length) > 64 ? 160 : 0;
  setup.disk_bytes = uint64_t{std::max(knobs.number(Knob::disk_mib), disk_mib)} << 20;
  setup.disk_log_pages = knobs.number(Knob::log_pages);
  // What is beyond all promises ends with every block written anew.
  setup.disk_slots = is_beyond(knobs) ? 0 : knobs.number(Knob::slots);
  setup.work.may_be_refused = setup.disk_slots != 0;
  setup.shortcuts.direct_writes = static_cast<DirectWrites>(knobs[Knob::direct_writes]);
  setup.networks = knobs.number(Knob::node_networks);
  setup.local_paths = knobs[Knob::local_paths] != 0;
  setup.node_keys = knobs[Knob::node_keys] != 0;
  setup.room_wait = milliseconds(knobs[Knob::room_wait_ms]);
  setup.volume_bytes = uint64_t{knobs.number(Knob::volume_mib)} << 20;
  // A ring does not tell a full disk or a lost block from other errors.
  setup.rings = knobs[Knob::rings] != 0 && setup.disk_slots == 0 && knobs[Knob::beyond] == 0;
  shape_work(knobs, setup.work);
  setup.load = static_cast<LoadChoice>(knobs[Knob::load]);
  setup.loads_in_history = knobs[Knob::registers] != 0;
  setup.log_entries_kept = knobs.number(Knob::log_entries);
  setup.database = knobs[Knob::database] != 0;
  if (knobs[Knob::tuning] != 0) setup.tuning = tuning_for(setup, options.seed);
  setup.coding = knobs.number(Knob::coding);
  if (setup.coding != 0) {
    tune_coding(options.seed, setup.tuning.serve);
    setup.work.quiet_for = milliseconds(2 * knobs[Knob::coding_after_ms]) + seconds(1);
  }
  tune_disk_care(knobs, setup.tuning.serve);
  setup.world.clock_drift_max = static_cast<double>(knobs[Knob::drift_ppm]) * 1e-6;
  if (knobs[Knob::beyond] == beyond_clocks) {
    setup.world.clock_drift_max = static_cast<double>(knobs[Knob::beyond_ppm]) * 1e-6;
    setup.leases_hold = false;
  }
  if (is_beyond(knobs)) {
    setup.load = LoadChoice::stamps;  // the others rely on reads, also of what is lost then
    setup.tuning.client = {};         // requests for lost sets stay open, and leave room for others
  }
  setup.shortcuts.local_reads = knobs[Knob::reads_from] != 0;
  setup.tuning.client.reads_any_copy = knobs[Knob::reads_from] == 2;
  if (setup.disk_slots != 0) setup.load = LoadChoice::stamps;  // the others rely on writes
  setup.world.net.link_spread = static_cast<double>(knobs[Knob::link_spread]);
  // In the proportions of the defaults.
  const uint32_t gone = knobs.number(Knob::crash_gone);
  setup.world.disk.crash_keep = 13 * (100 - gone);
  setup.world.disk.crash_drop = 8 * gone;
  setup.world.disk.crash_tear = 4 * gone;
  setup.world.disk.crash_garbage = gone;
  setup.world.disk.volatile_cache = knobs[Knob::cache] != 0;
  setup.world.disk.unwritten_is_noise = knobs[Knob::noise] != 0;
  setup.line_sink = options.line_sink;
  setup.keep_log = options.details;
  setup.watch = options.watch;
  return setup;
}

std::vector<Fault> plan_of(const RunOptions& options, const Knobs& knobs) {
  std::vector<Fault> plan = plan_faults(options.seed, knobs, options.faults_for);
  std::erase_if(plan, [&](const Fault& fault) { return options.without.contains(fault.index); });
  // Sets stay where there is room for them.
  if (knobs[Knob::slots] != 0 && !may_overfill(knobs))
    std::erase_if(plan, [](const Fault& fault) {
      return fault.kind == FaultKind::place || fault.kind == FaultKind::add ||
             fault.kind == FaultKind::join || fault.kind == FaultKind::leave;
    });
  return plan;
}

}  // namespace sp::sim
