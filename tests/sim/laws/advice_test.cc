// Law 4: the advice leads back. Whatever is wrecked, an administrator who only follows the cures of
// the findings gets a cluster that serves. Each block is then right, or was named as lost.
#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "sim/actor/adviser.h"
#include "sim/drill/saved_pages.h"
#include "sim/laws/law.h"
#include "sim/laws/wrecks.h"
#include "sim/workload/visitor.h"

namespace sp::sim::laws {

namespace {

constexpr uint32_t advice_calls_max = 10;
constexpr int64_t advice_haste = 40;
constexpr io::Duration advice_patience = io::Duration(std::chrono::minutes(5)) / advice_haste;
constexpr auto advice_interval = std::chrono::milliseconds(500);
constexpr auto advice_limit = std::chrono::seconds(90);
// So long that a later record proves the last write, and too short for a batch of the journal.
constexpr auto wreck_quiet_time = std::chrono::milliseconds(300);
constexpr uint64_t wreck_blocks = 24, wreck_objects = 2, wreck_last_writes = 4;

struct Wrecking {
  const Region& region;
  bool is_lost = false;
  uint32_t copies = 0;
  bool crashes = false, is_coded = false;

  uint32_t nodes() const { return is_coded ? 4 : 3; }
  bool is_on_all() const { return copies == 3; }
  uint32_t disks() const { return is_on_all() ? nodes() : copies; }
  std::string name() const {
    constexpr std::array on = {"one copy", "two copies", "all copies"};
    return fmt::format("law 4: {}{}, {} on {}, after a {}", is_coded ? "coded, " : "", region.name,
                       is_lost ? "lost" : "damaged", on.at(copies - 1),
                       crashes ? "crash" : "clean stop");
  }
  ClusterSetup setup() const {
    ClusterSetup made = plain_setup();
    made.volumes = 0;
    made.management = made.storage_nodes = nodes();
    made.tuning.serve.codes_what_saves_nothing = true;
    made.tuning.serve.walk_rest_least = made.tuning.serve.keeper_period = std::chrono::seconds(1);
    made.sets = wreck_objects;
    made.disk_slots = 1000;
    made.world.disk.unwritten_is_noise = false;
    made.tuning.serve.disk_haste = advice_haste;
    if (region.medium == Region::Medium::drive) return made;
    made.hard_disks = 0b1111;
    made.journal_bytes = 4u << 20;
    return made;
  }
};

class WreckCase {
 public:
  WreckCase(Case& one, const Wrecking& wrecking)
      : one_(one), cluster_(one.cluster), wrecking_(wrecking) {}

  Status run() {
    SP_CHECK(fill());
    SP_CHECK(wreck());
    advise();
    SP_CHECK(await_service());
    SP_CHECK(check_blocks());
    if (!wrecking_.is_on_all() && !adviser_.losses().empty())
      return broken("a loss was offered, although one copy is intact");
    SP_CHECK(write(0, wreck_blocks));
    SP_CHECK(await_service());
    for (uint64_t n = 0; n < wreck_blocks; ++n) {
      SP_TRY(const uint64_t stamp, visitor_.read(block_of(n)));
      if (stamp != stamps_.at(n).back()) return broken("a write after the cure is lost");
    }
    if (adviser_.calls() <= advice_calls_max) return {};
    return broken(fmt::format("the cure has taken {} calls", adviser_.calls()));
  }

 private:
  static uint64_t block_of(uint64_t n) {
    return n % wreck_objects * limits::blocks_per_object + n / wreck_objects;
  }

  Status write(uint64_t first, uint64_t count) {
    for (uint64_t n = first; n < first + count; ++n)
      SP_CHECK(visitor_.write(block_of(n), stamps_.at(n).emplace_back(++stamp_last_)));
    return {};
  }

  Status stop_servers(bool crash) {
    const auto stopping = std::make_shared<uint32_t>(crash ? 0 : wrecking_.nodes());
    for (NodeId id = 1; id <= wrecking_.nodes() && !crash; ++id)
      cluster_.node(id).server->server->save_indexes([stopping](const Status&) { --*stopping; });
    if (!one_.advance()([&] { return *stopping == 0; }, advice_limit))
      return broken("a server does not stop");
    for (NodeId id = 1; id <= wrecking_.nodes(); ++id)
      cluster_.end_server(cluster_.node(id),
                          crash ? Cluster::Death::power : Cluster::Death::process);
    return {};
  }

  void start_servers() {
    for (NodeId id = 1; id <= wrecking_.nodes(); ++id) cluster_.start_server(cluster_.node(id));
  }

  // The last writes stay copies.
  Status code() {
    SP_CHECK(one_.post("SpTemplateErasure/work", R"({"scheme":"2+2","afterMs":100,"force":true})"));
    const auto has_coded = [](const Cluster::Node& node) {
      return node.server &&
             std::ranges::any_of(node.server->server->make_report().news.coding.groups,
                                 [](const auto& group) { return group.blocks_coded != 0; });
    };
    SP_CHECK(one_.await(
        "nothing is coded", [&] { return std::ranges::any_of(cluster_.nodes, has_coded); },
        advice_limit));
    SP_CHECK(one_.wait(std::chrono::seconds(2)));
    SP_CHECK(one_.post("SpTemplateErasure/work", R"({"rate":0,"force":true})"));
    return {};
  }

