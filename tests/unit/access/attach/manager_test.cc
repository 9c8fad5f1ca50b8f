#include <doctest/doctest.h>
#include <stdlib.h>

#include <chrono>
#include <filesystem>
#include <set>

#include "access/attach/device.h"
#include "access/client/memory_device.h"
#include "platform/io/sim/world.h"

using namespace sp;
using namespace sp::attach;
using namespace std::chrono_literals;

namespace {

// What the fake driver did, and what it shall do; outlives it, as a kernel would.
struct Kernel {
  std::set<uint64_t> devices;
  std::vector<std::string> calls;
  bool in_use = false;
  bool broken = false;
  Code failure = Code::io;  // while it is broken
  bool stuck = false;       // a device cannot be abandoned
};

class FakeDriver final : public Driver {
 public:
  FakeDriver(io::Host& host, Way way, Kernel& kernel) : host_(host), way_(way), kernel_(kernel) {}
  Way way() const override { return way_; }
  void create(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
              Created created) override {
    make("create", spec, std::move(device), std::move(created));
  }
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override {
    make("take over", spec, std::move(device), std::move(created));
  }
  std::vector<uint64_t> left_behind() override {
    return {kernel_.devices.begin(), kernel_.devices.end()};
  }
  void destroy(uint64_t id, bool force, Done done) override {
    kernel_.calls.push_back((force ? "force " : "destroy ") + std::to_string(id));
    const bool refused = kernel_.in_use && !force;
    if (!refused) kernel_.devices.erase(id);
    answer(refused ? Status(Error(Code::refused, "in use")) : ok_status(), std::move(done));
  }
  void abandon(uint64_t id, Done done) override {
    kernel_.calls.push_back("abandon " + std::to_string(id));
    if (!kernel_.stuck) kernel_.devices.erase(id);
    answer(kernel_.stuck ? Status(Error(Code::io, "stuck")) : ok_status(), std::move(done));
  }
  void resized(uint64_t id, Done done) override {
    kernel_.calls.push_back("resized " + std::to_string(id));
    answer(ok_status(), std::move(done));
  }

 private:
  void make(const std::string& verb, const DeviceSpec& spec,
            std::unique_ptr<client::BlockDevice> device, Created created) {
    kernel_.calls.push_back(verb + " " + std::to_string(spec.id) + (spec.read_only ? " ro" : ""));
    if (!kernel_.broken) {
      kernel_.devices.insert(spec.id);
      devices_.push_back(std::move(device));
    }
    host_.reactor.post([this, id = spec.id, kept = std::make_unique<Created>(std::move(created))] {
      if (kernel_.broken)
        kept->call_once(Error(kernel_.failure, "broken"));
      else
        kept->call_once("/dev/fake" + std::to_string(id));
    });
  }
  void answer(Status status, Done done) {
    host_.reactor.post(
        [status = std::make_unique<Status>(std::move(status)),
         kept = std::make_unique<Done>(std::move(done))] { kept->call_once(std::move(*status)); });
  }
  io::Host& host_;
  Way way_;
  Kernel& kernel_;
  std::vector<std::unique_ptr<client::BlockDevice>> devices_;
};

struct ManagerStage {
  ManagerStage() : world(1, quiet()), host(world.add_host("client", "10.0.0.1")) {
    char name[] = "/tmp/manager-test.XXXXXX";
    folder = ::mkdtemp(name);
    restart();
  }
  ~ManagerStage() { std::filesystem::remove_all(folder); }
  static io::SimOptions quiet() {
    io::SimOptions options;
    options.log_sink = [](LogLevel, std::string_view) {};
    return options;
  }
  void restart() {
    std::vector<std::unique_ptr<Driver>> drivers;
    drivers.push_back(std::make_unique<FakeDriver>(host.host(), Way::ublk, first));
    drivers.push_back(std::make_unique<FakeDriver>(host.host(), second_way, second));
    if (!sockets.devices.empty())
      drivers.push_back(std::make_unique<FakeDriver>(host.host(), Way::vhost, sockets));
    manager = std::make_unique<AttachManager>(
        host.host(), std::move(drivers),
        AttachOptions{folder + "/name", folder + "/id", folder + "/generation"});
  }
  Result<std::string> attach(AttachRequest request) {
    std::optional<Result<std::string>> result;
    manager->attach(std::move(request), client::make_memory_device(host.host(), 4096),
                    [&](Result<std::string> path) { result = std::move(path); });
    CHECK_FALSE(result.has_value());
    REQUIRE(world.run_until([&] { return result.has_value(); }, 1s));
    return std::move(*result);
  }
  template <class F>
  std::optional<Code> outcome(F&& start) {
    std::optional<Status> result;
    start([&](Status status) { result = std::move(status); });
    CHECK_FALSE(result.has_value());
    REQUIRE(world.run_until([&] { return result.has_value(); }, 1s));
    return result->ok() ? std::nullopt : std::optional(result->error().code());
  }
  std::optional<Code> detach(const std::string& name, bool force = false) {
    return outcome([&](auto done) { manager->detach(name, force, done); });
  }
  std::string target(const std::string& link) {
    std::error_code error;
    return std::filesystem::read_symlink(folder + link, error).string();
  }

