#include "tools/stats/exposition.h"

#include <doctest/doctest.h>

#include <set>

#include "tools/stats/parts.h"

using namespace sp;
using namespace sp::stats;

namespace {

const Labels berlin = Labels().with("cluster", "berlin");

std::vector<Sample> read_back(const Samples& samples) {
  auto parsed = parse_exposition(exposition({&samples}, Dialect::prometheus));
  REQUIRE(parsed.ok());
  return std::move(*parsed);
}

// Of the series that have these labels, and perhaps more.
std::vector<double> values_of(const Samples& samples, const std::string& name,
                              const std::map<std::string, std::string>& labels = {}) {
  std::vector<double> values;
  for (const Sample& sample : read_back(samples))
    if (sample.name == name && std::ranges::includes(sample.labels, labels))
      values.push_back(sample.value);
  return values;
}

using Numbers = std::vector<double>;

api::Value json_of(std::string_view text) {
  auto value = api::parse_json(text);
  REQUIRE(value.ok());
  return std::move(*value);
}

LocalServices node_of_all_kinds() {
  meter::Snapshot client, server;
  client.service.threads = 2;
  client.volumes = {{{.volume = 33, .is_open = 1}, "web"}, {{.volume = 34}, ""}};
  client.volumes[0].figures.tenant.set("acme");
  client.volumes[0].figures.limits.rates[map::limit::iops] = 100;
  server.disks = {{.disk = 101}};
  return {{{ServiceKind::beacon, 1, 1}, {false, meter::Snapshot{.service = {.has_quorum = 1}}}},
          {{ServiceKind::server, 1, 1}, {false, server}},
          {{ServiceKind::client, 1, 48}, {true, client}},
          {{ServiceKind::mgmt, 1, 1},
           {false, meter::Snapshot{.service = {.has_quorum = 1, .is_active = 1}}}}};
}

// One drive, written at 100 s and current until 130 s.
health::Sheet a_worn_drive() {
  health::Drive drive{
      {.serial = "S\"} 1", .model = "A\\B", .kind = "nvme", .devices = {"nvme0n1"}}};
  drive.reading = {.wear_percent = 91,
                   .spare_percent = 100,
                   .celsius = 40,
                   .critical_warning = 0,
                   .media_errors = 2,
                   .written_bytes = 4096,
                   .unsafe_shutdowns = 1};
  drive.read_ms = 100'000;
  drive.valid_until_ms = 160'000;
  return {100'000, 130'000, {drive}};
}

Samples local_with_drives(int64_t now_ms) {
  Samples samples = local_samples(berlin.with("node", 1), 10, node_of_all_kinds());
  add_drives(samples, berlin.with("node", 1), a_worn_drive(), now_ms);
  return samples;
}

constexpr char some_figures[] = R"({"severity":"warning","sets":{"all":8,"readOnly":2},
  "tasks":[{"kind":"recovery","objectsAll":9,"objectsCompleted":4,"bytesMoved":7}],
  "networks":{"faults":[{"network":2,"place":"at node 3","state":"down"}]},
  "networkPeers":[{"node":3,"network":2,"state":"down","count":2}],
  "figures":{"findings":[{"code":"DISK-DOWN","severity":"warning","count":2}],
   "nodes":[{"id":1,"name":"a","faultSet":"rack","up":true,"clockAheadMs":-1500},{"id":2,"name":"b","room":"east"}],
   "hosts":[{"id":3007,"name":"hv1","address":"10.0.0.9","key":"k","up":true}],
   "services":[{"node":2,"name":"server-1","kind":"server"}],
   "disks":[{"id":101,"node":1,"retired":true,"groups":["ssd"]}]}})";
constexpr char some_space[] = R"({"whole":true,"volumes":[
  {"id":"a.b.1","name":"web","template":"t","size":8,"stored":4,"tags":{"tenant":"x"}},
  {"id":"a.b.2","name":"web@1","of":"a.b.1","size":8,"stored":0,"tags":{"vc-slot":"1","tenant":"x"}}]})";
constexpr char some_templates[] = R"([{"name":"t","storedSize":4,"stored":{"free":5},
  "erasure":{"coded":3,"raw":null}}])";

check::CareFacts some_care() {
  return {.entities = 5,
          .with_policy = 3,
          .late = {{"vm1", 900}},
          .problems = {{"vm2", "one"}, {"vm2", "another"}},
          .lapses = {{"vm3", "it had a policy"}},
          .unknown_sites = {"oslo"},
          .last_run = check::CareFacts::Run{100, true, ""},
          .sites = {{"paris", true, 50, "no route", {"vm1 differs"}}, {"rome", true, 0, ""}},
          .lags = {{"paris", "vm1", false, 70, 60}, {"paris", "vm1", true, 5, 60}},
          .plans = {{"shop", true, 40, 86400, false, "paris", true, 1}},
          .stored = {{"vault", "acme/1", "fast", 7}}};
}

}  // namespace

