// Exchange: messages about stripes (wire/stripe_messages.h), to any server, this one too. So who
// makes or keeps a stripe need not know which of its disks are near.
//
// A request ends exactly once, in a later turn, as those of serve/peers.h do; an Error says that
// the outcome is unknown. Who serves one answers it once, and well within limits::copy_timeout.
// What is told may be lost. Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "storage/serve/peers.h"

namespace sp::serve {

class Exchange {
 public:
  template <class Request>
  using Answer = std::function<void(const typename Request::Reply&, Buffer)>;
  template <class Request>
  using Done = std::function<void(Result<typename Request::Reply>, Buffer)>;

  Exchange(io::Host& host, Links& links, Peers& peers, ServiceId self)
      : host_(host), links_(links), peers_(peers), self_(self) {}

  template <class Request>
  void serve(std::function<void(const Request&, Buffer, Answer<Request>)> handler) {
    handlers_[Request::type] = [handler](wire::Message message, uint8_t, const Respond& respond) {
      const auto request = wire::decode<Request>(message.body);
      if (!request) return false;
      handler(*request, std::move(message.data), [respond](const auto& reply, Buffer data) {
        respond({Request::Reply::type, 0, encode(reply), std::move(data)});
      });
      return true;
    };
  }
  template <class Told>
  void listen(std::function<void(const Told&)> handler) {
    handlers_[Told::type] = [handler](const wire::Message& message, uint8_t protocol,
                                      const Respond&) {
      const auto told = wire::decode<Told>(message.body, protocol);
      if (told) handler(*told);
      return told.has_value();
    };
  }

  template <class Request>
  void ask(ServiceId server, const Request& request, Buffer data, Done<Request> done) {
    send(server, {Request::type, 0, encode(request), std::move(data)},
         [done = std::move(done)](Result<wire::Message> message) {
           if (!message.ok()) return done(std::move(message).error(), {});
           auto reply = wire::decode<typename Request::Reply>(message->body);
           if (!reply) return done(Error(Code::transient, "a malformed reply"), {});
           done(std::move(*reply), std::move(message->data));
         });
  }
  template <class Told>
  void tell(ServiceId server, const Told& told) {
    send(server, {Told::type, 0, encode(told, protocol_with(server)), {}}, nullptr);
  }

  // From another server. False: it is malformed, or none of these.
  bool received(uint64_t link, wire::Message message);

 private:
  using Respond = std::function<void(wire::Message)>;
  using Ended = std::function<void(Result<wire::Message>)>;
  using Handler = std::function<bool(wire::Message, uint8_t protocol, const Respond&)>;
  uint8_t protocol_with(ServiceId server) const;
  void send(ServiceId server, wire::Message message, Ended ended);
  void later(std::function<void()> work);

  io::Host& host_;
  Links& links_;
  Peers& peers_;
  ServiceId self_;
  std::map<wire::MessageType, Handler> handlers_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::serve
