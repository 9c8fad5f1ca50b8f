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
  Unopened(bool only_reads, Callback<void()> on_fenced)
      : is_read_only(only_reads), fenced(std::move(on_fenced)) {}
  bool read_only() const override { return is_read_only; }
  uint64_t size_bytes() const override { SP_UNREACHABLE(); }
  void read(uint64_t, MutableBytes, Done) override { SP_UNREACHABLE(); }
  void write(uint64_t, Bytes, Done) override { SP_UNREACHABLE(); }
  void write_zeroes(uint64_t, uint64_t, Done) override { SP_UNREACHABLE(); }
  void discard(uint64_t, uint64_t, Done) override { SP_UNREACHABLE(); }
  void flush(Done) override { SP_UNREACHABLE(); }

  bool is_read_only;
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

}  // namespace

struct Threads::Lane {
  uint8_t number = 0;
  std::set<DeviceId> volumes;
  std::set<ClusterId> has_map;
  uint64_t cpu_ns = 0, recent_cpu_ns = 0;
  uint64_t load() const { return recent_cpu_ns + volumes.size() * volume_load_ns; }

  std::mutex mutex;  // for the figures, which the Worker writes
  std::condition_variable answered;
  bool is_asked = false;
  std::map<ClusterId, member::Report> reports;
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
    const auto volume = static_cast<DeviceId>(id);
    const auto ended = on_main([this, volume, done = std::move(done)](Status status) mutable {
      if (status.ok()) threads_.served_.erase(volume);
      done.call_once(std::move(status));
    });
    threads_.lane_of(volume).worker->post([index = index_, id, force, ended](Worker::Parts& parts) {
      parts.drivers[index]->destroy(id, force, ended);
    });
  }
  void abandon(uint64_t id, Done done) override {
    Lane& lane = threads_.lane_of(static_cast<DeviceId>(id));
    lane.worker->post([index = index_, id, ended = on_main(std::move(done))](Worker::Parts& parts) {
      parts.drivers[index]->abandon(id, ended);
    });
  }
  void resized(uint64_t id, Done done) override {
    Lane& lane = threads_.lane_of(static_cast<DeviceId>(id));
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
    const auto device = static_cast<DeviceId>(spec.id);
    const auto opened = threads_.opened_.find(device);
    const auto fenced = on_main(std::move(unopened.fenced));
    const auto ended =
        on_main([this, device, created = std::move(created)](Result<std::string> node) mutable {
          if (!node.ok()) threads_.served_.erase(device);
          created.call_once(std::move(node));
        });
    if (opened == threads_.opened_.end())
      return ended(Result<std::string>(Error(Code::closed, "it was detached meanwhile")));
    threads_.served_.insert(device);
    Lane& lane = threads_.lane_of(device);
    const std::vector<map::Change> no_changes;
    threads_.send_map(lane, opened->second.owner, &no_changes);
    lane.worker->post([index = index_, how, spec, cluster = opened->second.owner.self.cluster,
                       options = opened->second.options, device, fenced,
                       ended](Worker::Parts& parts) {
      Driver& driver = *parts.drivers[index];
      const Owner& owner = parts.clusters.at(cluster).owner;
      (driver.*how)(spec, parts.volumes.open(owner, device, options, fenced), ended);
    });
  }

  Threads& threads_;
  const size_t index_;
  const Way way_;
};

Threads::Threads(io::RealHost& main) : main_(main), load_timer_(main.host().reactor) {}
Threads::~Threads() = default;

