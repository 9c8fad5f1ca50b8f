#include "tools/stats/live_load_linux.h"

#include "cluster/meter/outlet_linux.h"
#include "tools/stats/collector_linux.h"
#include "tools/stats/parts.h"
#include "tools/stats/sources_linux.h"

namespace sp::stats {

namespace {

constexpr std::chrono::seconds live_patience{1}, live_sources_fresh_for{30}, live_idle_max{120};

int64_t live_time_ms() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(since).count();
}

// The services of a demo cluster run on this computer as one user, so they need no sp-stat.
Result<std::vector<Sample>> ask_on_this_computer(ClusterId cluster, NodeId node) {
  LocalServices services;
  for (meter::Answer& answer :
       meter::ask_services(cluster, meter::possible_services(node), 0, service_patience)) {
    if (!answer.snapshot) return Error(Code::unreachable, "a service does not answer");
    services[answer.service].is_target = answer.snapshot->service.is_target != 0;
    services[answer.service].snapshot = std::move(answer.snapshot);
  }
  if (!services.contains({ServiceKind::beacon, node, 1}))
    return Error(Code::unreachable, "they run on another computer, or as other users");
  const Samples samples = local_samples(Labels().with("node", node), cluster, services);
  return parse_exposition(exposition({&samples}, Dialect::prometheus));
}

}  // namespace

LiveLoad::~LiveLoad() {
  {
    const std::lock_guard lock(mutex_);
    is_ending_ = true;
  }
  woken_.notify_all();
  if (thread_.joinable()) thread_.join();
}

meter::LiveCurve LiveLoad::curve(const std::string& what, const std::string& subject) {
  const std::lock_guard lock(mutex_);
  asked_ = Clock::now();
  if (!std::exchange(is_running_, true)) {
    if (thread_.joinable()) thread_.join();
    thread_ = std::thread([this] { keep_scraping(); });
  }
  return history_.curve(what, subject, live_time_ms());
}

// After false, the thread must not take the mutex again.
bool LiveLoad::is_wanted_after(Clock::duration pause) {
  std::unique_lock lock(mutex_);
  woken_.wait_for(lock, pause, [this] { return is_ending_; });
  is_running_ = !is_ending_ && Clock::now() - asked_ < live_idle_max;
  if (!is_running_) history_ = LoadHistory();
  return is_running_;
}

void LiveLoad::keep_scraping() {
  std::vector<Source> sources, hosts;
  std::optional<Clock::time_point> listed;
  Clock::duration pause{};
  while (is_wanted_after(pause)) {
    if (!listed || Clock::now() - *listed >= live_sources_fresh_for) {
      // Nodes are added without a restart of this service.
      if (auto config = cli::load_config(config_.path); config.ok()) config_.nodes = config->nodes;
      if (auto found = host_sources(config_, own_); found.ok()) hosts = std::move(*found);
      sources = node_sources(config_, own_);
      std::ranges::copy_if(hosts, std::back_inserter(sources), &Source::is_up);
      listed = Clock::now();
    }
    const Clock::time_point begun = Clock::now();
    scrape(sources);
    // A large cluster is scraped less often.
    const Clock::duration took = Clock::now() - begun;
    pause = std::max(std::chrono::seconds(meter::LiveCurve::step_s) - took, 2 * took);
  }
}

void LiveLoad::scrape(const std::vector<Source>& sources) {
  std::vector<std::string> silent;
  const int64_t begun_ms = live_time_ms();
  const auto take = [&](const Source& source, const api::HttpAnswer& answer) {
    auto samples = samples_of(config_, source, answer);
    if (!samples.ok() && config_.nodes.contains(source.id))
      samples = ask_on_this_computer(config_.cluster_id, source.id);
    const std::lock_guard lock(mutex_);
    if (samples.ok())
      history_.add(source.id, *samples, begun_ms);
    else
      silent.push_back(source.name);
    return !is_ending_;
  };
  ask_sources(sources, local_metrics_question(live_patience), take);
  const std::lock_guard lock(mutex_);
  history_.end_round(std::move(silent), live_time_ms());
}

}  // namespace sp::stats
