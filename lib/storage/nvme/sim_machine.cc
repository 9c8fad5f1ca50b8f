#include "storage/nvme/sim_machine.h"

#include <algorithm>
#include <deque>
#include <optional>

namespace sp::nvme {

namespace {
class SimPci;
}

struct SimMachine::Slot {
  Slot(io::Host& host, ModelOptions options) : controller(host, std::move(options)) {}
  std::vector<Extent> extents;
  std::string kept;  // with the kernel, and why
  Buffer ledger;     // while it is taken
  std::vector<SimPci*> handles;
  uint64_t user_last = 0;
  std::array<SimPci*, SimController::vector_count> vectors{};
  SimPci* recalled = nullptr;
  SimController controller;
};

namespace {

class SimPci final : public io::Pci, public std::enable_shared_from_this<SimPci> {
 public:
  SimPci(SimMachine::Slot& slot, uint32_t lock)
      : slot_(slot), lock_(lock), user_(++slot.user_last) {
    slot_.handles.push_back(this);
  }
  ~SimPci() override {
    std::erase(slot_.handles, this);
    std::replace(slot_.vectors.begin(), slot_.vectors.end(), this, static_cast<SimPci*>(nullptr));
    if (slot_.recalled == this) slot_.recalled = nullptr;
    if (slot_.handles.empty()) slot_.controller.reset_function();
  }

  uint32_t id() const override { return slot_.controller.options().pci_id; }
  uint32_t read(uint32_t offset) override { return slot_.controller.read(offset); }
  void write(uint32_t offset, uint32_t value) override {
    slot_.controller.write(user_, offset, value);
  }
  Status map(MutableBytes memory, uint64_t address) override {
    return slot_.controller.map(user_, memory, address);
  }
  Result<MutableBytes> allocate(size_t size_bytes, uint64_t address) override {
    const Buffer& memory = allocated_.emplace_back(Buffer::allocate(size_bytes));
    SP_CHECK(slot_.controller.map(user_, memory.mutable_bytes(), address, memory));
    return memory.mutable_bytes();
  }
  Status unmap(uint64_t address, uint64_t size_bytes) override {
    slot_.controller.unmap(address, size_bytes);
    return {};
  }
  uint32_t vector_count() const override { return SimController::vector_count; }
  Status on_interrupt(uint32_t vector, Callback<void()> raised) override {
    slot_.vectors.at(vector) = this;
    signalled_ = std::move(raised);
    return {};
  }
  Status on_recall(Callback<void()> recalled) override {
    slot_.recalled = this;
    signalled_ = std::move(recalled);
    return {};
  }
  MutableBytes shared() override { return slot_.ledger.mutable_bytes(); }
  Result<std::shared_ptr<Pci>> lend(uint32_t lock) override {
    return std::shared_ptr<Pci>(std::make_shared<SimPci>(slot_, lock));
  }
  bool is_locked(uint32_t lock) override {
    return std::any_of(slot_.handles.begin(), slot_.handles.end(),
                       [lock](const SimPci* handle) { return handle->lock_ == lock; });
  }
  bool pause() override { return false; }

  void move_to(io::Reactor& reactor) { reactor_ = &reactor; }
  // Like an eventfd, it counts once until it is heard.
  void signal() {
    if (std::exchange(pending_, true)) return;
    reactor_->post([weak = weak_from_this()] {
      const auto self = weak.lock();
      if (!self) return;
      self->pending_ = false;
      self->signalled_();
    });
  }

 private:
  SimMachine::Slot& slot_;
  const uint32_t lock_;  // 0: none
  const uint64_t user_;
  io::Reactor* reactor_ = nullptr;
  Callback<void()> signalled_;
  bool pending_ = false;
  std::vector<Buffer> allocated_;
};

}  // namespace

// One end of a connection.
class SimMachine::End : public std::enable_shared_from_this<End> {
 public:
  explicit End(io::Reactor& reactor) : reactor_(reactor) {}

  // No message: the connection has closed.
  void put(std::optional<Message> message) {
    if (std::exchange(closing_, closing_ || !message)) return;
    if (message && message->device) static_cast<SimPci&>(*message->device).move_to(reactor_);
    inbox_.push_back(std::move(message));
    reactor_.post([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->deliver();
    });
  }

  std::weak_ptr<End> other;
  std::shared_ptr<Callback<void(Message)>> heard;
  Callback<void()> closed;

 private:
  void deliver() {
    std::optional<Message> message = std::move(inbox_.front());
    inbox_.pop_front();
    if (!message) return closed.call_once();
    const auto running = heard;  // it may be replaced in the call
    (*running)(std::move(*message));
  }

  io::Reactor& reactor_;
  std::deque<std::optional<Message>> inbox_;
  bool closing_ = false;
};

namespace {

class SimLink final : public Link {
 public:
  explicit SimLink(std::shared_ptr<SimMachine::End> end) : end_(std::move(end)) {}
  ~SimLink() override {
    if (const auto other = end_->other.lock()) other->put(std::nullopt);
  }
  void listen(Callback<void(Message)> heard, Callback<void()> closed) override {
    end_->heard = std::make_shared<Callback<void(Message)>>(std::move(heard));
    end_->closed = std::move(closed);
  }
  void send(Message message) override {
    const auto other = end_->other.lock();
    if (!other) return;
    Message copy = decode_message(encode(message)).value();
    copy.device = message.verb == Verb::back ? message.device->lend(0).value() : message.device;
    other->put(std::move(copy));
  }