TEST_CASE("whatever a user has typed stays the value of its label") {
  for (const char* typed :
       {"a\"} 1\nsp_quorum{x=\"", "back\\", "\\n", "=\",", "# EOF", "größe", ""}) {
    Samples samples;
    samples.add(Metric::volume_tag, berlin.with("value", typed), 1);
    const std::vector<Sample> read = read_back(samples);
    REQUIRE_EQ(read.size(), 1);
    CHECK_EQ(read[0].label("value"), typed);
    CHECK_EQ(json_of(samples_json(read)).elements()[0]["labels"]["value"].text_or_empty(), typed);
  }
}

TEST_CASE("a counter is introduced once, as each dialect wants it, and keeps all its digits") {
  Samples first, second;
  first.add(Metric::disk_read_ops, berlin, UINT64_MAX);
  second.add(Metric::disk_read_ops, berlin.with("disk", 2), 0);
  const std::string lines =
      "sp_disk_read_ops_total{cluster=\"berlin\"} 18446744073709551615\n"
      "sp_disk_read_ops_total{cluster=\"berlin\",disk=\"2\"} 0\n# EOF\n";
  CHECK_EQ(
      exposition({&first, &second}, Dialect::open_metrics),
      "# HELP sp_disk_read_ops Reads of the device.\n# TYPE sp_disk_read_ops counter\n" + lines);
  CHECK(exposition({&first, &second}, Dialect::prometheus)
            .ends_with("# TYPE sp_disk_read_ops_total counter\n" + lines));
}

