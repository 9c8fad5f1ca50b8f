// The life of a drive: taken, reset, given back. Its seats are in drive_seats.cc.
#include "storage/nvme/drive.h"

#include <algorithm>

#include "platform/base/planted.h"

namespace sp::nvme {

namespace {

constexpr io::Duration watch_period = std::chrono::milliseconds(500);
constexpr uint32_t troubles_max = 3;
constexpr size_t requests_max = 4096;

}  // namespace

Drive::Drive(io::Host& host, Bus& bus, std::string serial, const ServiceOptions& options,
             bool inherited)
    : host_(host),
      bus_(bus),
      serial_(std::move(serial)),
      options_(options),
      state_(inherited ? State::inherited : State::with_kernel),
      timer_(host.reactor) {
  step();
}

void Drive::hear(const std::shared_ptr<Link>& from, Message message) {
  if (requests_.size() >= requests_max)
    return from->send({.verb = Verb::refused,
                       .code = Code::refused,
                       .text = "the drive service has too many requests"});
  // An offer that waits here would keep the kernel from getting the drive back.
  if (device_ || state_ == State::leaving) message.device.reset();
  // The reset must not wait for the longer time limit of an admin command that hangs too.
  if (message.verb == Verb::stuck && state_ == State::driven && holds_seat(message) &&
      message.generation == ledger_->generation)
    controller_->lose_patience();
  requests_.push_back({.from = from, .message = std::move(message)});
  step();
}

void Drive::read_log(uint8_t page, uint32_t size_bytes, Service::LogRead done) {
  if (state_ != State::driven || requests_.size() >= requests_max)
    return done(Error(Code::transient, serial_ + " is not driven by this service at present"));
  requests_.push_back({.log_read = std::move(done), .log_page = page, .log_bytes = size_bytes});
  step();
}

void Drive::retire() {
  retired_ = true;
  step();
}

bool Drive::is_at_rest() const { return !busy_; }

bool Drive::is_unknown() const {
  return state_ == State::with_kernel && !busy_ && why_not_.empty();
}

DriveFacts Drive::facts() const {
  DriveFacts facts{serial_, state_ != State::with_kernel, why_not_};
  if (ledger_ == nullptr) return facts;
  facts.resets = ledger_->resets;
  if (worked_) facts.identity.assign(ledger_->identity.begin(), ledger_->identity.end());
  for (const Ledger::Seat& seat : ledger_->seats) {
    if (seat.used == 0) continue;
    const Extent& extent = ledger_->extents[seat.extent];
    facts.seats.push_back({serial_, extent.space, extent.partition});
  }
  return facts;
}

// Each step_* does one thing and says whether it has found any. What takes time sets busy_, and
// calls resume() at its end.
void Drive::step() {
  for (bool found = true; found && !busy_;) {
    switch (state_) {
      case State::with_kernel: found = step_with_kernel(); break;
      case State::inherited: found = step_inherited(); break;
      case State::driven: found = step_driven(); break;
      case State::leaving: found = step_leaving(); break;
    }
  }
  if (state_ != State::with_kernel && !timer_.armed())
    timer_.arm(watch_period, [this] { watch(); });
}

void Drive::resume() {
  busy_ = false;
  step();
}

void Drive::watch() {
  take_due_ = true;
  if (state_ == State::driven && !busy_ && !reset_reason_)
    if (const Status condition = controller_->condition(); !condition.ok())
      trouble(condition.error());
  step();
}

// Answers the first request, which is done with that.
void Drive::answer(Message message) {
  const auto link = requests_.front().from.lock();
  requests_.pop_front();
  if (link) link->send(std::move(message));
}

void Drive::refuse(Code code, std::string why) {
  if (const Service::LogRead done = std::move(requests_.front().log_read)) {
    requests_.pop_front();
    return done(Error(code, std::move(why)));
  }
  answer({.verb = Verb::refused, .code = code, .text = std::move(why)});
}

void Drive::tell_holders(Verb verb, const std::string& text) {
  for (const auto& holder : holders_)
    if (const auto link = holder.lock()) link->send({.verb = verb, .text = text});
}

bool Drive::step_with_kernel() {
  if (requests_.empty()) return false;
  const Verb verb = requests_.front().message.verb;
  if (verb == Verb::release)
    answer({.verb = Verb::done});
  else if (verb != Verb::open)
    refuse(Code::not_found, "the drive service does not drive " + serial_);
  else if (declined_)
    answer({.verb = Verb::by_kernel, .text = why_not_});
  else if (retired_ || requests_.front().from.expired())
    refuse(Code::refused, "the drive service is stopping");
  else
    take();
  return true;
}

bool Drive::step_inherited() {
  for (Request& request : requests_) {
    if (!request.message.device) continue;
    adopt(std::move(request.message.device));
    return true;
  }
  // Those who hold it may die before they offer it.
  if (!std::exchange(take_due_, false)) return false;
  take();
  return true;
}

bool Drive::step_driven() {
  if (recalled_) {
    leave("the kernel wants the drive back");
  } else if (reset_reason_) {
    reset();
  } else if (const uint32_t seat = dead_seat();
             seat != 0 && !SP_PLANTED_BUG(drive_grants_before_sweep)) {
    sweep(seat);
  } else if (!requests_.empty()) {
    serve(requests_.front());
  } else if (seats_used() == 0 &&
             (retired_ || host_.clock.now() - needed_at_ >= options_.idle_time)) {
    leave("no server uses the drive");
  } else {
    return false;
  }
  return true;
}

bool Drive::step_leaving() {
  // A seat's holder that is not connected hears of it when it comes back.
  std::erase_if(requests_, [](const Request& request) {
    if (request.message.verb != Verb::back && request.message.verb != Verb::queues) return false;
    if (const auto link = request.from.lock())
      link->send({.verb = Verb::gone, .text = "the drive is being given back to the kernel"});
    return true;
  });
  for (uint32_t seat = 1; seat <= seats_max; ++seat)
    if (device_->is_locked(seat)) return false;
  busy_ = true;
  controller_.reset();
  ledger_ = nullptr;
  holders_ = {};
  bus_.give_back(serial_, std::move(device_), recalled_, [this](const Status& status) {
    if (status.ok())
      host_.log.info("drive is given back to the kernel", {{"drive", serial_}});
    else
      host_.log.error("drive is not back at the kernel",
                      {{"drive", serial_}, {"why", status.error().message()}});
    while (!status.ok() && !requests_.empty() && requests_.front().message.verb == Verb::release)
      refuse(status.error().code(), status.error().message());
    state_ = State::with_kernel;
    resume();
  });
  return true;
}

void Drive::take() {
  busy_ = true;
  bus_.take(serial_, [this](Result<Bus::Taken> result) {
    taken(std::move(result));
    resume();
  });
}

void Drive::taken(Result<Bus::Taken> taken) {
  if (!taken.ok() && taken.error().code() == Code::transient) {
    state_ = State::inherited;
    return;
  }
  const bool asked = std::exchange(state_, State::with_kernel) == State::with_kernel;
  if (!taken.ok()) {
    why_not_.clear();
    if (asked) return refuse(taken.error().code(), taken.error().message());
    return host_.log.warning("drive of an earlier service is not found",
                             {{"drive", serial_}, {"why", taken.error().message()}});
  }
  if (!taken->device) {
    if (std::exchange(why_not_, taken->why_not) != taken->why_not)
      host_.log.warning("drive stays with the kernel", {{"drive", serial_}, {"why", why_not_}});
    if (asked) answer({.verb = Verb::by_kernel, .text = why_not_});
    return;
  }
  drive(std::move(taken->device));
  ledger_->generation |= 1;
  ledger_->seat_count = 0;
  for (Ledger::Seat& seat : ledger_->seats) seat.used = 0;
  Status usable = controller_->check_capabilities();
  if (usable.ok())
    usable = device_->map(std::as_writable_bytes(std::span(&ledger_->admin, 1)), window_of(0));
  if (!usable.ok()) {
    declined_ = true;
    why_not_ = usable.error().message();
    state_ = State::leaving;
    return host_.log.warning("drive stays with the kernel",
                             {{"drive", serial_}, {"why", why_not_}});
  }
  host_.log.info("drive is taken", {{"drive", serial_}, {"disks", ledger_->extent_count}});
  reset_reason_ = "";
}

void Drive::drive(std::shared_ptr<io::Pci> device) {
  device_ = std::move(device);
  ledger_ = &ledger_of(*device_);
  ledger_->io_patience_ms =
      static_cast<uint32_t>(options_.io_patience / std::chrono::milliseconds(1));
  controller_.emplace(host_, *device_, options_.admin_patience);
  state_ = State::driven;
  recalled_ = worked_ = false;
  troubles_ = 0;
  log_troubles_.clear();
  why_not_.clear();
  reset_reason_.reset();
  needed_at_ = host_.clock.now();
  const Status heard = device_->on_recall([this] {
    recalled_ = true;
    step();
  });
  if (!heard.ok())
    host_.log.warning("a removal of the drive would wait for its servers to stop",
                      {{"drive", serial_}, {"why", heard.error().message()}});
}

void Drive::adopt(std::shared_ptr<io::Pci> device) {
  if (const Status adopted = bus_.adopt(serial_, *device); !adopted.ok())
    return host_.log.error("drive cannot be taken over",
                           {{"drive", serial_}, {"why", adopted.error().message()}});
  drive(std::move(device));
  worked_ = true;
  host_.log.info("drive is taken over", {{"drive", serial_}, {"seats", seats_used()}});
  if (ledger_->generation % 2 == 1) {
    reset_reason_ = "the last service ended during a reset";
    return;
  }
  busy_ = true;
  controller_->resume([this](const Status& status) {
    if (!status.ok()) trouble(status.error());
    resume();
  });
}

void Drive::reset() {
  busy_ = true;
  if (const std::string why = *std::exchange(reset_reason_, std::nullopt); worked_) {
    host_.log.warning("controller is reset", {{"drive", serial_}, {"why", why}});
    ++ledger_->resets;
  }
  controller_->reset([this](const Status& status) {
    if (status.ok()) {
      worked_ = true;
      troubles_ = 0;
      tell_holders(Verb::look, "");
    } else {
      trouble(status.error());
    }
    resume();
  });
}

// After any error of the controller.
void Drive::trouble(const Error& error) {
  if (error.code() != Code::not_found && ++troubles_ < troubles_max) {
    reset_reason_ = error.message();
    return;
  }
  host_.log.error("controller is given up", {{"drive", serial_}, {"why", error.message()}});
  if (!worked_) {
    declined_ = true;
    why_not_ = error.message();
  }
  ledger_->generation |= 1;
  state_ = State::leaving;
  tell_holders(Verb::gone, error.message());
}

void Drive::leave(const std::string& why) {
  busy_ = true;
  host_.log.info("controller is shut down", {{"drive", serial_}, {"why", why}});
  controller_->shut_down([this](const Status&) {
    state_ = State::leaving;
    tell_holders(Verb::gone, "the kernel wants the drive back");
    resume();
  });
}

}  // namespace sp::nvme
