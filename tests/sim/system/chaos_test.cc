// Two to five members under faults, while volumes in use move between them. SP_TEST_FIRST_SEED and
// SP_TEST_SEEDS choose the runs, and SP_TEST_LOG=1 prints the log of the services.
#include "exporter.h"
#include "member_faults.h"

namespace sp::sim {
namespace {

using std::chrono::milliseconds;

class Chaos {
 public:
  explicit Chaos(uint64_t seed) : draws_(seed), rig_(seed, 2 + seed % 4, setup_for(seed)) {
    const size_t home = any_member();
    for (const char* name : {"root", "data"})
      disks_.push_back(rig_.use(any_member(), rig_.create(home, name, R"(,"tags":{"cvm":"1"})")));
    disks_.push_back(rig_.use(any_member(), create_lone(seed)));
    if (seed % 3 == 0)
      exporter_.emplace(rig_, seed % 2 == 0 ? map::Protocol::nvmf : map::Protocol::iscsi);
    if ((seed >> 4) % 4 != 3) faults_.emplace(rig_, seed);
  }

  void run() {
    rig_.net.is_lossy = draws_.below(2) == 0;
    rig_.world().set_buggify(draws_.below(2) == 0);
    for (int round = 0; round < rounds; ++round) {
      const size_t to = any_member();
      const std::string id = exporter_ && draws_.below(2) == 0 ? exporter_->id : any_disk().id;
      request(Management::post("SpVolumeMove/" + id,
                               fmt::format(R"({{"to":"{}"}})", SystemRig::name(to))));
      for (uint64_t left = draws_.below(3); left > 0; --left) administrate();
      const auto source = reach_some_phase();
      if (exporter_) disturb_export();
      if (faults_) faults_->start({source, to, any_member()});
      inject(draws_.below(4) == 0 ? any_member() : draws_.below(2) == 0 ? source : to);
      for (uint64_t left = draws_.below(3); left > 0; --left) administrate();
      rig_.pass(milliseconds(draws_.below(3000)));
      repair();
      rig_.pass(milliseconds(draws_.below(3000)));
    }
    finish();
  }

  uint32_t moves() const { return moves_; }

 private:
  static constexpr int rounds = 6;

  static ClusterSetup setup_for(uint64_t seed) {
    ClusterSetup setup = SystemRig::setup_of(3);
    setup.direct_writes = (seed >> 2) % 2 == 0;
    setup.keep_deleted = std::chrono::hours((seed >> 3) % 2);
    setup.work.blocks = BlockHost::blocks_used;
    setup.work.stride = BlockHost::block_stride;
    return setup;
  }
  // Half of them are clones, so that an image is copied.
  std::string create_lone(uint64_t seed) {
    const size_t home = any_member();
    std::string id = rig_.create(home, "lone");
    if ((seed >> 1) % 2 == 0) return id;
    SystemRig::ok(rig_.post(home, "VolumeFreeze/lone"));
    const auto clone = rig_.post(home, "VolumeCreate", R"({"name":"clone","parent":"lone"})");
    return "~" + SystemRig::ok(clone)["globalId"].text_or_empty();
  }
  size_t any_member() { return draws_.below(rig_.size()); }
  const SystemRig::Disk& any_disk() { return disks_[draws_.below(disks_.size())]; }

  // All that is asked about exists.
  SystemRig::Answer request(Management::Call call) {
    const std::string path = call.path = "MultiCluster/" + call.path;
    const SystemRig::Answer answer = rig_.ask(any_member(), std::move(call));
    REQUIRE_MESSAGE(answer.error != "objectDoesNotExist", path, ": ", answer.text);
    return answer;
  }

  void administrate() {
    const SystemRig::Disk& disk = any_disk();
    switch (draws_.below(8)) {
      case 0:
      case 1: return take_snapshot(disk);
      case 2:
        if (snapshots_.empty()) return;
        std::swap(snapshots_[draws_.below(snapshots_.size())], snapshots_.back());
        request(Management::post("SnapshotDelete/" + snapshots_.back().id));
        return snapshots_.pop_back();
      case 3:
        request(
            Management::post("VolumeUpdate/" + disk.id, R"({"sizeAdd":4096,"tags":{"a":"b"}})"));
        return;
      case 4: {
        const SystemRig::Answer list = request(Management::get("VolumesList"));
        if (list.ok()) REQUIRE_EQ(list.data.elements().size(), disks_.size() + (exporter_ ? 1 : 0));
        return;
      }
      case 5:
        rig_.ask(any_member(), Management::post("MultiCluster/SpVolumeMoveCancel/" + disk.id));
        return;
      default: request(Management::get(draws_.below(2) == 0 ? "Volume/root" : "Volume/" + disk.id));
    }
  }

  void take_snapshot(const SystemRig::Disk& disk) {
    Linearizability& history = rig_.member(0).history;
    const uint64_t asked = history.next();
    const SystemRig::Answer made = request(Management::post(
        "VolumeSnapshot/" + disk.id, fmt::format(R"({{"name":"s{}"}})", ++names_)));
    if (made.ok())
      snapshots_.push_back(
          {"~" + made.data["snapshotGlobalId"].text_or_empty(), disk.book, asked, history.next()});
  }

