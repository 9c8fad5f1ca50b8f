#include "tools/stats/collector_linux.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <condition_variable>
#include <mutex>
#include <thread>

#include "cluster/meter/names.h"
#include "cluster/meter/outlet_linux.h"
#include "health/sheet_file_linux.h"
#include "tools/cli/api_access.h"
#include "tools/stats/parts.h"

namespace sp::stats {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Steady = std::chrono::steady_clock;

constexpr seconds cluster_refresh{1}, cluster_age_max{10}, retry_after_max{10};
// Of space and care: they are old after so many refreshes and the time that a reading may take.
constexpr int refreshes_missed_max = 2;
constexpr seconds slow_call_patience{20};

// Who can read the key is a part of the cluster.
uid_t owner_of(const std::string& path) {
  struct stat status {};
  return ::stat(path.c_str(), &status) == 0 ? status.st_uid : 0;
}

class NodeCollector final : public Collector {
 public:
  NodeCollector(cli::Remote& remote, const cli::Config& config, const cli::NodeConfig& node)
      : remote_(remote),
        cluster_(config.cluster_id),
        node_(node),
        config_(config),
        trusted_(owner_of(config.key_file)),
        labels_(Labels().with("cluster", config.cluster_name)) {
    expected_[{map::is_host(node.id) ? ServiceKind::client : ServiceKind::beacon, node.id, 1}];
    if (node.mgmt) expected_[mgmt()];
    for (const auto& [instance, server] : node.servers)
      expected_[{ServiceKind::server, node.id, instance}];
    remote.timeout = std::min<milliseconds>(remote.timeout, slow_call_patience);
  }

