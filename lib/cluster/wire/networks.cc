#include "cluster/wire/networks.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/wire/connection_impl.h"

namespace sp::wire {

namespace {

constexpr auto next_way_after = std::chrono::milliseconds(20);
constexpr auto patience_after_refusal = std::chrono::milliseconds(100);
constexpr auto useless_for = std::chrono::seconds(5);
constexpr auto listen_again_after = std::chrono::seconds(5);

class DialRace final : public io::Net::Attempt {
 public:
  DialRace(io::Host& host, Route route, io::Duration timeout, Networks::Dialled done)
      : host_(host),
        route_(std::move(route)),
        timeout_(timeout),
        done_(std::move(done)),
        timer_(host.reactor) {
    dial_next();
  }

 private:
  void dial_next() {
    const Way& way = route_.ways[attempts_.size()];
    attempts_.push_back(host_.net.connect_from(
        {way.from}, way.to, timeout_,
        [this](Result<std::unique_ptr<io::Socket>> socket) { take(std::move(socket)); }));
    if (attempts_.size() < route_.ways.size())
      timer_.arm(next_way_after, [this] { dial_next(); });
    else
      await_the_rest();
  }

  // A peer that refuses on one network is probably starting. A dead network must not delay the
  // owner's next attempt.
  void await_the_rest() {
    if (first_error_)
      timer_.arm(patience_after_refusal, [this] { finish(*first_error_); });
    else
      timer_.cancel();
  }

  void take(Result<std::unique_ptr<io::Socket>> socket) {
    if (socket.ok()) return finish(std::move(socket));
    if (!first_error_) first_error_ = socket.error();
    if (++failures_ == route_.ways.size()) return finish(*first_error_);
    if (attempts_.size() < route_.ways.size())
      dial_next();
    else
      await_the_rest();
  }

  void finish(Result<std::unique_ptr<io::Socket>> socket) {
    timer_.cancel();
    attempts_.clear();
    done_.call_once(std::move(socket));  // may destroy this
  }

  io::Host& host_;
  const Route route_;
  const io::Duration timeout_;
  Networks::Dialled done_;
  io::Timer timer_;
  std::vector<std::unique_ptr<io::Net::Attempt>> attempts_;
  size_t failures_ = 0;
  std::optional<Error> first_error_;  // a refusal says more than a later timeout
};

}  // namespace

Networks::Networks(io::Host& host, const ClusterKey& key, const Identity& self)
    : host_(host),
      trust_(std::make_shared<Trust>(host, key, self.service.node)),
      self_(self),
      listen_again_(host.reactor) {}

Networks::~Networks() { SP_ASSERT(dialled_.empty() && accepted_.empty()); }

void Networks::follow(const map::Map& map) {
  if (map.index == 0 || std::exchange(map_index_, map.index) == map.index) return;
  trust_->follow(map);
  follow(AddressBook::of(map));
  // The folder may have appeared since the start, where the failure was reported.
  if (self_.service.kind == ServiceKind::server && address_.port != 0) (void)listen_locally();
}

void Networks::follow(AddressBook book) {
  if (book == book_) return;
  book_ = std::move(book);
  follow_own_addresses();
  for (const auto& [number, connection] : dialled_) connection->reroute();
}

Status Networks::listen(const io::Address& address, bool is_ahead, Accepted accepted) {
  const auto take = [this](std::unique_ptr<io::Socket> socket) { on_accepted_(std::move(socket)); };
  SP_TRY(auto listener,
         is_ahead ? host_.net.listen_ahead(address, take) : host_.net.listen(address, take));
  on_accepted_ = std::move(accepted);
  address_ = {address.host, listener->address().port};
  listeners_[address.host] = std::move(listener);
  follow_own_addresses();
  return {};
}

bool Networks::has_local_paths() const {
  return !trust_->cluster_key().local_folder.empty() && host_.net.local() != nullptr;
}

std::string Networks::local_path_of(ServiceId server) const {
  return fmt::format("{}/{:016x}-{}-{}.sock", trust_->cluster_key().local_folder, self_.cluster,
                     server.node, server.instance);
}

Status Networks::listen_locally() {
  if (local_listener_ || !has_local_paths()) return {};
  const io::LocalAddress address{local_path_of(self_.service), self_.start_id};
  const auto take = [this](std::unique_ptr<io::Socket> socket) { on_accepted_(std::move(socket)); };
  SP_TRY(local_listener_, host_.net.local()->listen_locally(address, {}, take));
  return {};
}

bool Networks::may_dial_locally(ServiceId server) const {
  return server.node == self_.service.node && self_.service.kind == ServiceKind::client &&
         has_local_paths();
}

std::unique_ptr<io::Net::Attempt> Networks::dial_locally(ServiceId server, uint64_t start_id,
                                                         Dialled done) {
  return host_.net.local()->connect_locally({local_path_of(server), start_id},
                                            limits::connect_timeout, std::move(done));
}

void Networks::keep_listening_on(std::vector<std::string> ips) {
  kept_ips_ = std::move(ips);
  follow_own_addresses();
}

void Networks::follow_own_addresses() {
  const auto own = book_.nodes.find(self_.service.node);
  if (address_.port == 0 || own == book_.nodes.end()) return;
  std::vector<std::string> ips = kept_ips_;
  ips.insert(ips.end(), own->second.begin(), own->second.end());
  // The first address stays: the book may be older than the configuration of this process.
  std::erase_if(listeners_, [&](const auto& entry) {
    return entry.first != address_.host && std::ranges::count(ips, entry.first) == 0;
  });
  for (const std::string& ip : ips) {
    if (ip.empty() || listeners_.contains(ip)) continue;
    auto listener = host_.net.listen_ahead(
        {ip, address_.port},
        [this](std::unique_ptr<io::Socket> socket) { on_accepted_(std::move(socket)); });
    if (listener.ok()) {
      listeners_[ip] = std::move(listener).value();
      continue;
    }
    host_.log.warning("cannot listen on an address of this node",
                      {{"why", listener.error().message()}});
    listen_again_.arm(listen_again_after, [this] { follow_own_addresses(); });
  }
}

void Networks::note_useless(const io::Address& address) {
  useless_[address.text()] = host_.clock.now();
}

std::unique_ptr<io::Net::Attempt> Networks::dial(Route route, io::Duration timeout, Dialled done) {
  std::erase_if(useless_, [now = host_.clock.now()](const auto& entry) {
    return now - entry.second > useless_for;
  });
  const auto failed_at = [this](const Way& way) {
    const auto found = useless_.find(way.to.text());
    return found == useless_.end() ? long_ago : found->second;
  };
  std::ranges::stable_sort(route.ways, {}, failed_at);
  return std::make_unique<DialRace>(host_, std::move(route), timeout, std::move(done));
}

std::unique_ptr<Connection> Networks::start(std::unique_ptr<io::Socket> socket, bool accepting,
                                            Connection::Events events) {
  return std::make_unique<ConnectionImpl>(host_, this, std::move(socket), trust_, self_, accepting,
                                          std::move(events));
}

std::unique_ptr<Connection> Networks::start_single(std::unique_ptr<io::Socket> socket,
                                                   Connection::Events events) {
  return std::make_unique<ConnectionImpl>(host_, nullptr, std::move(socket), trust_, self_, false,
                                          std::move(events));
}

}  // namespace sp::wire