  io::SimWorld world;
  io::SimHost& host;
  std::string folder;
  Kernel first, second, sockets;
  Way second_way = Way::fuse;
  std::unique_ptr<AttachManager> manager;
};

}  // namespace

TEST_CASE("an attached volume has its links, and a detached one has none") {
  ManagerStage stage;
  CHECK(*stage.attach({"vol", 7, "a.b.7"}) == stage.folder + "/name/vol");
  CHECK(stage.target("/name/vol") == "/dev/fake7");
  CHECK(stage.target("/id/a.b.7") == "/dev/fake7");
  REQUIRE(stage.manager->list().size() == 1);
  CHECK(stage.manager->list()[0].state == AttachedDevice::State::attached);
  CHECK_FALSE(stage.detach("vol").has_value());
  CHECK(stage.target("/name/vol").empty());
  CHECK(stage.target("/id/a.b.7").empty());
  CHECK(stage.detach("vol") == Code::not_found);
}

TEST_CASE("no link of an earlier device leads to the device that gets its number") {
  ManagerStage stage;
  REQUIRE(stage.attach({"old", 7, "a.b.7"}).ok());
  stage.first.devices.clear();
  stage.restart();
  SUBCASE("the volume waits for its new device") {
    stage.manager->attach({"old", 7, "a.b.7"}, client::make_memory_device(stage.host.host(), 4096),
                          [](const Result<std::string>&) {});
    CHECK(stage.target("/name/old").empty());
    CHECK(stage.target("/id/a.b.7").empty());
    stage.world.run_for(1s);
    CHECK(stage.target("/name/old") == "/dev/fake7");
  }
  SUBCASE("another volume comes first") {
    REQUIRE(stage.attach({"new", 7, "c.d.7"}).ok());
    CHECK(stage.target("/name/new") == "/dev/fake7");
    CHECK(stage.target("/name/old").empty());
    CHECK(stage.target("/id/a.b.7").empty());
  }
}

TEST_CASE("names that would lead elsewhere, or are taken, are refused") {
  ManagerStage stage;
  for (const char* name : {"", ".", "..", ".hidden", "a/b", "../etc/passwd"})
    CHECK(stage.attach({name, 7}).error().code() == Code::invalid);
  CHECK(stage.attach({"vol", 7, "../x"}).error().code() == Code::invalid);
  CHECK(stage.attach({std::string(201, 'x'), 7}).error().code() == Code::invalid);
  CHECK(stage.attach({"vol", 7}).ok());
  CHECK(stage.attach({"vol", 8}).error().code() == Code::exists);
  CHECK(stage.attach({"other", 7}).error().code() == Code::exists);
  CHECK(stage.attach({"other", 8, "", false, Way::nbd}).error().code() == Code::not_found);
  CHECK(stage.attach({"other", 8, "", true, Way::fuse}).ok());
  CHECK(stage.second.calls == std::vector<std::string>{"create 8 ro"});
}

