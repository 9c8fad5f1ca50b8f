#include "access/attach/threads_linux.h"

#include <algorithm>
#include <condition_variable>

#include "cluster/wire/handshake.h"
#include "platform/base/client_id.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {

namespace {

constexpr io::Duration load_interval = std::chrono::seconds(5);
// A volume counts as this share of a CPU, so that many new volumes do not all go to one thread.
constexpr uint64_t volume_load_ns = load_interval.count() / 20;
// A Worker can stall on a swapped page of a guest. Its previous figures are used then.
constexpr auto figures_patience = std::chrono::milliseconds(50);

class Unopened final : public client::BlockDevice {
 public:
  Unopened(const client::VolumeOptions& the_options, Callback<void()> on_fenced)
      : options(the_options), fenced(std::move(on_fenced)) {}
  bool read_only() const override { return options.read_only; }
  uint64_t size_bytes() const override { SP_UNREACHABLE(); }
  void read(uint64_t, MutableBytes, Done) override { SP_UNREACHABLE(); }
  void write(uint64_t, Bytes, Done) override { SP_UNREACHABLE(); }
  void write_zeroes(uint64_t, uint64_t, Done) override { SP_UNREACHABLE(); }
  void discard(uint64_t, uint64_t, Done) override { SP_UNREACHABLE(); }
  void flush(Done) override { SP_UNREACHABLE(); }

  client::VolumeOptions options;
  Callback<void()> fenced;
};

void add_report(member::Report& sum, const member::Report& part) {
  for (const ServiceId server : part.unreachable) {
    if (std::count(sum.unreachable.begin(), sum.unreachable.end(), server) == 0)
      sum.unreachable.push_back(server);
  }
  for (const auto& waiting : part.requests_waiting) sum.requests_waiting.push_back(waiting);
  wire::RequestNews& requests = sum.news.requests;
  const uint64_t count = requests.count + part.news.requests.count;
  for (const wire::OpenRequest& request : part.news.requests.oldest) {
    if (auto* const row = requests.add(static_cast<int64_t>(request.age_us) * 1000)) *row = request;
  }
  requests.count = count;
  requests.is_told = true;
}

void add_latencies(meter::Latencies& sum, const meter::Latencies& part) {
  for (size_t i = 0; i < sum.buckets.size(); ++i) sum.buckets[i] += part.buckets[i];
  sum.sum_ns += part.sum_ns;
}

}  // namespace

struct Threads::Lane {
  std::set<VolumeId> volumes;
  bool has_map = false;
  uint64_t cpu_ns = 0, recent_cpu_ns = 0;
  uint64_t load() const { return recent_cpu_ns + volumes.size() * volume_load_ns; }

  std::mutex mutex;  // for the figures, which the Worker writes
  std::condition_variable answered;
  bool is_asked = false;
  member::Report report;
  meter::Snapshot snapshot;

  std::unique_ptr<Worker> worker;  // last: it uses the others
};

class Threads::Forwarder final : public Driver {
 public:
  Forwarder(Threads& threads, size_t index, Way way)
      : threads_(threads), index_(index), way_(way) {}
  Way way() const override { return way_; }

