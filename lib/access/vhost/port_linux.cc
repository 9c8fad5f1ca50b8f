#include "access/vhost/port_linux.h"

#include "access/vhost/confinement_linux.h"
#include "platform/io/linux/real_host.h"

namespace sp::vhost {

namespace {
constexpr auto accept_pause = std::chrono::milliseconds(20);
}  // namespace

Port::Port(io::RealHost& host, SessionOptions options, Parcel saved, std::optional<Park> park,
           FencedSessions& fenced)
    : host_(host),
      options_(std::move(options)),
      fenced_(fenced),
      park_(std::move(park)),
      listener_(std::move(saved.files.at(0))),
      settle_(host.host().reactor),
      accept_(host.host().reactor) {
  options_.offers_migration = park_.has_value();
  if (auto setup = Setup::decode(saved)) {
    host_.host().log.info("virtual machine taken over", {{"volume", options_.name}});
    start(std::move(*setup));
  } else {
    save(nullptr);
  }
  set_accepting(options_.disk.device != nullptr);
}

void Port::set_accepting(bool accepting) {
  accept_.cancel();
  watch_.reset();
  if (accepting) watch_ = host_.watcher().watch_readable(listener_.number(), [this] { accept(); });
}

void Port::accept_later() {
  watch_.reset();
  accept_.arm(accept_pause, [this] { set_accepting(true); });
}

bool Port::is_in_use() {
  if (session_) session_->check_connection();
  settle();
  return !requests_.expired();
}

void Port::accept() {
  if (is_in_use() && !session_) return accept_later();
  os::Fd connection(::accept4(listener_.number(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  if (!connection) return accept_later();
  if (const Status allowed = check_confinement(connection); !allowed.ok()) {
    const std::string& why = allowed.error().message();
    if (!std::exchange(refusal_logged_, true))
      host_.host().log.warning("a virtual machine may not use this socket",
                               {{"volume", options_.name}, {"why", why}});
    return accept_later();
  }
  if (session_) {
    if (!std::exchange(refusal_logged_, true))
      host_.host().log.warning("a second virtual machine is refused", {{"volume", options_.name}});
    return accept_later();
  }
  refusal_logged_ = false;
  host_.host().log.info("virtual machine connected", {{"volume", options_.name}});
  const client::BlockDevice& device = *options_.disk.device;
  start({.values = {.read_only = device.read_only(),
                    .tenure = options_.disk.tenure,
                    .size_bytes = device.size_bytes()},
         .connection = std::move(connection)});
}

void Port::start(Setup setup) {
  SessionOptions options = options_;
  requests_ = options.disk.token = std::make_shared<char>();
  Session::Events events;
  events.save = [this](const Setup* latest) { save(latest); };
  events.changed = [this] { settle_.arm({}, [this] { settle(); }); };
  session_ =
      std::make_unique<Session>(host_, std::move(options), std::move(setup), std::move(events));
}

void Port::save(const Setup* setup) {
  if (!park_) return;
  Writer bytes;
  std::vector<int> files{listener_.number()};
  if (setup != nullptr) setup->encode(bytes, files);
  const Status saved = park_->save(bytes.view(), std::move(files));
  if (!std::exchange(save_failed_, !saved.ok()) && !saved.ok())
    host_.host().log.warning("a virtual machine has to reconnect if this service restarts",
                             {{"volume", options_.name}, {"why", saved.error().message()}});
}

// A Session that has ended or is fenced makes way for the next one.
void Port::settle() {
  if (!session_ || !(session_->has_ended() || session_->is_fenced())) return;
  save(nullptr);  // first: a successor must not find the connection in two parks
  fenced_.add(std::move(session_));
}

void Port::resized() {
  if (session_) session_->resized();
}

void Port::close() {
  set_accepting(false);
  if (session_ && !session_->is_fenced()) session_->fence();
  settle();
  if (park_) park_->clear();
}

}  // namespace sp::vhost