TEST_CASE("a device in use stays attached with its links, unless forced") {
  ManagerStage stage;
  REQUIRE(stage.attach({"vol", 7}).ok());
  stage.first.in_use = true;
  CHECK(stage.detach("vol") == Code::refused);
  CHECK(stage.target("/name/vol") == "/dev/fake7");
  CHECK_FALSE(stage.detach("vol", true).has_value());
  CHECK(stage.target("/name/vol").empty());
}

TEST_CASE("a device that could not be made leaves no trace") {
  ManagerStage stage;
  stage.first.broken = true;
  CHECK(stage.attach({"vol", 7}).error().code() == Code::io);
  CHECK(stage.manager->list().empty());
  CHECK(stage.target("/name/vol").empty());
}

TEST_CASE(
    "after a restart devices are taken over by the driver that has them, and the rest is taken "
    "down with its links") {
  ManagerStage stage;
  REQUIRE(stage.attach({"kept", 7, "", false, Way::fuse}).ok());
  REQUIRE(stage.attach({"gone", 8}).ok());
  stage.restart();
  CHECK(stage.manager->left_behind() == std::map<uint64_t, Way>{{7, Way::fuse}, {8, Way::ublk}});
  CHECK(stage.attach({"kept", 7}).ok());
  CHECK(stage.second.calls.back() == "take over 7");
  CHECK_FALSE(stage.outcome([&](auto done) { stage.manager->take_down_left_behind(false, done); })
                  .has_value());
  CHECK(stage.first.calls.back() == "destroy 8");
  CHECK(stage.target("/name/kept") == "/dev/fake7");
  CHECK(stage.target("/name/gone").empty());
  CHECK(stage.target("/id/8").empty());
  CHECK(stage.manager->left_behind().empty());
}

TEST_CASE("a device of another generation is not taken over: its old writes would come back") {
  ManagerStage stage;
  const auto request = [](uint32_t generation) {
    return AttachRequest{.name = "vol", .id = 7, .generation = generation};
  };
  REQUIRE(stage.attach(request(5)).ok());
  stage.restart();
  REQUIRE(stage.attach(request(5)).ok());
  CHECK(stage.first.calls == std::vector<std::string>{"create 7", "take over 7"});
  stage.restart();
  stage.first.calls.clear();
  REQUIRE(stage.attach(request(7)).ok());
  CHECK(stage.first.calls == std::vector<std::string>{"force 7", "create 7"});
  stage.restart();
  REQUIRE(stage.attach(request(7)).ok());
  CHECK(stage.first.calls.back() == "take over 7");
}

TEST_CASE("a device that has no mark, as after a full disk, is not taken over either") {
  ManagerStage stage;
  const AttachRequest request{.name = "vol", .id = 7, .generation = 9};
  REQUIRE(stage.attach(request).ok());
  std::filesystem::remove_all(stage.folder + "/generation");
  stage.restart();
  REQUIRE(stage.attach(request).ok());
  CHECK(stage.first.calls == std::vector<std::string>{"create 7", "force 7", "create 7"});
}

TEST_CASE("a volume is not attached while its old device is being taken down") {
  ManagerStage stage;
  REQUIRE(stage.attach({"vol", 7}).ok());
  stage.restart();
  bool swept = false;
  stage.manager->take_down_left_behind(true, [&](const Status& status) { swept = status.ok(); });
  CHECK(stage.attach({"vol", 7}).error().code() == Code::transient);
  REQUIRE(stage.world.run_until([&] { return swept; }, 1s));
  CHECK(stage.attach({"vol", 7}).ok());
  CHECK(stage.first.calls == std::vector<std::string>{"create 7", "force 7", "create 7"});
}

