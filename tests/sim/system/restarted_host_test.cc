// sp-block restarts and finds the devices of its predecessor, while a member is silent.
#include <filesystem>

#include "access/attach/presenters.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

using namespace std::chrono_literals;

// By the number of each device: whether a process serves it.
using KernelDevices = std::map<uint64_t, bool>;

class LastingDriver final : public attach::Driver {
 public:
  LastingDriver(io::SimHost& process, KernelDevices& devices)
      : process_(process), devices_(devices) {}
  attach::Way way() const override { return attach::Way::nbd; }
  void create(const attach::DeviceSpec& spec, std::unique_ptr<client::BlockDevice> /*device*/,
              Created created) override {
    devices_[spec.id] = true;
    process_.post([id = spec.id, kept = std::make_shared<Created>(std::move(created))] {
      kept->call_once("/dev/fake" + std::to_string(id));
    });
  }
  void take_over(const attach::DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override {
    create(spec, std::move(device), std::move(created));
  }
  std::vector<uint64_t> left_behind() override {
    std::vector<uint64_t> ids;
    for (const auto& [id, is_served] : devices_) ids.push_back(id);
    return ids;
  }
  void destroy(uint64_t id, bool /*force*/, Done done) override {
    devices_.erase(id);
    answer(std::move(done));
  }
  void abandon(uint64_t id, Done done) override { destroy(id, true, std::move(done)); }
  void resized(uint64_t /*id*/, Done done) override { answer(std::move(done)); }

 private:
  void answer(Done done) {
    process_.post([kept = std::make_shared<Done>(std::move(done))] { kept->call_once(Status()); });
  }

  io::SimHost& process_;
  KernelDevices& devices_;
};

// The host of member 0, with the presenter of sp-block.
class RestartedHost {
 public:
  struct Used {
    std::string name, id;
    uint64_t device = 0;
  };

  explicit RestartedHost(SystemRig& rig) : rig_(rig), host_(rig.hosts[0]) {
    REQUIRE(::mkdtemp(folder.data()) != nullptr);
    kill();
    start();
  }
  ~RestartedHost() {
    kill();
    std::filesystem::remove_all(folder);
  }

  void kill() {
    if (host_.process.alive()) host_.kill();
    host_.presenter = &host_;
    presenter_.reset();
    for (auto& [id, is_served] : devices) is_served = false;
  }
  void start() {
    host_.process.restart();
    std::vector<std::unique_ptr<attach::Driver>> drivers;
    drivers.push_back(std::make_unique<LastingDriver>(host_.process, devices));
    presenter_ = std::make_unique<attach::DevicePresenter>(
        host_.process.host(), std::move(drivers),
        attach::AttachOptions{folder + "/name", folder + "/id", folder + "/generation"});
    host_.presenter = presenter_.get();
    host_.start();
  }
  Used use(size_t owner, const std::string& name) {
    const std::string id = rig_.create(owner, name);
    SystemRig::ok(rig_.reassign(0, id, "rw"));
    const std::string node = std::filesystem::read_symlink(folder + "/name/" + name);
    return {name, id, std::stoull(node.substr(std::string_view("/dev/fake").size()))};
  }
  void fence(const Used& volume) {
    SystemRig::ok(rig_.reassign(0, volume.id, "detach", R"(,"force":true)"));
  }
  bool has(const Used& volume) const { return devices.contains(volume.device); }
  bool serves(const Used& volume) const { return has(volume) && devices.at(volume.device); }
  int links_of(const Used& volume) const {
    return int{std::filesystem::is_symlink(folder + "/name/" + volume.name)} +
           int{std::filesystem::is_symlink(folder + "/id/" + volume.id.substr(1))};
  }

  std::string folder = "/tmp/restarted-host-test.XXXXXX";
  KernelDevices devices;

 private:
  SystemRig& rig_;
  BlockHost& host_;
  std::unique_ptr<attach::DevicePresenter> presenter_;
};

TEST_CASE("a fenced device ends after a restart although another member is silent") {
  SystemRig rig(61, 3, SystemRig::setup_of(1));
  RestartedHost host(rig);
  const auto own = host.use(0, "own"), own_fenced = host.use(0, "own-fenced");
  const auto other = host.use(1, "other"), other_fenced = host.use(1, "other-fenced");
  const auto silent = host.use(2, "silent"), silent_fenced = host.use(2, "silent-fenced");
  host.kill();
  for (const auto& volume : {own_fenced, other_fenced, silent_fenced}) host.fence(volume);
  rig.end_member(2);
  host.start();
  rig.until([&] { return host.serves(own) && host.serves(other); });
  rig.pass(5s);
  for (const auto& volume : {own_fenced, other_fenced}) {
    CAPTURE(volume.name);
    CHECK_FALSE(host.has(volume));
    CHECK_EQ(host.links_of(volume), 0);
  }
  for (const auto& volume : {own, other, silent, silent_fenced}) {
    CAPTURE(volume.name);
    CHECK(host.has(volume));
    CHECK_EQ(host.links_of(volume), 2);
  }
  rig.start_member(2);
  rig.until([&] { return host.serves(silent) && !host.has(silent_fenced); });
}

TEST_CASE("a device waits after a restart for the silent member to which its volume has moved") {
  SystemRig rig(62, 2, SystemRig::setup_of(1));
  RestartedHost host(rig);
  const auto stayed = host.use(0, "stayed"), moved = host.use(0, "moved");
  bool has_followed = true, has_mark = true;
  SUBCASE("the host has followed the move") {}
  SUBCASE("the host was stopped during the move") { has_followed = false; }
  SUBCASE("the owner could not be noted") { has_mark = false; }
  if (!has_followed) host.kill();
  SystemRig::ok(rig.move(0, moved.id, 1));
  rig.until([&] { return rig.row_in(1, moved.id) != nullptr && rig.map(0).departures.empty(); });
  if (has_followed) rig.until_at_rest();
  host.kill();
  if (!has_mark)
    std::filesystem::remove(fmt::format("{}/generation/{}.owner", host.folder, moved.device));
  rig.end_member(1);
  host.start();
  rig.until([&] { return host.serves(stayed); });
  rig.pass(5s);
  REQUIRE(host.has(moved));
  rig.start_member(1);
  rig.until([&] { return host.serves(moved); });
}

TEST_CASE("a device waits after a restart for its new owner if the former one was forgotten") {
  SystemRig rig(63, 3, SystemRig::setup_of(1));
  RestartedHost host(rig);
  const auto own = host.use(0, "own"), moved = host.use(1, "moved");
  host.kill();
  SystemRig::ok(rig.move(0, moved.id, 2));
  rig.until([&] { return rig.row_in(2, moved.id) != nullptr && rig.map(1).departures.empty(); });
  rig.end_member(1);
  rig.pass(7s);
  SystemRig::ok(rig.post(0, "SpSystemForget/m1"));
  rig.until([&] { return rig.map(0).visits.size() == 1; });
  rig.end_member(2);
  host.start();
  rig.until([&] { return host.serves(own); });
  rig.pass(5s);
  REQUIRE(host.has(moved));
  rig.start_member(2);
  rig.until([&] { return host.serves(moved); });
}

}  // namespace
}  // namespace sp::sim
