// The socket of a volume over a restart at which the store of descriptors fails for a while.
#include <doctest/doctest.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>
#include <map>

#include "access/attach/sockets_linux.h"
#include "access/client/memory_device.h"
#include "access/vhost/parcel_linux.h"
#include "platform/io/linux/real_host.h"

namespace sp::attach {
namespace {

constexpr uint64_t socket_volume = 7;
constexpr auto socket_patience = std::chrono::seconds(60);

struct FailingStore final : FdStore {
  Status hold(const std::string& name, const os::Fd& fd) override {
    held[name] = os::Fd(::dup(fd.number()));
    return {};
  }
  Result<os::Fd> fetch(const std::string& name) override {
    if (fails) return Error(Code::io, "too many open files");
    if (!held.contains(name)) return Error(Code::not_found, "nothing is held");
    return os::Fd(::dup(held.at(name).number()));
  }
  Status drop(const std::string& name) override {
    held.erase(name);
    return {};
  }

  std::atomic<bool> fails = false;
  std::map<std::string, os::Fd> held;
};

// Stands for the kernel's block devices.
struct DeviceKeeper final : Driver {
  Way way() const override { return Way::nbd; }
  std::vector<uint64_t> left_behind() override { return {}; }
  void create(const DeviceSpec& /*spec*/, std::unique_ptr<client::BlockDevice> device,
              Created created) override {
    kept = std::move(device);
    created.call_once(std::string("/dev/none"));
  }
  void take_over(const DeviceSpec& spec, std::unique_ptr<client::BlockDevice> device,
                 Created created) override {
    create(spec, std::move(device), std::move(created));
  }
  void destroy(uint64_t /*id*/, bool /*force*/, Done done) override {
    kept.reset();
    done.call_once(ok_status());
  }
  void resized(uint64_t /*id*/, Done done) override { done.call_once(ok_status()); }

  std::unique_ptr<client::BlockDevice> kept;
};

class SocketStage {
 public:
  SocketStage() : host_(io::RealHost::create().value()) {
    REQUIRE(::mkdtemp(folder_.data()) != nullptr);
  }
  ~SocketStage() {
    drivers_.clear();
    std::filesystem::remove_all(folder_);
  }

  // As a new process.
  void start() {
    drivers_.clear();
    drivers_.push_back(std::make_unique<DeviceKeeper>());
    drivers_ = add_sockets(*host_, std::move(drivers_), store, {folder_ + "/s", folder_ + "/l"});
    bool is_made = false;
    drivers_.front()->take_over(
        {.id = socket_volume, .guest = std::make_shared<GuestView>()},
        std::make_unique<client::MemoryDevice>(host_->host(), uint64_t{1} << 20),
        [&is_made](const Result<std::string>& node) { is_made = node.ok(); });
    REQUIRE(host_->run_until([&] { return is_made; }, socket_patience));
  }

  // It has asked for the features, and has the answer.
  os::Fd connect_guest() {
    os::Fd guest = vhost::connect_to(folder_ + "/s/" + std::to_string(socket_volume)).value();
    REQUIRE(is_answered(guest));
    return guest;
  }

  bool is_answered(const os::Fd& guest) {
    constexpr uint32_t get_features[] = {1, 1, 0};
    if (::send(guest.number(), get_features, sizeof get_features, MSG_NOSIGNAL) < 0) return false;
    pollfd polled{guest.number(), POLLIN, 0};
    REQUIRE(host_->run_until([&] { return ::poll(&polled, 1, 0) > 0; }, socket_patience));
    char answer[20];
    return ::recv(guest.number(), answer, sizeof answer, MSG_WAITALL) == sizeof answer;
  }

  Status detach(bool force) {
    std::optional<Status> result;
    drivers_.front()->destroy(socket_volume, force, [&](Status status) { result = status; });
    REQUIRE(host_->run_until([&] { return result.has_value(); }, socket_patience));
    return result.value_or(ok_status());
  }

  std::shared_ptr<FailingStore> store = std::make_shared<FailingStore>();

 private:
  std::string folder_ = "/tmp/sockets-test.XXXXXX";
  std::unique_ptr<io::RealHost> host_;
  std::vector<std::unique_ptr<Driver>> drivers_;
};

TEST_CASE("a guest keeps its connection and its volume while its socket cannot be opened") {
  SocketStage stage;
  stage.start();
  const os::Fd guest = stage.connect_guest();
  stage.store->fails = true;
  stage.start();

  const Status refused = stage.detach(false);
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().code() == Code::refused);
  SUBCASE("the store works again") {
    stage.store->fails = false;
    CHECK(stage.is_answered(guest));
  }
  SUBCASE("the detach is forced") { CHECK(stage.detach(true).ok()); }
}

}  // namespace
}  // namespace sp::attach