  // Most faults come in the short steps at the end of a move. Returns its source.
  size_t reach_some_phase() {
    using enum map::DeparturePhase;
    const auto phase =
        std::array{copying, settling, held, held, handed_over, handed_over}.at(draws_.below(6));
    size_t source = 0;
    rig_.within(std::chrono::seconds(6), [&] {
      for (source = rig_.size() - 1; source > 0 && !rig_.is_in_phase(source, phase);) --source;
      return rig_.is_in_phase(source, phase);
    });
    rig_.pass(milliseconds(draws_.below(phase == copying ? 500 : 25)));
    return source;
  }

  void inject(size_t i) {
    using Death = SystemRig::Death;
    Cluster& cluster = rig_.member(i);
    Cluster::Node& node = cluster.nodes[draws_.below(cluster.nodes.size())];
    Management::Process* const active = rig_.active_service(i);
    const auto hang = milliseconds(200 + draws_.below(4000));
    switch (draws_.below(10)) {
      case 0: return rig_.end_member(i, draws_.below(2) == 0 ? Death::power : Death::silent);
      case 1: return cluster.end_node(node, Death::silent);
      case 2: return cluster.end_server(node, Death::process);
      case 3:
        return cluster.end_beacon(cluster.leader() != nullptr ? *cluster.leader() : node,
                                  Death::process);
      case 4:
      case 5:
        if (active != nullptr) cluster.management.end(*active, Death::process);
        return;
      case 6:
        if (active != nullptr && active->up) active->host->pause(hang);
        return;
      case 7: return node.server->host->pause(hang);
      case 8: return rig_.hosts[any_member()].process.pause(hang * 2);
      default:
        return rig_.world().net().partition(
            {cluster.node(1).ip, cluster.node(2).ip, cluster.node(3).ip});
    }
  }

  void disturb_export() {
    TargetServices::Process* const owner = exporter_->services.owner_of(exporter_->key);
    if (owner == nullptr || !owner->service) return;
    switch (draws_.below(5)) {
      case 0: return exporter_->services.end(*owner, SystemRig::Death::process);
      case 1: return owner->host->pause(milliseconds(200 + draws_.below(4000)));
      case 2: return exporter_->services.move(exporter_->key, 0);
      default: return;
    }
  }

  void repair() {
    rig_.world().net().heal();
    for (size_t i = 0; i < rig_.size(); ++i) {
      rig_.start_member(i);
      rig_.member(i).tend();
    }
    for (NodeId node = 1; node <= 3 && exporter_; ++node) exporter_->services.start(node);
  }

  // After its clocks were far ahead, the time of a cluster stays there for an hour.
  void cancel_moves_that_wait_for_clocks() {
    const auto waits = [this] {
      return rig_.open_moves().find("clock differs") != std::string::npos;
    };
    rig_.until([&] { return rig_.open_moves().empty() || waits(); });
    if (!waits()) return;
    for (const SystemRig::Disk& disk : disks_)
      rig_.post(0, "MultiCluster/SpVolumeMoveCancel/" + disk.id);
    if (exporter_) rig_.post(0, "MultiCluster/SpVolumeMoveCancel/" + exporter_->id);
  }

  void finish() {
    rig_.net.is_lossy = false;
    rig_.world().set_buggify(false);
    if (faults_) faults_->heal();
    rig_.pass(std::chrono::seconds(6));
    cancel_moves_that_wait_for_clocks();
    rig_.until_at_rest();
    if (exporter_) {
      exporter_->goes_on();
      exporter_->verify();
    }
    for (const SystemRig::Disk& disk : disks_) {
      rig_.goes_on(disk);
      rig_.verify(disk);
      size_t owners = 0;
      for (size_t i = 0; i < rig_.size(); ++i) {
        const map::Volume* const row = rig_.row_in(i, disk.id);
        if (row == nullptr) continue;
        ++owners;
        moves_ += row->moves;
        for (const SystemRig::Snapshot& taken : snapshots_)
          if (taken.book == disk.book) CHECK(rig_.row_in(i, taken.id) != nullptr);
      }
      CHECK_EQ(owners, 1);
    }
    for (const SystemRig::Snapshot& taken : snapshots_) rig_.verify(taken);
    for (size_t i = 0; i < rig_.size(); ++i) {
      CHECK_EQ(rig_.hosts[i].taken_away, 0);
      CHECK(rig_.map(i).shadows.empty());
      CHECK_EQ(rig_.member(i).check_now(), "");
    }
  }

  io::SeededRandom draws_;
  SystemRig rig_;
  std::optional<Exporter> exporter_;
  std::optional<MemberFaults> faults_;
  std::vector<SystemRig::Disk> disks_;
  std::vector<SystemRig::Snapshot> snapshots_;
  uint32_t names_ = 0, moves_ = 0;
};

TEST_CASE("under faults, a volume has one owner, loses no write, and is never missing") {
  const uint64_t first = count_asked("SP_TEST_FIRST_SEED", 1),
                 count = count_asked("SP_TEST_SEEDS", 4);
  uint64_t moves = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    CAPTURE(seed);
    Chaos chaos(seed);
    chaos.run();
    moves += chaos.moves();
  }
  MESSAGE(moves, " moves of volumes in ", count, " runs");
  CHECK_GE(moves, count / 2);
}

}  // namespace
}  // namespace sp::sim