  ~NodeCollector() override {
    {
      const std::lock_guard lock(mutex_);
      is_ending_ = true;
    }
    woken_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  void keep_reading(milliseconds refresh) override {
    if (!node_.mgmt) return;
    slow_age_max_ = refreshes_missed_max * refresh + slow_call_patience;
    threads_.emplace_back([this] { keep(Part::cluster, cluster_refresh); });
    for (const Part part : {Part::space, Part::care})
      threads_.emplace_back([this, part, refresh] { keep(part, refresh); });
  }

  Status read_once(Parts parts) override {
    if (!is_active()) return {};
    Status first;
    for (const Part part : {Part::care, Part::space, Part::cluster}) {
      const Status status = parts.has(part) ? read(part) : Status();
      if (first.ok()) first = status;
    }
    return first;
  }

  std::string scrape(Parts parts, Dialect dialect) override {
    const LocalServices services = ask(parts.has(Part::local));
    Samples own;
    if (parts.has(Part::local)) {
      const Labels node = labels_.with("node", node_.id);
      own = local_samples(node, cluster_, services);
      const health::Sheet sheet = health::read_sheet(health::sheet_path(cluster_, node_.id));
      add_drives(own, node, sheet, health::boot_ms());
    }
    std::vector<const Samples*> all{&own};
    const meter::ServiceFigures management = management_of(services);
    if (management.is_active != 0 && parts.has(Part::cluster))
      own.add(Metric::quorum, labels_, management.has_quorum);
    std::map<Part, Reading> readings;
    if (management.is_active != 0 && management.has_quorum != 0) {
      const std::lock_guard lock(mutex_);
      readings = readings_;
    }
    for (const auto& [part, reading] : readings) {
      const auto age = Steady::now() - reading.ended;
      if (age > (part == Part::cluster ? cluster_age_max : slow_age_max_)) continue;
      if (parts.has(part)) all.push_back(reading.samples.get());
      if (parts.has(Part::cluster) && part != Part::cluster)
        own.add(Metric::part_age_seconds, labels_.with("part", part_text(part)),
                static_cast<double>(std::chrono::floor<milliseconds>(age).count()) / 1e3);
    }
    return exposition(all, dialect);
  }

 private:
  struct Reading {
    std::shared_ptr<const Samples> samples;
    Steady::time_point ended;
  };

  ServiceId mgmt() const { return {ServiceKind::mgmt, node_.id, 1}; }

  // All services, or management alone.
  LocalServices ask(bool all) {
    std::vector<meter::Answer> answers = meter::ask_services(
        cluster_, all ? meter::possible_services(node_.id) : std::vector{mgmt()}, trusted_,
        service_patience);
    const std::lock_guard lock(mutex_);
    LocalServices services = expected_;
    for (meter::Answer& answer : answers) {
      LocalService& service = services[answer.service];
      if (!answer.snapshot) continue;
      service.is_target = answer.snapshot->service.is_target != 0;
      service.snapshot = std::move(answer.snapshot);
      // sp-attach comes and goes; a service that was here is missed.
      if (meter::name_of(answer.service, service.is_target).kind != "attach")
        expected_[answer.service].is_target = service.is_target;
    }
    return services;
  }

  meter::ServiceFigures management_of(const LocalServices& services) const {
    const auto found = services.find(mgmt());
    if (found == services.end() || !found->second.snapshot) return {};
    return found->second.snapshot->service;
  }

  bool is_active() {
    const meter::ServiceFigures management = management_of(ask(false));
    return management.is_active != 0 && management.has_quorum != 0;
  }

  Result<Samples> fetch(Part part) {
    if (part == Part::care) {
      SP_TRY(const check::CareFacts facts, check::look_at_care(remote_));
      return care_samples(labels_, facts);
    }
    // The token file is read each time, because the token may have been replaced.
    SP_TRY(api::ClientOptions options, cli::own_api_options(config_, node_));
    options.timeout = part == Part::cluster ? cluster_age_max / 2 : slow_call_patience;
    api::Client own(std::move(options));
    if (part == Part::space) {
      SP_TRY(const api::Value space, own.get("SpSpaceFigures"));
      SP_TRY(const api::Value templates, own.get("VolumeTemplatesStatus"));
      return space_samples(labels_, space, templates);
    }
    SP_TRY(const api::Value status, own.get("SpFigures"));
    if (!status["figures"]["active"].boolean_or_false())
      return Error(Code::transient, "management has ceased to be active on this node");
    return cluster_samples(labels_, status);
  }

  Status read(Part part) {
    auto samples = fetch(part);
    if (!samples.ok())
      return std::move(samples).error().with(fmt::format("part {}", part_text(part)));
    Reading reading{std::make_shared<const Samples>(std::move(*samples)), Steady::now()};
    const std::lock_guard lock(mutex_);
    std::swap(readings_[part], reading);
    return {};
  }

  void keep(Part part, milliseconds refresh) {
    Status last;
    for (milliseconds pause{0}; wait(pause);) {
      pause = cluster_refresh;
      if (!is_active()) continue;
      const Status status = read(part);
      if (!status.ok() && last.ok()) fmt::print(stderr, "sp-stat: {}\n", status.error().message());
      last = status;
      pause = status.ok() ? refresh : std::min<milliseconds>(refresh, retry_after_max);
    }
  }

  // False: it is to end.
  bool wait(milliseconds pause) {
    std::unique_lock lock(mutex_);
    return !woken_.wait_for(lock, pause, [this] { return is_ending_; });
  }

  cli::Remote& remote_;
  const ClusterId cluster_;
  const cli::NodeConfig node_;
  const cli::Config config_;
  const uid_t trusted_;
  const Labels labels_;
  milliseconds slow_age_max_ = std::chrono::minutes(10);
  std::mutex mutex_;  // of the next three
  LocalServices expected_;
  std::map<Part, Reading> readings_;
  bool is_ending_ = false;
  std::condition_variable woken_;
  std::vector<std::thread> threads_;
};

}  // namespace

Result<std::unique_ptr<Collector>> Collector::make(cli::Remote& remote) {
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  if (node.mgmt) SP_CHECK(cli::checked(cli::own_api_options(config, node)));
  return std::unique_ptr<Collector>(std::make_unique<NodeCollector>(remote, config, node));
}

}  // namespace sp::stats
