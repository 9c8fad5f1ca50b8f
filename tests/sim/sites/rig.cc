#include "rig.h"

#include <fmt/format.h>

#include "api/errors.h"
#include "backup/stream/catalogue.h"

namespace sp::sites::test {

using namespace std::chrono_literals;

// One direction, of 20 MB a second.
struct Rig::Wire : std::enable_shared_from_this<Wire> {
  void wake() {
    if (!wants || (bytes.empty() && !ended)) return;
    const size_t size = std::min(into.size(), bytes.size());
    std::copy_n(as_bytes(bytes).begin(), size, into.begin());
    bytes.erase(0, size);
    wants.call_once(size);
  }
  void wake_soon() {
    reader->post([self = shared_from_this()] { self->wake(); });
  }

  io::Reactor* reader = nullptr;
  std::string bytes;
  uint64_t left = UINT64_MAX;
  bool ended = false;
  MutableBytes into;
  Callback<void(Result<size_t>)> wants;
};

namespace {

struct WireSource final : replicate::ByteSource {
  explicit WireSource(std::shared_ptr<Rig::Wire> wire_) : wire(std::move(wire_)) {}
  ~WireSource() override {
    wire->wants.reset();
    wire->ended = true;
  }
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    wire->into = into;
    wire->wants = std::move(done);
    wire->wake_soon();
  }
  std::shared_ptr<Rig::Wire> wire;
};

struct WireSink final : replicate::ByteSink {
  WireSink(io::Reactor& reactor, std::shared_ptr<Rig::Wire> wire_)
      : wire(std::move(wire_)), timer(reactor) {}
  ~WireSink() override {
    wire->ended = true;
    wire->wake_soon();
  }
  void write(Bytes head, Bytes, Callback<void(Status)> done) override {
    written = std::move(done);
    timer.arm(1ms + head.size() * 50ns, [this, head] {
      const size_t size = wire->ended ? 0 : std::min<uint64_t>(head.size(), wire->left);
      wire->bytes.append(as_text(head.first(size)));
      wire->left -= size;
      wire->ended = size < head.size();
      wire->wake_soon();
      written.call_once(wire->ended ? Error(Code::closed, "broken pipe") : Status());
    });
  }
  void write_zeros(uint64_t, Callback<void(Status)>) override { SP_UNREACHABLE(); }
  void finish(Callback<void(Status)>) override { SP_UNREACHABLE(); }
  std::shared_ptr<Rig::Wire> wire;
  io::Timer timer;
  Callback<void(Status)> written;
};

sim::ClusterSetup quiet_setup() {
  sim::ClusterSetup setup;
  setup.volumes = 1;
  setup.management = 2;
  setup.client_nodes = 1;
  setup.sets = 4;
  setup.disk_bytes = 96u << 20;
  setup.work.think_mean = 500ms;
  setup.keep_log = false;
  return setup;
}

Result<api::Value> value_of(const sim::Management::Answer& answer) {
  if (answer.ok()) return answer.data;
  const api::ErrorKind* const kind = api::error_kind(answer.error);
  return Error(kind == nullptr ? Code::timed_out : kind->code, answer.error + ": " + answer.text);
}

struct RigClient final : api::AsyncClient {
  RigClient(Rig& rig_, bool is_receiver_) : rig(rig_), is_receiver(is_receiver_) {}

  Task<Result<api::Value>> send(api::EncodedCall request) override {
    if (rig.overtaking && request.is_post && is_receiver) {
      SP_AWAIT_VALUE(const auto first, insist(*std::exchange(rig.overtaking, std::nullopt)));
      CHECK(first.ok());
    }
    SP_AWAIT_RETURN(insist({request.is_post ? "POST" : "GET", request.path, request.json}));
  }

