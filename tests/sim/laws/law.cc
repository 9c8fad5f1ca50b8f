#include "sim/laws/law.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <memory>

#include "platform/base/checksum.h"
#include "sim/laws/exceptions.h"

namespace sp::sim::laws {

namespace {

constexpr auto look_interval = std::chrono::milliseconds(100);
constexpr auto call_patience = std::chrono::seconds(120);
constexpr auto one_try_patience = std::chrono::seconds(10);
constexpr uint32_t call_tries = 20;

std::string variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

uint64_t seed_of(const std::string& name) {
  uint64_t seed = 0;
  for (const char letter : name + variable("SP_CASE_SEED"))
    seed = mix64(seed ^ static_cast<unsigned char>(letter));
  return seed;
}

ClusterSetup with_log_if_asked(ClusterSetup setup) {
  setup.keep_log = false;
  if (!variable("SP_CASE_LOG").empty())
    setup.line_sink = [](std::string_view line) { fmt::print("{}\n", line); };
  return setup;
}

Health health_of(api::Value data) {
  Health health;
  health.severity = data["severity"].text_or_empty();
  for (const api::Value& row : data["warnings"].elements()) {
    Finding& finding = health.findings.emplace_back();
    finding.code = row["code"].text_or_empty();
    finding.severity = row["severity"].text_or_empty();
    finding.text = row["text"].text_or_empty();
    for (const api::Value& node : row["nodes"].elements())
      finding.nodes.insert(static_cast<NodeId>(node.integer_or_zero()));
    for (const api::Value& disk : row["disks"].elements())
      finding.disks.insert(static_cast<DiskId>(disk.integer_or_zero()));
    finding.row = row;
  }
  health.data = std::move(data);
  return health;
}

}  // namespace

const Finding* Health::find(std::string_view code) const {
  const auto found = std::ranges::find(findings, code, &Finding::code);
  return found == findings.end() ? nullptr : &*found;
}

bool Health::warns_of(NodeId node) const {
  return std::ranges::any_of(findings, [node](const Finding& finding) {
    return finding.severity != "note" && finding.nodes.contains(node);
  });
}

std::string Health::text() const {
  std::string text = severity;
  for (const Finding& finding : findings) {
    if (finding.severity != "note") text += fmt::format("; {}: {}", finding.code, finding.text);
  }
  return text;
}

ClusterSetup plain_setup() {
  ClusterSetup setup;
  setup.management = setup.storage_nodes;
  setup.client_nodes = 1;
  setup.volumes = 1;
  setup.work.depth = 2;
  setup.work.think_mean = std::chrono::milliseconds(50);
  setup.work.length_max = 2;
  setup.work.stride = setup.volume_bytes / limits::block_bytes / setup.work.blocks;
  return setup;
}

Case::Case(const std::string& name, ClusterSetup setup)
    : cluster(seed_of(name), with_log_if_asked(std::move(setup))) {}

Status Case::start() {
  if (std::string wrong = cluster.start(); !wrong.empty()) return broken(std::move(wrong));
  cluster.is_unattended = true;
  if (cluster.setup.journal_bytes == 0) return {};
  for (Cluster::Node& node : cluster.nodes) {
    if (!node.belongs || !node.server || (cluster.setup.hard_disks >> (node.id - 1) & 1) == 0)
      continue;
    for (const DiskId disk : node.server->disks) {
      cluster.give_journal(node, disk);
      SP_CHECK(await(
          "a disk gets no journal", [&] { return !cluster.journal_of(node, disk).empty(); },
          std::chrono::seconds(30)));
    }
  }
  return {};
}

void Case::look() {
  look_at_ = cluster.world.now() + look_interval;
  cluster.restart_ended();
  if (wrong_.empty()) wrong_ = cluster.check_now();
  for (const VolumeId volume : cluster.volumes) {
    const Cluster::ClientProcess* const holder = cluster.holder_of(volume);
    if (holder == nullptr || !holder->attached) continue;
    const auto oldest = holder->attached->volume().counters().oldest_request_ms;
    longest_wait_ = std::max<io::Duration>(longest_wait_, std::chrono::milliseconds(oldest));
  }
}

bool Case::run_until(const std::function<bool()>& reached, io::Duration limit) {
  const io::Instant until = cluster.world.now() + limit;
  while (wrong_.empty()) {
    const io::Instant now = cluster.world.now();
    if (now >= look_at_) look();
    if (cluster.world.run_until(reached, std::min(look_at_, until) - now)) return wrong_.empty();
    if (cluster.world.now() >= until) break;
  }
  return false;
}

Advance Case::advance() {
  return [this](const std::function<bool()>& reached, io::Duration limit) {
    return run_until(reached, limit);
  };
}

Status Case::wait(io::Duration time) {
  run_until([] { return false; }, time);
  return wrong_.empty() ? Status() : broken(wrong_);
}

Status Case::await(const std::string& what, const std::function<bool()>& reached,
                   io::Duration limit) {
  for (const io::Instant until = cluster.world.now() + limit; !reached();) {
    if (cluster.world.now() >= until) return Error(Code::timed_out, what);
    SP_CHECK(wait(std::chrono::seconds(1)));
  }
  return {};
}

Result<api::Value> Case::call(const Management::Call& call, std::optional<size_t> process) {
  const auto answer = std::make_shared<std::optional<Management::Answer>>();
  const auto done = [answer](const Management::Answer& given) { *answer = given; };
  if (call.method != "GET") cluster.note("the law calls " + call.path + " " + call.json);
  if (process)
    cluster.management.ask(*process, call, one_try_patience, done);
  else
    cluster.management.call(call, call_tries, done);
  if (!run_until([&answer] { return answer->has_value(); }, call_patience))
    return wrong_.empty() ? Error(Code::timed_out, call.path + " gets no answer") : broken(wrong_);
  const Management::Answer& given = **answer;
  if (given.ok()) return given.data;
  return Error(given.kind == Management::Answer::Kind::refused ? Code::refused : Code::timed_out,
               fmt::format("{}: {}: {}", call.path, given.error, given.text));
}

Result<api::Value> Case::get(const std::string& path) {
  return call(Management::get(path), std::nullopt);
}

Result<api::Value> Case::post(const std::string& path, const std::string& json) {
  return call(Management::post(path, json), std::nullopt);
}

Result<Health> Case::health() {
  SP_TRY(api::Value data, get("SpStatus"));
  return health_of(std::move(data));
}

Result<Health> Case::health_at(NodeId node) {
  SP_TRY(api::Value data, call(Management::get("SpStatus"), node - size_t{1}));
  return health_of(std::move(data));
}

Status Case::await_health(const std::string& what,
                          const std::function<bool(const Health&)>& reached, io::Duration limit) {
  std::string last;
  const auto ask = [&] {
    const Result<Health> now = health();
    last = now.ok() ? now->text() : now.error().message();
    return now.ok() && reached(*now);
  };
  if (await(what, ask, limit).ok()) return {};
  return broken(wrong_.empty() ? what + ": " + last : wrong_);
}

Status Case::await_ok(io::Duration limit) {
  return await_health("the status does not become ok", &Health::is_ok, limit);
}

Result<double> Case::rate(io::Duration time) {
  const uint64_t before = cluster.operations();
  SP_CHECK(wait(time));
  return static_cast<double>(cluster.operations() - before) /
         std::chrono::duration<double>(time).count();
}

io::Duration Case::take_longest_wait() { return std::exchange(longest_wait_, {}); }

bool is_chosen(const std::string& name) {
  return name.find(variable("SP_CASE")) != std::string::npos;
}

void judge(const std::string& name, const ClusterSetup& setup,
           const std::function<Status(Case&)>& law) {
  if (!is_chosen(name)) return;
  Case one(name, setup);
  const Status started = one.start();
  const std::string not_started = started.ok() ? "" : name + ": " + started.error().message();
  CHECK_EQ(not_started, "");
  if (!started.ok()) return;
  const Status outcome = law(one);
  std::string failure;
  if (!one.wrong().empty())  // no exception allows wrong data
    failure = name + ": " + one.wrong();
  else if (outcome.ok() && may_fail(name))
    failure = name + " holds: take it out of exceptions.tsv";
  else if (!outcome.ok() && !may_fail(name))
    failure = name + ": " + outcome.error().message();
  CHECK_EQ(failure, "");
}

}  // namespace sp::sim::laws
