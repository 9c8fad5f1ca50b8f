// What hosts have sent is read at once, or never.
#include "access/target/doors.h"

#include <doctest/doctest.h>

#include "platform/io/sim/world.h"

namespace sp::target::test {
namespace {

using namespace std::chrono_literals;

struct Listening final : Front {
  void accept(std::unique_ptr<io::Socket> accepted, const std::string&) override {
    socket = std::move(accepted);
    receive();
  }
  void receive() {
    socket->receive(room, [this](Result<size_t> size) {
      if (!size.ok()) return socket.reset();
      heard += as_text(Bytes(room).first(*size));
      receive();
    });
  }
  void view_changed() override {}
  std::vector<wire::TargetSession> sessions() const override { return {}; }

  std::array<std::byte, 64> room{};
  std::string heard;
  std::unique_ptr<io::Socket> socket;
};

struct Connected {
  Connected() {
    REQUIRE(doors.open("p", {"10.0.0.1", 4420}).ok());
    const auto attempt = host.host().net.connect(doors.address("p"), 1s,
                                                 [this](auto made) { socket = std::move(*made); });
    REQUIRE(world.run_until([this] { return socket && front.socket; }, 1s));
  }
  void say(std::string_view text) {
    const Bytes parts[] = {as_bytes(text)};
    socket->send(parts, [](const Status&) {});
    world.run_for(3s);
  }

  io::SimWorld world{1};
  io::SimHost& target = world.add_host("target", "10.0.0.1");
  io::SimHost& host = world.add_host("host", "10.0.0.2");
  Listening front;
  Doors doors{target.host(), front};
  std::unique_ptr<io::Socket> socket;
};

}  // namespace

TEST_CASE_FIXTURE(Connected, "a short standstill cuts nobody off") {
  target.pause(800ms);
  say("young");
  CHECK_EQ(front.heard, "young");
}

TEST_CASE_FIXTURE(Connected, "what came while the service stood still for long is never read") {
  target.pause(1500ms);
  say("old");
  CHECK_EQ(front.heard, "");
  CHECK_FALSE(front.socket);
}

TEST_CASE_FIXTURE(Connected, "a portal that is closed takes its connections along") {
  doors.close("p");
  say("late");
  CHECK_EQ(front.heard, "");
  CHECK_FALSE(front.socket);
  CHECK_FALSE(doors.is_open("p"));
}

}  // namespace sp::target::test
