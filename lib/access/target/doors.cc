#include "access/target/doors.h"

#include "platform/base/planted.h"
#include "platform/io/near_end.h"

namespace sp::target {

namespace {
constexpr auto tick_interval = std::chrono::milliseconds(100);
}

struct Doors::Watch {
  io::Host& host;
  io::Instant awake;
  uint64_t last_id = 0;
  std::map<uint64_t, Guarded*> sockets;

  void look();
  void cut(const std::string* portal);
};

// A socket that can be cut from outside: its operations end with Code::closed then.
class Doors::Guarded final : public io::Socket, public io::NearEnd {
 public:
  Guarded(std::shared_ptr<Watch> watch, std::unique_ptr<io::Socket> socket, std::string portal)
      : watch_(std::move(watch)),
        id_(++watch_->last_id),
        portal_(std::move(portal)),
        peer_(socket->peer()),
        socket_(std::move(socket)) {
    watch_->sockets[id_] = this;
  }
  ~Guarded() override {
    watch_->sockets.erase(id_);
    socket_.reset();  // before the completions, which own what it uses
    *calls_ = {.alive = false};
  }

  void receive(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    calls_->received = std::move(done);
    if (socket_ == nullptr) return fail_later();
    socket_->receive(into, [calls = calls_, watch = watch_.get()](Result<size_t> size) {
      watch->look();
      if (!calls->cut) calls->received.call_once(std::move(size));
    });
  }
  void send(std::span<const Bytes> parts, Callback<void(Status)> done) override {
    calls_->sent = std::move(done);
    if (socket_ == nullptr) return fail_later();
    socket_->send(parts,
                  [calls = calls_](Status status) { calls->sent.call_once(std::move(status)); });
  }
  io::Address peer() const override { return peer_; }
  std::string near_ip() const override { return socket_ ? io::near_ip_of(*socket_) : ""; }

  const std::string& portal() const { return portal_; }
  void cut() {
    if (std::exchange(calls_->cut, true)) return;
    socket_.reset();
    fail_later();
  }

 private:
  struct Calls {
    bool alive = true, cut = false;
    Callback<void(Result<size_t>)> received;
    Callback<void(Status)> sent;
  };

  void fail_later() {
    watch_->host.reactor.post([calls = calls_] {
      const Error cut(Code::closed, "this service has cut the connection");
      if (calls->alive && calls->received) calls->received.call_once(cut);
      if (calls->alive && calls->sent) calls->sent.call_once(cut);
    });
  }

  std::shared_ptr<Watch> watch_;
  uint64_t id_;
  std::string portal_;
  io::Address peer_;
  std::shared_ptr<Calls> calls_ = std::make_shared<Calls>();
  std::unique_ptr<io::Socket> socket_;
};

void Doors::Watch::look() {
  const io::Instant now = host.clock.now();
  const io::Duration away = now - awake;
  if (away <= standstill_max) return;
  awake = now;
  if (sockets.empty() || SP_PLANTED_BUG(target_executes_old_bytes)) return;
  host.log.warning("this service hung; its hosts have to connect again",
                   {{"ms", std::chrono::duration_cast<std::chrono::milliseconds>(away).count()}});
  cut(nullptr);
}

void Doors::Watch::cut(const std::string* portal) {
  for (const auto& [id, socket] : sockets)
    if (portal == nullptr || socket->portal() == *portal) socket->cut();
}

Doors::Doors(io::Host& host, Front& front)
    : host_(host),
      front_(front),
      watch_(std::make_shared<Watch>(Watch{host, host.clock.now()})),
      timer_(host.reactor) {
  tick();
}

Doors::~Doors() = default;

void Doors::tick() {
  watch_->look();
  watch_->awake = host_.clock.now();
  timer_.arm(tick_interval, [this] { tick(); });
}

Status Doors::open(const std::string& portal, const io::Address& address) {
  for (auto [at, end] = doors_.equal_range(portal); at != end; ++at)
    if (at->second.wanted == address) return {};
  const auto door = doors_.emplace(portal, Door{address});
  auto listener =
      host_.net.listen(address, [this, name = &door->first](std::unique_ptr<io::Socket> socket) {
        watch_->look();
        front_.accept(std::make_unique<Guarded>(watch_, std::move(socket), *name), *name);
      });
  if (!listener.ok()) {
    doors_.erase(door);
    return std::move(listener).error();
  }
  door->second.listener = std::move(*listener);
  return {};
}

void Doors::close(const std::string& portal) {
  watch_->cut(&portal);
  doors_.erase(portal);
}

bool Doors::is_open(const std::string& portal) const { return doors_.contains(portal); }

io::Address Doors::address(const std::string& portal) const {
  return doors_.lower_bound(portal)->second.listener->address();
}

}  // namespace sp::target