  std::vector<uint64_t> left_behind() override {
    std::vector<uint64_t> ids;
    threads_.lanes_.front()->worker->call(
        [&](Worker::Parts& parts) { ids = parts.drivers[index_]->left_behind(); });
    return ids;
  }
  void create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
              Created created) override {
    serve(&Driver::create, spec, static_cast<Unopened&>(*device), std::move(created));
  }
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override {
    serve(&Driver::take_over, spec, static_cast<Unopened&>(*device), std::move(created));
  }
  void destroy(uint64_t id, bool force, Done done) override {
    const auto volume = static_cast<VolumeId>(id);
    const auto ended = on_main([this, volume, done = std::move(done)](Status status) mutable {
      if (status.ok()) threads_.served_.erase(volume);
      done.call_once(std::move(status));
    });
    threads_.lane_of(volume).worker->post([index = index_, id, force, ended](Worker::Parts& parts) {
      parts.drivers[index]->destroy(id, force, ended);
    });
  }
  void resized(uint64_t id, Done done) override {
    Lane& lane = threads_.lane_of(static_cast<VolumeId>(id));
    lane.worker->post([index = index_, id, ended = on_main(std::move(done))](Worker::Parts& parts) {
      parts.drivers[index]->resized(id, ended);
    });
  }
  void rest(Callback<void()> done) override {
    const auto rested = on_main([left = threads_.lanes_.size(), done = std::move(done)]() mutable {
      if (--left == 0) done.call_once();
    });
    for (const auto& lane : threads_.lanes_) {
      lane->worker->post(
          [index = index_, rested](Worker::Parts& parts) { parts.drivers[index]->rest(rested); });
    }
  }

 private:
  // A Worker calls this, and `function` then runs on the main thread with the same arguments.
  template <class Function>
  struct OnMain {
    Threads* threads;
    std::shared_ptr<Function> function;

    template <class... Arguments>
    void operator()(Arguments... arguments) const {
      auto values = std::make_unique<std::tuple<Arguments...>>(std::move(arguments)...);
      threads->main_.post_from_other_thread(
          threads->lifetime_.guard([kept = function, values = std::move(values)] {
            std::apply(*kept, std::move(*values));
          }));
    }
  };
  template <class Function>
  OnMain<Function> on_main(Function function) {
    return {&threads_, std::make_shared<Function>(std::move(function))};
  }

  void serve(decltype(&Driver::create) how, const DeviceSpec& spec, Unopened& unopened,
             Created created) {
    const client::VolumeOptions options = unopened.options;
    const auto fenced = on_main(std::move(unopened.fenced));
    const auto ended =
        on_main([this, options, created = std::move(created)](Result<std::string> node) mutable {
          if (!node.ok()) threads_.served_.erase(options.volume);
          created.call_once(std::move(node));
        });
    threads_.served_.insert(options.volume);
    Lane& lane = threads_.lane_of(options.volume);
    const std::vector<map::Change> no_changes;
    threads_.send_map(lane, &no_changes);
    lane.worker->post([index = index_, how, spec, options, fenced, ended](Worker::Parts& parts) {
      Driver& driver = *parts.drivers[index];
      (driver.*how)(spec, parts.volumes.open(parts.map, options, fenced), ended);
    });
  }

  Threads& threads_;
  const size_t index_;
  const Way way_;
};

Threads::Threads(io::RealHost& main, ClientId client)
    : main_(main), client_(client), load_timer_(main.host().reactor) {}
Threads::~Threads() = default;

Result<std::unique_ptr<Threads>> Threads::start(io::RealHost& main, WorkerOptions options,
                                                uint32_t count, const std::vector<uint32_t>& cpus) {
  SP_ASSERT(count >= 1 && count <= limits::lanes_max && (cpus.empty() || cpus.size() >= count));
  const ServiceId self = options.self.service;
  std::unique_ptr<Threads> threads(new Threads(main, client_of(self.node, self.instance)));
  std::vector<Way> first_ways;
  for (uint32_t index = 0; index < count; ++index) {
    options.self.lane = static_cast<uint8_t>(index);
    if (!cpus.empty()) options.cpu = cpus[index];
    Lane& lane = *threads->lanes_.emplace_back(std::make_unique<Lane>());
    SP_TRY(lane.worker, Worker::start(main.host().log, options));
    std::vector<Way> ways;
    lane.worker->call([&](Worker::Parts& parts) {
      for (const auto& driver : parts.drivers) ways.push_back(driver->way());
    });
    if (index == 0) first_ways = ways;
    if (ways != first_ways)
      return Error(Code::transient, "a kernel module has changed during the start: start again");
  }
  threads->measure_load();
  return threads;
}

Drivers Threads::drivers() {
  Drivers forwarders;
  lanes_.front()->worker->call([&](Worker::Parts& parts) {
    for (const auto& driver : parts.drivers)
      forwarders.push_back(std::make_unique<Forwarder>(*this, forwarders.size(), driver->way()));
  });
  return forwarders;
}

std::unique_ptr<client::BlockDevice> Threads::open(const member::View& view,
                                                   const client::VolumeOptions& options,
                                                   Callback<void()> fenced) {
  view_ = &view;
  return std::make_unique<Unopened>(options, std::move(fenced));
}