  // As api::Client does.
  Task<Result<api::Value>> insist(sim::Management::Call request) {
    while (true) {
      auto answer = Task<sim::Management::Answer>::from_callback(
          [&](auto resolve) { rig.cluster.management.call(request, 50, resolve); });
      co_await answer;
      if (answer.value().error != api::names::try_again) co_return value_of(answer.value());
      SP_AWAIT_DONE(Task<>::from_callback([&](auto wake) { rig.cluster.world.at(100ms, wake); }));
    }
  }

  Rig& rig;
  bool is_receiver;
};

}  // namespace

Rig::Rig(uint64_t seed) : cluster(seed, quiet_setup()) {
  REQUIRE_EQ(cluster.start(), "");
  uint8_t instance = 40;
  for (Process* process : {&sender, &receiver, &looker}) {
    process->host = &cluster.world.add_host("sites", cluster.nodes.back().ip);
    process->instance = instance++;
    join(*process);
  }
  set_site("rome", "");
  set_site("berlin", "accept = *");
  const Pairs policies = {
      {care::config_key,
       "[volumecare]\nmode = primary\nremote = rome\n[policy:gold]\nevery = 15m\n"
       "last = 3\nobjective = 30m\n[template:*]\npolicy = no\n"}};
  REQUIRE(wait(looker.home->write_bucket(care::config_bucket, policies)).ok());
}

Rig::~Rig() {
  running.cancel();
  caller.reset();
  server.reset();
}

void Rig::join(Process& process) {
  client::StandaloneOptions options = cluster.standalone_options(cluster.nodes.back().id);
  options.instance = process.instance;
  options.timeout = 60s;
  process.client = std::make_unique<RigClient>(*this, &process == &receiver);
  process.home = wait(Home::join(process.host->host(), options, *process.client)).value();
}

Status Rig::call(const std::string& path, const std::string& json) {
  auto status = wait(looker.home->change({path, true, json}));
  settle();
  return status;
}

void Rig::set_site(const std::string& name, const std::string& lines) {
  const Pairs site = {
      {name, fmt::format("[site:{}]\nid = {}\n{}\n", name, looker.home->id(), lines)}};
  REQUIRE(wait(looker.home->write_bucket(api::sites_bucket, site)).ok());
}

void Rig::create(const std::string& volume, uint64_t blocks, const char* template_name) {
  REQUIRE(call("VolumeCreate", fmt::format(R"({{"name":"{}","template":"{}","size":{}}})", volume,
                                           template_name, blocks * block))
              .ok());
  contents_[volume].resize(blocks);
}

std::unique_ptr<Attached> Rig::attach(const std::string& name, map::Rights rights) {
  return wait(looker.home->attach(find(name)->id, rights)).value();
}

void Rig::write(const std::string& volume, uint64_t first, uint64_t count, uint8_t value) {
  Content& content = contents_.at(volume);
  if (first >= content.size()) return;
  count = std::min(count, content.size() - first);
  std::fill_n(content.begin() + static_cast<ptrdiff_t>(first), count, value);
  const auto attached = attach(volume, map::Rights::read_write);
  const std::vector<std::byte> bytes(count * block, std::byte{value});
  REQUIRE(wait(Task<Status>::from_callback([&](auto done) {
            value == 0 ? attached->device().discard(first * block, bytes.size(), done)
                       : attached->device().write(first * block, bytes, done);
          })).ok());
}

void Rig::resize(const std::string& volume, uint64_t blocks) {
  REQUIRE(call("VolumeUpdate/" + volume,
               fmt::format(R"({{"size":{},"shrinkOk":true}})", blocks * block))
              .ok());
  contents_.at(volume).resize(blocks);
}