Result<std::unique_ptr<Threads>> Threads::start(io::RealHost& main, WorkerOptions options,
                                                uint32_t count, const std::vector<uint32_t>& cpus) {
  SP_ASSERT(count >= 1 && count <= limits::lanes_max && (cpus.empty() || cpus.size() >= count));
  std::unique_ptr<Threads> threads(new Threads(main));
  std::vector<Way> first_ways;
  for (uint32_t index = 0; index < count; ++index) {
    options.lane = static_cast<uint8_t>(index);
    if (!cpus.empty()) options.cpu = cpus[index];
    Lane& lane = *threads->lanes_.emplace_back(std::make_unique<Lane>());
    lane.number = options.lane;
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

std::unique_ptr<client::BlockDevice> Threads::open(const Owner& owner, DeviceId device,
                                                   const client::VolumeOptions& options,
                                                   Callback<void()> fenced) {
  opened_.insert_or_assign(device, Opened{owner, options});
  return std::make_unique<Unopened>(options.read_only, std::move(fenced));
}

void Threads::follow(const Owner& owner, DeviceId device, const client::VolumeOptions& options) {
  opened_.insert_or_assign(device, Opened{owner, options});
  if (!served_.contains(device)) return;
  Lane& lane = lane_of(device);
  const std::vector<map::Change> no_changes;
  send_map(lane, owner, &no_changes, device);
}

void Threads::give_up(DeviceId device) {
  if (served_.contains(device))
    lane_of(device).worker->post([device](Worker::Parts& parts) { parts.volumes.give_up(device); });
  else
    opened_.erase(device);
}

Threads::Lane& Threads::lane_of(DeviceId volume) {
  Lane* least_busy = lanes_.front().get();
  for (const auto& lane : lanes_) {
    if (lane->volumes.contains(volume)) return *lane;
    if (lane->load() < least_busy->load()) least_busy = lane.get();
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

void Threads::map_changed(const Owner& owner, const std::vector<map::Change>& changes) {
  const map::Map& map = owner.view->map();
  const ClientId client = client_of(owner.self.service.node, owner.self.service.instance);
  std::erase_if(opened_, [&](const auto& entry) {
    const VolumeId serial = entry.second.options.volume;
    return entry.second.owner.self.cluster == owner.self.cluster &&
           !served_.contains(entry.first) && map.attachment(serial, client) == nullptr &&
           !map.forwards.contains({serial, client});
  });
  for (const auto& lane : lanes_) {
    std::erase_if(lane->volumes,
                  [this](DeviceId id) { return !served_.contains(id) && !opened_.contains(id); });
    send_map(*lane, owner, changes.empty() ? nullptr : &changes);
  }
}

// The follower changes over in the same turn. Else it could find its former attachment missing in
// this map, if the volume has come back to the same cluster.
void Threads::send_map(Lane& lane, const Owner& owner, const std::vector<map::Change>* changes,
                       DeviceId follower) {
  if (lane.has_map.insert(owner.self.cluster).second) changes = nullptr;
  std::set<VolumeId> serials;
  for (const DeviceId id : lane.volumes) {
    const auto opened = opened_.find(id);
    if (opened != opened_.end() && opened->second.owner.self.cluster == owner.self.cluster)
      serials.insert(opened->second.options.volume);
  }
  const ClientId client = client_of(owner.self.service.node, owner.self.service.instance);
  const auto update =
      std::make_shared<MapCopy::Update>(MapCopy::update(*owner.view, changes, serials, client));
  const auto options = follower != 0 ? opened_.at(follower).options : client::VolumeOptions();
  lane.worker->post([update, owner, number = lane.number, follower, options](Worker::Parts& parts) {
    Worker::Parts::Cluster& cluster = parts.clusters[owner.self.cluster];
    cluster.map.apply(std::move(*update));
    cluster.owner = {&cluster.map, owner.key, owner.self};
    cluster.owner.self.lane = number;
    if (follower != 0) parts.volumes.follow(cluster.owner, follower, options);
    parts.volumes.map_changed(cluster.owner, {});
  });
}

void Threads::forget(ClusterId owner) {
  std::erase_if(opened_,
                [owner](const auto& entry) { return entry.second.owner.self.cluster == owner; });
  for (const auto& lane : lanes_) {
    lane->has_map.erase(owner);
    lane->worker->post([owner](Worker::Parts& parts) {
      parts.volumes.forget(owner);
      parts.clusters.erase(owner);
    });
  }
}

void Threads::collect(std::optional<ClusterId> report_for) {
  std::vector<Lane*> asked;
  for (const auto& each : lanes_) {
    Lane* const lane = each.get();
    if (const std::lock_guard lock(lane->mutex); std::exchange(lane->is_asked, true)) continue;
    asked.push_back(lane);
    lane->worker->post([lane, report_for](Worker::Parts& parts) {
      const std::lock_guard lock(lane->mutex);
      if (!report_for)
        parts.volumes.describe(lane->snapshot = {});
      else if (const auto known = parts.clusters.find(*report_for); known != parts.clusters.end())
        lane->reports[*report_for] = parts.volumes.report(known->second.owner);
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

member::Report Threads::report(const Owner& owner) {
  collect(owner.self.cluster);
  member::Report sum;
  for (const auto& lane : lanes_) {
    const std::lock_guard lock(lane->mutex);
    add_report(sum, lane->reports[owner.self.cluster]);
  }
  return sum;
}

void Threads::describe(meter::Snapshot& snapshot) {
  static_assert(std::tuple_size_v<decltype(snapshot.service.thread_cpu_ns)> == limits::lanes_max);
  collect(std::nullopt);
  for (const auto& lane : lanes_) {
    const std::lock_guard lock(lane->mutex);
    snapshot.service.thread_cpu_ns[snapshot.service.threads++] = lane->worker->cpu_ns();
    add_figures(snapshot, lane->snapshot);
  }
}

}  // namespace sp::attach