TEST_CASE("a device that is to be kept stays with its links while the rest is taken down") {
  ManagerStage stage;
  REQUIRE(stage.attach({"kept", 7}).ok());
  REQUIRE(stage.attach({"gone", 8}).ok());
  stage.restart();
  const auto sweep = [&](auto done) { stage.manager->take_down_left_behind(true, done, {7}); };
  CHECK_FALSE(stage.outcome(sweep).has_value());
  CHECK(stage.first.calls.back() == "force 8");
  CHECK(stage.manager->left_behind() == std::map<uint64_t, Way>{{7, Way::ublk}});
  CHECK(stage.target("/name/kept") == "/dev/fake7");
  CHECK(stage.attach({"kept", 7}).ok());
  CHECK(stage.first.calls.back() == "take over 7");
  CHECK_FALSE(stage.outcome(sweep).has_value());
  CHECK(stage.target("/name/gone").empty());
}

TEST_CASE("a renamed volume keeps its device") {
  ManagerStage stage;
  REQUIRE(stage.attach({"vol", 7}).ok());
  REQUIRE(stage.attach({"other", 8}).ok());
  CHECK(stage.outcome([&](auto done) { stage.manager->rename("vol", "other", done); }) ==
        Code::exists);
  CHECK_FALSE(
      stage.outcome([&](auto done) { stage.manager->rename("vol", "fresh", done); }).has_value());
  CHECK(stage.target("/name/fresh") == "/dev/fake7");
  CHECK(stage.target("/name/vol").empty());
  CHECK_FALSE(stage.outcome([&](auto done) { stage.manager->resized("fresh", done); }).has_value());
  CHECK(stage.first.calls.back() == "resized 7");
  CHECK_FALSE(stage.detach("fresh").has_value());
}

TEST_CASE("a device that could not be taken over ends before another is made") {
  ManagerStage stage;
  REQUIRE(stage.attach({"vol", 7, "", false, Way::fuse}).ok());
  stage.restart();
  stage.second.broken = true;
  CHECK_FALSE(stage.attach({"vol", 7}).ok());
  CHECK(stage.manager->left_behind() == std::map<uint64_t, Way>{{7, Way::fuse}});
  stage.second.broken = false;
  stage.second.stuck = true;
  CHECK_FALSE(stage.attach({"vol", 7}).ok());
  stage.second.stuck = false;
  REQUIRE(stage.attach({"vol", 7}).ok());
  // "force 7" would cut off a virtual machine at the socket.
  CHECK(stage.second.calls ==
        std::vector<std::string>{"create 7", "take over 7", "abandon 7", "abandon 7", "create 7"});
  CHECK(stage.first.calls.empty());
  stage.restart();
  REQUIRE(stage.attach({"vol", 7}).ok());
  CHECK(stage.second.calls.back() == "take over 7");
}

TEST_CASE("a socket that is left without its device is fenced by a new generation") {
  ManagerStage stage;
  REQUIRE(stage.attach({.name = "vol", .id = 7, .generation = 1}).ok());
  stage.first = {};
  stage.sockets.devices = {7};
  stage.restart();
  SUBCASE("the same generation") {
    REQUIRE(stage.attach({.name = "vol", .id = 7, .generation = 1}).ok());
    CHECK(stage.first.calls == std::vector<std::string>{"create 7"});
  }
  SUBCASE("a new generation") {
    REQUIRE(stage.attach({.name = "vol", .id = 7, .generation = 2}).ok());
    CHECK(stage.first.calls == std::vector<std::string>{"force 7", "create 7"});
  }
}

TEST_CASE("a volume gets an nbd device when the kernel allows no more ublk devices") {
  ManagerStage stage;
  stage.second_way = Way::nbd;
  stage.restart();
  stage.first.broken = true;
  for (const Code failure : {Code::io, Code::not_authorised}) {
    stage.first.failure = failure;
    CHECK_FALSE(stage.attach({"a", 1}).ok());
  }
  CHECK(stage.attach({"a", 1}).ok());
  CHECK(stage.second.devices.contains(1));

  stage.first.broken = false;
  CHECK_FALSE(stage.detach("a").has_value());
  CHECK(stage.attach({"a", 1}).ok());
  CHECK(stage.first.devices.contains(1));
}
