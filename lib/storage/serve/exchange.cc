#include "storage/serve/exchange.h"

#include "platform/base/assert.h"

namespace sp::serve {

bool Exchange::received(uint64_t link, wire::Message message) {
  const auto handler = handlers_.find(message.type);
  if (handler == handlers_.end()) return false;
  const uint64_t request = message.request;
  const auto respond = [this, link, request](wire::Message reply) {
    reply.request = request;
    links_.send(link, std::move(reply));
  };
  return handler->second(std::move(message), links_.protocol(link), respond);
}

// A server that is not ready is told nothing.
uint8_t Exchange::protocol_with(ServiceId server) const {
  return server != self_ && peers_.ready(server) ? peers_.protocol(server) : wire::protocol_newest;
}

void Exchange::send(ServiceId server, wire::Message message, Ended ended) {
  if (server.node == 0) {
    if (ended) later([ended] { ended(Error(Code::unreachable, "no server has that disk")); });
  } else if (server == self_) {
    later([this, message = std::move(message), ended = std::move(ended)]() mutable {
      const auto& handler = handlers_.at(message.type);
      const auto respond = [this, ended](wire::Message reply) {
        later([ended, reply = std::move(reply)]() mutable { ended(std::move(reply)); });
      };
      const bool taken = handler(std::move(message), wire::protocol_newest, respond);
      SP_ASSERT(taken);
    });
  } else if (ended) {
    peers_.request(server, message.type, std::move(message.body), std::move(message.data),
                   std::move(ended));
  } else {
    peers_.want(server);
    peers_.send(server, message.type, std::move(message.body));
  }
}

void Exchange::later(std::function<void()> work) {
  host_.reactor.post([weak = std::weak_ptr<char>(alive_), work = std::move(work)] {
    if (weak.lock()) work();
  });
}

}  // namespace sp::serve
