#include "tools/stats/top.h"

#include <doctest/doctest.h>

#include "tools/stats/parts.h"
#include "tools/stats/top_past.h"

using namespace sp;
using namespace sp::stats;

namespace {

std::vector<Sample> scraped(const LocalService& block) {
  const Samples samples =
      local_samples(Labels().with("node", 3), 10, {{{ServiceKind::client, 3, 1}, block}});
  return *parse_exposition(exposition({&samples}, Dialect::prometheus));
}

// Each write has 4096 bytes.
meter::Snapshot::Volume written(const std::string& name, uint64_t writes, uint64_t us_each) {
  return {{.volume = static_cast<uint64_t>(name[0] - 'a' + 1),
           .is_open = 1,
           .writes = {writes, writes * 4096, writes * us_each * 1000}},
          name};
}

std::vector<Sample> with_volumes(std::vector<meter::Snapshot::Volume> volumes) {
  return scraped({false, meter::Snapshot{.volumes = std::move(volumes)}});
}

std::string rows_shown(const Interval& interval, const TopChoice& choice = {}) {
  cli::OutputOptions output;
  output.format = cli::Format::tsv;
  output.no_header = true;
  return top_table({interval}, choice).format(output);
}

}  // namespace

TEST_CASE("the busiest volume of the interval is first, whatever others did before") {
  const Interval interval{with_volumes({written("a", 9000, 700), written("b", 10, 100)}),
                          with_volumes({written("a", 9020, 700), written("b", 210, 100)}), 2};
  const std::string a = "a\t3\t0\t10\t0\t40960\t700\t0\t0\t0\t0\t0\t0\t-\t-\t0\t-\n";
  const std::string b = "b\t3\t0\t100\t0\t409600\t100\t0\t0\t0\t0\t0\t0\t-\t-\t0\t-\n";
  CHECK_EQ(rows_shown(interval), b + a);
  CHECK_EQ(rows_shown(interval, {.sort = "latency"}), a + b);
  CHECK_EQ(rows_shown(interval, {.sort = "bytes", .rows_max = 1}), b);
}

TEST_CASE("a volume shows its owner, and how much of its latency which limit has caused") {
  meter::Snapshot::Volume held = written("b", 10, 1000);
  held.figures.tenant.set("acme");
  held.figures.machine.set("vmid=7");
  held.figures.limits.waited_ns[map::limit::iops] = 2'000'000;
  held.figures.tenant_limits.waited_ns[map::limit::write_bytes] = 6'000'000;
  CHECK(rows_shown({with_volumes({}), with_volumes({written("a", 500, 700), held})},
                   {.sort = "limited", .rows_max = 1})
            .ends_with("\tacme\tvmid=7\t80\ttenant:write-bandwidth\n"));
}

TEST_CASE("the past leaves out a node whose earlier counters are unknown") {
  const auto answer = [](const std::string& node, const std::string& writes) {
    return *parse_past(R"({"data":{"result":[{"metric":{"__name__":"sp_volume_write_ops_total",)"
                       R"("id":"a.b.c","node":")" +
                       node + R"("},"value":[1,")" + writes + R"("]}]}})");
  };
  std::vector<std::string> remarks;
  CHECK(rows_shown(past_intervals(answer("3", "100"), answer("3", "700"), 60, remarks).at(0))
            .starts_with("~a.b.c\t3\t0\t10\t"));
  CHECK(past_intervals(answer("2", "100"), answer("3", "700"), 60, remarks).empty());
  CHECK_EQ(remarks.size(), 2);
  CHECK_FALSE(parse_past("<html>").ok());
}

TEST_CASE("a volume that hangs is the slowest, though nothing of it has ended") {
  meter::Snapshot::Volume hung = written("b", 0, 0);
  hung.figures.in_flight = 4;
  hung.figures.oldest_ms = 9000;
  CHECK_EQ(rows_shown({with_volumes({}), with_volumes({written("a", 5, 700), hung})},
                      {.sort = "latency", .rows_max = 1}),
           "b\t3\t0\t0\t0\t0\t0\t4\t9000\t0\t0\t0\t0\t-\t-\t0\t-\n");
}

TEST_CASE("a service that was started anew, or was silent, shows no leap") {
  CHECK(rows_shown({with_volumes({written("a", 9000, 1)}), with_volumes({written("a", 7, 1)})})
            .starts_with("a\t3\t0\t7\t"));
  CHECK(
      rows_shown({scraped({}), with_volumes({written("a", 9000, 1)})}).starts_with("a\t3\t0\t0\t"));
  CHECK_EQ(silent_services(scraped({})),
           std::vector<std::string>{"block on node 3 does not answer"});
}

TEST_CASE("local reads and direct writes are shares of the interval") {
  const auto client = [](const meter::Routes& routes) {
    meter::Snapshot snapshot{.service = {.routes = routes, .shared_memory = {.paths = 2}},
                             .volumes = {written("a", 0, 0)}};
    snapshot.volumes[0].figures.routes = routes;
    return scraped({false, snapshot});
  };
  const Interval interval{client({.read_pieces = 1000, .write_pieces = 1000}),
                          client({.read_pieces = 1200,
                                  .write_pieces = 1040,
                                  .local_reads = 180,
                                  .local_refused = 12,
                                  .local_overdue = 2,
                                  .direct_writes = 10}),
                          2};
  CHECK(rows_shown(interval).ends_with("\t90\t7\t25\t2\t-\t-\t0\t-\n"));
  CHECK(rows_shown(interval, {.view = "nodes"}).ends_with("\t90\t7\t25\t2\n"));
}

TEST_CASE("a server shows what it has answered and refused as a copy") {
  const meter::Snapshot snapshot{.service = {.reads = 50,
                                             .writes = 10,
                                             .direct_writes = 9,
                                             .copy_reads = 20,
                                             .copy_reads_refused = 3,
                                             .shared_memory = {.paths = 4}}};
  const Samples samples = local_samples(Labels().with("node", 3), 10,
                                        {{{ServiceKind::server, 3, 1}, {false, snapshot}}});
  const Interval interval{{}, *parse_exposition(exposition({&samples}, Dialect::prometheus))};
  CHECK(rows_shown(interval, {.view = "servers"}).ends_with("\t40\t3\t90\t4\n"));
}
