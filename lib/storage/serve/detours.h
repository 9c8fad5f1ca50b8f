// Detours: hands on bytes between clients (or management) that cannot reach another server, and
// that server (wire/detour.h). Nothing of them is looked at: the two ends prove to each other who
// they are, as over any connection.
//
// Only servers that the map has up are connected to. At most limits::detours_per_link_max for one
// client; a detour ends with either of its connections. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "cluster/map/map.h"
#include "cluster/wire/detour.h"
#include "platform/io/host.h"
#include "storage/serve/links.h"

namespace sp::serve {

class Detours {
 public:
  Detours(io::Host& host, Links& links) : host_(host), links_(links) {}

  // wire::is_of_detour. What no detour has asked for is dropped: it may have ended meanwhile.
  void handle(const Links::Peer& from, const wire::Message& message, const map::Map& map);
  void link_closed(uint64_t link);
  size_t open() const { return detours_.size(); }

 private:
  using Key = std::pair<uint64_t, uint64_t>;  // link, number
  struct Way {                                // one direction
    io::Socket* from = nullptr;
    io::Socket* to = nullptr;
    Buffer bytes;
  };
  struct Passage {
    std::shared_ptr<wire::Detour> near_end;
    std::unique_ptr<io::Net::Attempt> attempt;
    std::unique_ptr<io::Socket> near, far;
    Way there, back;
  };
  void open(const Key& key, const map::Map& map, ServiceId to);
  void connected(const Key& key, Result<std::unique_ptr<io::Socket>> socket);
  void hand_on(const Key& key, Way& way);
  void refuse(const Key& key, std::string why);

  io::Host& host_;
  Links& links_;
  std::map<Key, std::unique_ptr<Passage>> detours_;
};

}  // namespace sp::serve