TEST_CASE("a histogram counts each time up to the first bound above it") {
  meter::Latencies latencies;
  latencies.add(63'999);
  latencies.add(64'001, 2);
  latencies.add(100'000'000'000);
  Samples samples;
  samples.add(Metric::disk_latency_seconds, berlin, latencies);
  CHECK_EQ(values_of(samples, "sp_disk_latency_seconds_bucket"),
           Numbers{1, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4});
  CHECK_EQ(values_of(samples, "sp_disk_latency_seconds_bucket", {{"le", "0.000128"}}), Numbers{3});
  CHECK_EQ(values_of(samples, "sp_disk_latency_seconds_count"), Numbers{4});
  CHECK_EQ(values_of(samples, "sp_disk_latency_seconds_sum"), Numbers{100.000192001});
}

TEST_CASE("an answer that is cut short, or is something else, is refused") {
  Samples samples;
  samples.add(Metric::layers, berlin, 12);
  const std::string text = exposition({&samples}, Dialect::prometheus);
  for (size_t size = 0; size + 1 < text.size(); ++size)
    CHECK_FALSE(parse_exposition(text.substr(0, size)).ok());
  for (const char* other : {"<html>\n# EOF\n", "a{b=\"c} 1\n# EOF\n", "a{b=\"c\"} nan\n# EOF\n"})
    CHECK_FALSE(parse_exposition(other).ok());
  CHECK_FALSE(Parts::parse("local,").value().has(Part::space));
  CHECK_FALSE(Parts::parse("local,spice").ok());
}

TEST_CASE("the parts make each metric of the catalogue, with the labels that it names") {
  const std::pair<Part, Samples> parts[] = {
      {Part::local, local_with_drives(100'000)},
      {Part::cluster, cluster_samples(berlin, json_of(some_figures))},
      {Part::space, space_samples(berlin, json_of(some_space), json_of(some_templates))},
      {Part::care, care_samples(berlin, some_care())}};
  for (size_t i = 0; i < catalogue().size(); ++i) {
    const auto metric = static_cast<Metric>(i);
    if (metric == Metric::quorum || metric == Metric::part_age_seconds) continue;  // Collector's
    const Description& about = description(metric);
    CAPTURE(std::string(about.name));
    std::set<std::string> wanted{"cluster", about.part == Part::local ? "node" : "cluster"};
    for (size_t at = 0; at < about.labels.size();)
      at += wanted.emplace(about.labels.substr(at, about.labels.find(' ', at) - at)).first->size() +
            1;
    for (const auto& [part, samples] : parts) {
      CHECK_EQ(samples.lines(i).empty(), part != about.part);
      const auto read = parse_exposition(samples.lines(i) + "# EOF\n");
      std::set<std::pair<std::string, std::map<std::string, std::string>>> seen;
      for (const Sample& sample : *read) {
        CHECK(seen.emplace(sample.name, sample.labels).second);
        std::set<std::string> given;
        for (const auto& [key, value] : sample.labels)
          if (key != "le") given.insert(key);
        CHECK(given == wanted);
      }
    }
  }
}

TEST_CASE("a service that does not answer has no numbers, no quorum, and is not active") {
  LocalServices services = node_of_all_kinds();
  const Samples well = local_samples(berlin, 10, services);
  CHECK_EQ(values_of(well, "sp_mgmt_active"), Numbers{1});
  CHECK_EQ(values_of(well, "sp_volume_open", {{"id", "a.b.11"}, {"service", "nvmf-1"}}),
           Numbers{1});
  CHECK_EQ(values_of(well, "sp_volume_open").size(), 1);
  CHECK_EQ(values_of(well, "sp_volume_read_ops_total").size(), 2);
  for (auto& [id, service] : services) service.snapshot.reset();
  for (const Sample& sample : read_back(local_samples(berlin, 10, services))) {
    if (sample.name == "sp_stat_info") continue;
    CHECK(std::set<std::string>{"sp_service_up", "sp_beacon_quorum", "sp_mgmt_active"}.contains(
        sample.name));
    CHECK_EQ(sample.value, 0);
  }
}

TEST_CASE("figures of the cluster name the node that is meant, and its fault set") {
  const Samples samples = cluster_samples(berlin, json_of(some_figures));
  CHECK_EQ(values_of(samples, "sp_health"), Numbers{1});
  CHECK_EQ(values_of(samples, "sp_cluster_disk_retired", {{"fault_set", "rack"}}), Numbers{1});
  CHECK_EQ(values_of(samples, "sp_cluster_service_up", {{"fault_set", "node-2"}}), Numbers{0});
  CHECK_EQ(values_of(samples, "sp_cluster_node_clock_ahead_seconds"), Numbers{-1.5});
  CHECK_EQ(values_of(samples, "sp_sets", {{"state", "read_only"}}), Numbers{2});
  CHECK_EQ(values_of(samples, "sp_recovery_objects_left"), Numbers{5});
}

TEST_CASE("the tenant of a volume is told apart from a tag that a client has set") {
  const auto space =
      json_of(R"({"volumes":[{"id":"a.b.1","tenant":"acme","tags":{"tenant":"x"}}]})");
  const Samples samples = space_samples(berlin, space, json_of(some_templates));
  CHECK_EQ(values_of(samples, "sp_volume_tag", {{"tag", "(tenant)"}, {"value", "acme"}}),
           Numbers{1});
}

TEST_CASE("space that could not be counted is left out, and is not 0") {
  const Samples whole = space_samples(berlin, json_of(some_space), json_of(some_templates));
  CHECK_EQ(values_of(whole, "sp_volume_stored_bytes"), Numbers{4, 0});
  CHECK_EQ(values_of(whole, "sp_template_erasure_bytes"), Numbers{3});
  CHECK_EQ(values_of(whole, "sp_volume_tag"), Numbers{1, 1});
  CHECK_EQ(values_of(whole, "sp_volume_info", {{"kind", "snapshot"}, {"parent", "a.b.1"}}),
           Numbers{1});
  const Samples partial = space_samples(berlin, json_of(R"({"volumes":[{"id":"a.b.1","size":8}]})"),
                                        json_of(some_templates));
  CHECK_EQ(values_of(partial, "sp_volume_provisioned_bytes"), Numbers{8});
  CHECK(values_of(partial, "sp_volume_stored_bytes").empty());
  CHECK(values_of(partial, "sp_template_space_bytes", {{"of", "stored"}}).empty());
}

TEST_CASE("a failed test of a plan is none, and a site that was never called is not unreachable") {
  check::CareFacts facts = some_care();
  const Samples samples = care_samples(berlin, facts);
  CHECK_EQ(values_of(samples, "sp_dr_tested_timestamp_seconds"), Numbers{0});
  CHECK_EQ(values_of(samples, "sp_dr_two_owners"), Numbers{1});
  CHECK_EQ(values_of(samples, "sp_site_reachable"), Numbers{0});
  for (const char* name : {"sp_care_ended", "sp_site_unknown", "sp_site_bad_copies"})
    CHECK_EQ(values_of(samples, name), Numbers{1});
  CHECK_EQ(values_of(samples, "sp_care_entities"), Numbers{2, 1, 1, 2});
  CHECK_EQ(values_of(samples, "sp_store_bytes", {{"tenant", "acme/1"}, {"template", "fast"}}),
           Numbers{7});
  facts.problems.push_back({"", "line 3"});
  CHECK_EQ(values_of(care_samples(berlin, facts), "sp_care_config_valid"), Numbers{0});
}

TEST_CASE("a drive whose health is old has no figures, and stays worn") {
  const std::map<std::string, std::string> drive{{"serial", "S\"} 1"}};
  const Samples fresh = local_with_drives(130'000), old = local_with_drives(131'000);
  CHECK(values_of(fresh, "sp_drive_wear_ratio", drive) == Numbers{0.91});
  CHECK(values_of(fresh, "sp_drive_known", drive) == Numbers{1});
  CHECK(values_of(fresh, "sp_drive_info", {{"model", "A\\B"}, {"way", "kernel"}}) == Numbers{1});
  CHECK(values_of(old, "sp_drive_known", drive) == Numbers{0});
  CHECK(values_of(old, "sp_drive_wear_ratio").empty());
  CHECK(values_of(old, "sp_drive_critical_warning").empty());
  CHECK(values_of(old, "sp_drive_reading_age_seconds") == Numbers{31});
  CHECK(values_of(old, "sp_drive_finding", {{"code", "DRIVE-WORN"}}) == Numbers{1});
}
