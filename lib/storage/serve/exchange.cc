#include "storage/serve/exchange.h"

#include "platform/base/assert.h"

namespace sp::serve {

bool Exchange::received(uint64_t link, wire::Message message) {
  const auto handler = handlers_.find(message.type);
  if (handler == handlers_.end()) return false;
  const uint64_t request = message.request;
  return handler->second(std::move(message), [this, link, request](wire::Message reply) {
    reply.request = request;
    links_.send(link, std::move(reply));
  });
}

void Exchange::send(ServiceId server, wire::Message message, Ended ended) {
  if (server.node == 0) {
    if (ended) later([ended] { ended(Error(Code::unreachable, "no server has that disk")); });
  } else if (server == self_) {
    later([this, message = std::move(message), ended = std::move(ended)]() mutable {
      const auto& handler = handlers_.at(message.type);
      const bool taken = handler(std::move(message), [this, ended](wire::Message reply) {
        later([ended, reply = std::move(reply)]() mutable { ended(std::move(reply)); });
      });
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