Threads::Lane& Threads::lane_of(VolumeId volume) {
  const bool may_spread =
      view_ != nullptr && view_->map().cluster.feature_level >= wire::level_of_lanes;
  Lane* least_busy = lanes_.front().get();
  for (const auto& lane : lanes_) {
    if (lane->volumes.contains(volume)) return *lane;
    if (may_spread && lane->load() < least_busy->load()) least_busy = lane.get();
  }
  least_busy->volumes.insert(volume);
  return *least_busy;
}

void Threads::measure_load() {
  for (const auto& lane : lanes_) {
    const uint64_t before = std::exchange(lane->cpu_ns, lane->worker->cpu_ns());
    lane->recent_cpu_ns = lane->cpu_ns - before;
  }
  load_timer_.arm(load_interval, [this] { measure_load(); });
}

void Threads::map_changed(const member::View& view, const std::vector<map::Change>& changes) {
  view_ = &view;
  for (const auto& lane : lanes_) {
    std::erase_if(lane->volumes, [&](VolumeId id) {
      return !served_.contains(id) && view.map().attachment(id, client_) == nullptr;
    });
    send_map(*lane, changes.empty() ? nullptr : &changes);
  }
}

void Threads::send_map(Lane& lane, const std::vector<map::Change>* changes) {
  if (!std::exchange(lane.has_map, true)) changes = nullptr;
  const auto update =
      std::make_shared<MapCopy::Update>(MapCopy::update(*view_, changes, lane.volumes, client_));
  lane.worker->post([update](Worker::Parts& parts) {
    parts.map.apply(std::move(*update));
    parts.volumes.map_changed(parts.map, {});
  });
}

void Threads::collect(bool with_snapshot) {
  std::vector<Lane*> asked;
  for (const auto& each : lanes_) {
    Lane* const lane = each.get();
    if (const std::lock_guard lock(lane->mutex); std::exchange(lane->is_asked, true)) continue;
    asked.push_back(lane);
    lane->worker->post([lane, with_snapshot](Worker::Parts& parts) {
      const std::lock_guard lock(lane->mutex);
      if (with_snapshot)
        parts.volumes.describe(parts.map, lane->snapshot = {});
      else
        lane->report = parts.volumes.report();
      lane->is_asked = false;
      lane->answered.notify_one();
    });
  }
  const auto deadline = std::chrono::steady_clock::now() + figures_patience;
  for (Lane* const lane : asked) {
    std::unique_lock lock(lane->mutex);
    lane->answered.wait_until(lock, deadline, [lane] { return !lane->is_asked; });
  }
}

member::Report Threads::report() {
  collect(false);
  member::Report sum;
  for (const auto& lane : lanes_) {
    const std::lock_guard lock(lane->mutex);
    add_report(sum, lane->report);
  }
  return sum;
}

void Threads::describe(const member::View& /*view*/, meter::Snapshot& snapshot) {
  static_assert(std::tuple_size_v<decltype(snapshot.service.thread_cpu_ns)> == limits::lanes_max);
  collect(true);
  meter::ServiceFigures& sum = snapshot.service;
  std::map<uint64_t, meter::Snapshot::Volume> volumes;
  for (const auto& lane : lanes_) {
    const std::lock_guard lock(lane->mutex);
    const meter::ServiceFigures& part = lane->snapshot.service;
    sum.thread_cpu_ns[sum.threads++] = lane->worker->cpu_ns();
    sum.messages_garbled += part.messages_garbled;
    for (size_t network = 0; network < limits::networks_max; ++network) {
      sum.network_bytes_sent[network] += part.network_bytes_sent[network];
      sum.network_bytes_received[network] += part.network_bytes_received[network];
    }
    sum.path_moves += part.path_moves;
    sum.segments_resent += part.segments_resent;
    sum.bytes_read += part.bytes_read;
    sum.bytes_written += part.bytes_written;
    add_latencies(sum.read_latencies, part.read_latencies);
    add_latencies(sum.write_latencies, part.write_latencies);
    // Another thread may still have the counters of an earlier attachment.
    for (const meter::Snapshot::Volume& volume : lane->snapshot.volumes) {
      meter::Snapshot::Volume& kept = volumes[volume.figures.volume];
      if (std::tie(volume.figures.is_open, volume.figures.since_ms) >=
          std::tie(kept.figures.is_open, kept.figures.since_ms))
        kept = volume;
    }
  }
  for (auto& [id, volume] : volumes) snapshot.volumes.push_back(std::move(volume));
}

}  // namespace sp::attach