std::string Rig::take(const std::string& entity, const std::vector<std::string>& volumes,
                      int age_s) {
  const std::string slot = fmt::format("p{}", ++points_);
  api::Json json;
  json.begin_object().key("volumes").begin_array();
  for (const std::string& volume : volumes) {
    contents_[volume + "@" + slot] = contents_.at(volume);
    json.begin_object().put("volume", volume).put("name", volume + "@" + slot);
    put_pairs(json, "tags",
              {{care::tag::entity, care::entity_tag(entity)},
               {care::tag::slot, slot},
               {care::tag::time, std::to_string(looker.home->now_s() - age_s)},
               {care::tag::of, std::to_string(volumes.size())},
               {care::tag::volume, volume},
               {care::tag::policy, "gold"}});
    json.end_object();
  }
  REQUIRE(call("VolumesGroupSnapshot", json.end_array().end_object().take()).ok());
  return slot;
}

void Rig::remove(const std::string& snapshot) { REQUIRE(call("SnapshotDelete/" + snapshot).ok()); }

void Rig::retain() {
  for (const auto& [id, series] : own_points(map()))
    for (const care::Point& point : series)
      if (&point != &series.front() && !point.has_tag(std::string(api::site_tag::base) + "rome"))
        for (const care::Row& row : point.snapshots) (void)call("SnapshotDelete/" + row.name);
}

void Rig::hang_up() {
  running.cancel();
  caller.reset();
  settle();
  server.reset();
  settle();
}

Status Rig::connect(uint64_t breaks_after) {
  hang_up();
  const auto there = std::make_shared<Wire>(), back = std::make_shared<Wire>();
  there->reader = receiver.host;
  there->left = breaks_after;
  back->reader = sender.host;
  server.emplace(
      *receiver.home, "berlin",
      Pipes{std::make_unique<WireSource>(there), std::make_unique<WireSink>(*receiver.host, back)});
  server->session().when_done([back] {
    back->ended = true;
    back->wake_soon();
  });
  SP_TRY(api::Site site, wait(sender.home->read_site("rome")));
  caller.emplace(
      *sender.home, std::move(site),
      Pipes{std::make_unique<WireSource>(back), std::make_unique<WireSink>(*sender.host, there)});
  return wait(caller->hello());
}

void Rig::start(RunOptions options) { running = send_backlog(*caller, std::move(options)); }

Report Rig::finish() {
  REQUIRE(cluster.world.run_until([this] { return running.is_done(); }, 20min));
  settle();
  return running.value();
}

Report Rig::run(uint64_t breaks_after) {
  if (Status connected = connect(breaks_after); !connected.ok()) return {{}, std::move(connected)};
  start();
  return finish();
}

void Rig::kill(Process& process) {
  process.host->kill(io::SimHost::Death::process);
  if (&process == &sender) {
    running = Report();
    caller.reset();
  } else {
    server.reset();
  }
  process.home.reset();
  process.host->restart();
  join(process);
}

size_t Rig::landings() {
  return static_cast<size_t>(std::count_if(
      map().volumes.begin(), map().volumes.end(),
      [](const auto& row) { return row.second.tags.contains(replicate::token_tag); }));
}

void Rig::check_arrived() {
  const auto is_new = [this](const map::Volume& row) {
    return row.tags.contains(care::tag::from) && checked_.insert(row.id).second;
  };
  for (const auto& [id, series] : points_in(map(), is_new)) {
    for (const care::Point& point : series) {
      REQUIRE_MESSAGE(point.whole(), point.slot);
      for (const care::Row& row : point.snapshots) {
        const Content& wanted = contents_.at(row.name.substr(row.name.find(':') + 1));
        REQUIRE_EQ(row.size_bytes, wanted.size() * block);
        std::vector<std::byte> bytes(row.size_bytes), one(block);
        const auto attached = attach(row.name, map::Rights::read_only);
        REQUIRE(wait(Task<Status>::from_callback([&](auto done) {
                  attached->device().read(0, bytes, done);
                })).ok());
        for (size_t i = 0; i < wanted.size(); ++i) {
          std::memset(one.data(), wanted[i], block);
          if (std::memcmp(one.data(), &bytes[i * block], block) != 0)
            FAIL("block " << i << " of " << row.name << " is not what was sent");
        }
      }
    }
  }
  settle();
}

}  // namespace sp::sites::test