 private:
  std::shared_ptr<SimMachine::End> end_;
};

}  // namespace

class SimMachine::Port final : public Bus {
 public:
  Port(SimMachine& machine, io::Reactor& on, Callback<void(std::unique_ptr<Link>)> accept)
      : reactor(on), accepted(std::move(accept)), machine_(machine) {
    SP_ASSERT(std::exchange(machine_.port_, this) == nullptr);
  }
  ~Port() override { machine_.port_ = nullptr; }

  std::vector<std::string> inherited() override {
    std::vector<std::string> serials;
    for (const auto& [serial, slot] : machine_.slots_)
      if (slot->ledger) serials.push_back(serial);
    return serials;
  }
  void take(const std::string& serial, Callback<void(Result<Taken>)> done) override {
    auto call = std::make_shared<std::pair<std::string, decltype(done)>>(serial, std::move(done));
    reactor.post([this, alive = std::weak_ptr(alive_), call] {
      if (!alive.expired()) call->second(take_now(call->first));
    });
  }
  Status adopt(const std::string&, io::Pci&) override { return {}; }
  void give_back(const std::string& serial, std::shared_ptr<io::Pci> device, bool,
                 Callback<void(Status)> done) override {
    device.reset();
    Slot& slot = *machine_.slots_.at(serial);
    // An offer that nobody has read yet holds the device, as it would in a socket.
    if (slot.handles.empty()) slot.ledger = {};
    auto call = std::make_shared<decltype(done)>(std::move(done));
    reactor.post([alive = std::weak_ptr(alive_), call, is_found = machine_.kernel_finds_drives] {
      if (alive.expired()) return;
      (*call)(is_found ? Status() : Error(Code::timed_out, "its block devices have not appeared"));
    });
  }

  io::Reactor& reactor;
  Callback<void(std::unique_ptr<Link>)> accepted;

 private:
  Result<Taken> take_now(const std::string& serial) {
    const auto found = machine_.slots_.find(serial);
    if (found == machine_.slots_.end() || found->second->controller.read(0) == io::Pci::absent)
      return Error(Code::not_found, "this node has no drive with that serial number");
    Slot& slot = *found->second;
    if (!slot.handles.empty()) return Error(Code::transient, "a server holds the drive");
    if (!slot.ledger && !slot.kept.empty()) return Taken{nullptr, slot.kept};
    if (!slot.ledger) {
      slot.ledger = Buffer::zeroed(sizeof(Ledger));
      reinterpret_cast<Ledger*>(slot.ledger.data())->begin(serial, slot.extents);
    }
    auto device = std::make_shared<SimPci>(slot, 0);
    device->move_to(reactor);
    return Taken{std::move(device), ""};
  }

  SimMachine& machine_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

class SimMachine::Caller final : public Dialer {
 public:
  Caller(SimMachine& machine, io::Reactor& reactor) : machine_(machine), reactor_(reactor) {}

  Result<std::unique_ptr<Link>> dial() override {
    Port* const port = machine_.port_;
    if (port == nullptr) return Error(Code::unreachable, "the drive service does not run");
    const auto near = std::make_shared<End>(reactor_), far = std::make_shared<End>(port->reactor);
    near->other = far;
    far->other = near;
    std::erase_if(machine_.ends_, [](const auto& end) { return end.expired(); });
    machine_.ends_.insert(machine_.ends_.end(), {near, far});
    port->accepted(std::make_unique<SimLink>(far));
    return std::unique_ptr<Link>(std::make_unique<SimLink>(near));
  }

 private:
  SimMachine& machine_;
  io::Reactor& reactor_;
};

SimMachine::SimMachine(io::Host& hardware) : hardware_(hardware) {}
SimMachine::~SimMachine() = default;

SimController& SimMachine::add(ModelOptions options, std::vector<Extent> extents) {
  if (extents.empty()) extents.push_back({.space = 1, .size_bytes = options.size_bytes});
  auto& slot = slots_[options.serial];
  SP_ASSERT(!slot);
  slot = std::make_unique<Slot>(hardware_, std::move(options));
  slot->extents = std::move(extents);
  slot->controller.on_interrupt = [slot = slot.get()](uint32_t vector) {
    if (SimPci* const handle = slot->vectors.at(vector)) handle->signal();
  };
  return slot->controller;
}

SimController* SimMachine::find(const std::string& serial) {
  const auto found = slots_.find(serial);
  return found == slots_.end() ? nullptr : &found->second->controller;
}

void SimMachine::keep_with_kernel(const std::string& serial, std::string why) {
  slots_.at(serial)->kept = std::move(why);
}

bool SimMachine::is_taken(const std::string& serial) const {
  return static_cast<bool>(slots_.at(serial)->ledger);
}

void SimMachine::recall(const std::string& serial) {
  if (SimPci* const handle = slots_.at(serial)->recalled) handle->signal();
}

std::unique_ptr<Bus> SimMachine::serve(io::Reactor& reactor,
                                       Callback<void(std::unique_ptr<Link>)> accepted) {
  return std::make_unique<Port>(*this, reactor, std::move(accepted));
}

std::unique_ptr<Dialer> SimMachine::dialer(io::Reactor& reactor) {
  return std::make_unique<Caller>(*this, reactor);
}

void SimMachine::break_links() {
  for (const auto& weak : ends_)
    if (const auto end = weak.lock()) end->put(std::nullopt);
}

}  // namespace sp::nvme
