// Doors: the listeners of a target service, and the connections that came in by them.
//
// No old bytes: a host that gets no answer repeats its write by another path, and then writes the
// same block anew. Were the first one still read from its socket, it would land on top. No host
// gives a path up within a second. So when this process finds that it has stood still for longer,
// it cuts all connections before it reads from any. Thread rule: the reactor's.
#pragma once
#include <map>
#include <memory>
#include <string>

#include "access/target/front.h"

namespace sp::target {

class Doors {
 public:
  static constexpr io::Duration standstill_max = std::chrono::seconds(1);

  // Sockets that `front` was given may outlive this.
  Doors(io::Host& host, Front& front);
  ~Doors();

  // A portal may have several addresses. Nothing when it listens there already.
  Status open(const std::string& portal, const io::Address& address);
  void close(const std::string& portal);  // and cuts its connections
  bool is_open(const std::string& portal) const;
  io::Address address(const std::string& portal) const;  // the first one of an open portal

 private:
  class Guarded;
  struct Watch;
  void tick();

  io::Host& host_;
  Front& front_;
  std::shared_ptr<Watch> watch_;
  struct Door {
    io::Address wanted;
    std::unique_ptr<io::Listener> listener;
  };
  std::multimap<std::string, Door> doors_;
  io::Timer timer_;
};

}  // namespace sp::target
