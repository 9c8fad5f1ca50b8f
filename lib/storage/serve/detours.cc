#include "storage/serve/detours.h"

#include "cluster/wire/handshake.h"
#include "cluster/wire/networks.h"
#include "platform/base/limits.h"

namespace sp::serve {

namespace {
constexpr size_t handed_on_bytes = 256u << 10;  // at a time
}

void Detours::handle(const Links::Peer& from, const wire::Message& message, const map::Map& map) {
  const Key key{from.link, message.request};
  const auto found = detours_.find(key);
  if (message.type != wire::MessageType::detour_open) {
    if (found == detours_.end()) return;
    const auto keep = found->second->near_end;
    return keep->take(message);
  }
  const auto body = wire::decode<wire::DetourOpen>(message.body);
  if (!body || found != detours_.end()) return links_.close(from.link);
  const auto first = detours_.lower_bound({from.link, 0});
  const auto behind = detours_.upper_bound({from.link, UINT64_MAX});
  if (static_cast<size_t>(std::distance(first, behind)) >= limits::detours_per_link_max)
    return refuse(key, "too many detours go through this server");
  open(key, map, body->to);
}

void Detours::refuse(const Key& key, std::string why) {
  wire::Message message;
  message.type = wire::MessageType::detour_closed;
  message.request = key.second;
  message.body = encode(wire::DetourClosed{std::move(why)});
  links_.send(key.first, std::move(message));
}

void Detours::open(const Key& key, const map::Map& map, ServiceId to) {
  const auto row = map.services.find(to);
  const bool up = to.kind == ServiceKind::server && row != map.services.end() && row->second.up;
  const auto address = up ? io::Address::parse(row->second.address)
                          : Result<io::Address>(Error(Code::not_found, ""));
  if (!address.ok()) return refuse(key, wire::service_text(to) + " is not up");
  auto passage = std::make_unique<Passage>();
  passage->near_end = std::make_shared<wire::Detour>(
      host_, key.second, *address,
      [this, link = key.first](wire::Message message) { links_.send(link, std::move(message)); });
  passage->near = passage->near_end->socket();
  passage->attempt =
      links_.networks().dial(to, *address, limits::connect_timeout,
                             [this, key](Result<std::unique_ptr<io::Socket>> socket) {
                               connected(key, std::move(socket));
                             });
  detours_.emplace(key, std::move(passage));
}

void Detours::connected(const Key& key, Result<std::unique_ptr<io::Socket>> socket) {
  Passage& passage = *detours_.at(key);
  passage.attempt.reset();
  if (!socket.ok()) {
    detours_.erase(key);
    return;
  }
  passage.far = std::move(socket).value();
  passage.there = {passage.near.get(), passage.far.get(), Buffer::allocate(handed_on_bytes)};
  passage.back = {passage.far.get(), passage.near.get(), Buffer::allocate(handed_on_bytes)};
  hand_on(key, passage.there);
  hand_on(key, passage.back);
}

void Detours::hand_on(const Key& key, Way& way) {
  // Completions hold on to the memory: the kernel may use it after the passage is gone.
  const auto received = [this, key, &way, bytes = way.bytes](const Result<size_t>& size) {
    if (!size.ok() || *size == 0) {
      detours_.erase(key);
      return;
    }
    const Bytes part = bytes.bytes().first(*size);
    way.to->send({&part, 1}, [this, key, &way, bytes](const Status& status) {
      if (status.ok()) return hand_on(key, way);
      detours_.erase(key);
    });
  };
  way.from->receive(way.bytes.mutable_bytes(), received);
}

void Detours::link_closed(uint64_t link) {
  detours_.erase(detours_.lower_bound({link, 0}), detours_.upper_bound({link, UINT64_MAX}));
}

}  // namespace sp::serve