  // After the restart, each region has been written.
  Status fill() {
    SP_CHECK(
        one_.post("VolumeCreate", fmt::format(R"({{"name":"wreck","template":"work","size":{}}})",
                                              wreck_objects * limits::object_bytes)));
    SP_CHECK(visitor_.attach("wreck", map::Rights::read_write));
    SP_CHECK(write(0, wreck_blocks));
    SP_CHECK(stop_servers(false));
    start_servers();
    SP_CHECK(write(0, wreck_blocks / 2));
    if (wrecking_.is_coded) SP_CHECK(code());
    SP_CHECK(one_.wait(std::chrono::milliseconds(1500)));
    return one_.await(
        "the cluster does not settle", [this] { return cluster_.unsettled().empty(); },
        advice_limit);
  }

  Status wreck() {
    io::SimDisks& media = cluster_.world.disks();
    const Region& region = wrecking_.region;
    std::vector<Wreck> wrecks;
    for (NodeId id = 1; id <= wrecking_.disks(); ++id) {
      const Cluster::Node& node = cluster_.node(id);
      const std::string& drive = node.server->paths.front();
      wrecks.emplace_back(
          media,
          region.medium == Region::Medium::flash
              ? cluster_.journal_of(node, node.server->disks.front())
              : drive,
          region.extents ? region.extents(layout_at(media, drive), cluster_.setup.journal_bytes)
                         : std::vector<Extent>());
    }
    SP_CHECK(write(wreck_blocks / 2 - wreck_last_writes / 2, wreck_last_writes));
    SP_CHECK(one_.wait(wreck_quiet_time));
    SP_CHECK(stop_servers(wrecking_.crashes));
    for (Wreck& one : wrecks) wrecking_.is_lost ? one.lose() : one.damage();
    start_servers();
    return one_.wait(std::chrono::seconds(1));
  }

  void advise() {
    adviser_.tend();
    cluster_.world.at(advice_interval, [this] { advise(); });
  }

  // A disk that was given up leaves the placement, and nothing can advise where it should go.
  Status await_service() {
    const auto serves = [this](const Health& health) {
      const bool has_given_up_disk = std::ranges::any_of(
          adviser_.losses(), [](const auto& loss) { return loss.path.starts_with("DiskIgnore"); });
      return std::ranges::all_of(health.findings, [&](const Finding& finding) {
        return finding.severity == "note" || finding.code == "DATA-LOST" ||
               (finding.severity == "warning" && has_given_up_disk);
      });
    };
    return one_.await_health("the advice does not lead back", serves, advice_limit);
  }

  bool was_given_up(uint64_t block) const {
    const auto offset = static_cast<int64_t>(block * limits::block_bytes);
    return std::ranges::any_of(adviser_.losses(), [offset](const Adviser::Loss& loss) {
      return std::ranges::any_of(loss.ranges.elements(), [offset](const api::Value& range) {
        const int64_t first = range["offset"].integer_or_zero();
        return first <= offset && offset < first + range["length"].integer_or_zero();
      });
    });
  }

  Status check_blocks() {
    std::string unnamed;
    for (uint64_t n = 0; n < wreck_blocks; ++n) {
      const uint64_t block = block_of(n);
      const Result<uint64_t> stamp = visitor_.read(block);
      const std::vector<uint64_t>& ever = stamps_.at(n);
      if (stamp.ok() && *stamp == ever.back()) continue;
      if (stamp.ok() && was_given_up(block) &&
          (*stamp == 0 || std::ranges::count(ever, *stamp) != 0))
        continue;
      if (stamp.ok()) return broken(fmt::format("block {} has other content, silently", block));
      if (stamp.error().code() != Code::damaged || !wrecking_.is_on_all()) return stamp.error();
      if (!was_given_up(block)) unnamed = fmt::format("block {} is lost, and not named", block);
    }
    if (unnamed.empty()) return {};
    return one_.await_health(
        unnamed, [](const Health& health) { return health.find("DATA-LOST") != nullptr; },
        advice_limit);
  }

  Case& one_;
  Cluster& cluster_;
  const Wrecking& wrecking_;
  Visitor visitor_{cluster_, 0, one_.advance()};
  Adviser adviser_{cluster_, advice_patience, true};
  std::array<std::vector<uint64_t>, wreck_blocks> stamps_;  // all that each block has had
  uint64_t stamp_last_ = 0;
};

}  // namespace

TEST_CASE("law 4: the advice leads back from each wreck") {
  for (const Region& region : regions()) {
    for (const bool is_lost : {false, true}) {
      for (uint32_t copies = 1; copies <= 3; ++copies) {
        for (const bool crashes : {false, true}) {
          for (const bool is_coded : {false, true}) {
            const Wrecking wrecking{region, is_lost, copies, crashes, is_coded};
            judge(wrecking.name(), wrecking.setup(),
                  [&wrecking](Case& one) { return WreckCase(one, wrecking).run(); });
          }
        }
      }
    }
  }
}

}  // namespace sp::sim::laws
