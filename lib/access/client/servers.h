// Servers: the connections of one client process to the servers, shared by its volumes.
//
// A request ends exactly once, in a later turn: with the reply, or with an Error when the
// connection could not be made or was lost, also because the server left some request unanswered
// for too long (is_overdue); the outcome is then unknown and the owner asks again wherever the
// map says. At most limits::client_window_per_server requests are in flight to one server; the rest
// waits, and the volumes take turns. Requests are never repeated here.
//
// While small requests are about, here or at a server, large ones wait for a BulkWindow. So the
// small ones pass them.
//
// A server that owes answers and says nothing is asked whether it is there. One that does not
// answer, or cannot be reached, although the map has it up, is spoken to through another server
// (wire/detour.h) until the direct way works again, which is tried with growing pauses: the way may
// be broken between the two only.
//
// A server of the own node is reached through shared memory. If that fails, the client uses TCP,
// and tries again with growing pauses. Thread rule: one reactor.
#pragma once
#include <array>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "access/client/bulk_window.h"
#include "access/client/meters.h"
#include "access/client/read_choice.h"
#include "access/client/volume.h"
#include "cluster/map/map.h"
#include "cluster/wire/connection.h"
#include "cluster/wire/detour.h"
#include "platform/base/callback.h"
#include "platform/base/turns.h"
#include "platform/io/host.h"

namespace sp::client {

class Servers {
 public:
  using Reply = Callback<void(Result<wire::Message>)>;

  Servers(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self,
          const Tuning& tuning);
  ~Servers();

  const wire::Identity& self() const { return self_; }
  const Tuning& tuning() const { return tuning_; }
  Meters& meters() { return meters_; }
  // message.request is filled in here. `volume`: whose turn it takes, or 0.
  void request(const map::Service& server, VolumeId volume, wire::Message message, Reply reply);
  // The same for a piece of a large operation. `bytes`: what it counts for in its window.
  enum class Bulk : uint8_t { read, write, discard };
  void request_bulk(const map::Service& server, VolumeId volume, wire::Message message, Bulk kind,
                    uint32_t bytes, Reply reply);
  void release_bulk();  // what waits for a window leaves now, so that nothing later passes it
  void note_small_request(io::Instant now);
  bool has_small_requests() const { return host_.clock.recent() < any_small_until_; }
  // Whether a request would leave at once, without a detour, over a connection with little load.
  // Starts to connect if there is no connection.
  bool takes_direct_write(const map::Service& server);
  // The requests that are open at the server. None: a further one would not leave at once, or would
  // take a detour. Starts to connect if there is no connection.
  std::optional<uint32_t> load_of(const map::Service& server);
  const std::shared_ptr<ReadChoice>& read_choice(DiskId disk, bool are_primaries_far);
  size_t open_requests() const;  // sent or waiting
  // Takes the addresses of the nodes from the map. map_changed does this too.
  void follow_addresses(const map::Map& map);
  // The reply that is being handled has block data that changed on its way.
  void note_garbled_reply();
  // That of the connection which has brought the reply that is being handled.
  uint8_t reply_protocol() const { return reply_protocol_; }
  // Gives up connections to servers that the map knows to be down or started anew.
  void map_changed(const map::Map& map);
  // Requests end without an answer: where a server has to be gone round and no other one is
  // connected, some of these are.
  void look_for_others(const map::Map& map);
  // Those that it has asked lately and cannot reach directly.
  std::vector<ServiceId> unreachable() const;

 private:
  struct Charge {  // of a request to a window
    Bulk kind = Bulk::read;
    uint32_t bytes = 0;  // 0: none
    uint32_t round = 0;
  };
  struct Slot {
    Charge charge;
    Reply reply;
    uint32_t round = 0;
    bool used = false;
    io::Instant since;
  };
  struct Waiting {
    wire::Message message;
    Reply reply;
    Charge charge{};
    VolumeId volume = 0;  // of one with a charge
  };
  struct BulkQueue {
    BulkWindow window;
    Turns<VolumeId, Waiting> waiting;
    uint32_t next_bytes = 0;  // of the request that was taken last
    bool has_moved = true;    // since the last tick
  };
  struct Link {
    explicit Link(io::Reactor& reactor) : redial(reactor) {}
    ServiceId service;
    std::string address;
    uint64_t start_id = 0;
    std::unique_ptr<io::Net::Attempt> attempt;
    std::unique_ptr<wire::Connection> connection;
    bool ready = false;
    bool is_loaded = false;     // too much for direct writes, at some time since the last tick
    io::Instant heard, pinged;  // it, last; the latter before the former: it owes no pong
    io::Instant answered_late{INT64_MIN / 2};  // a request, after half of limits::request_timeout
    // Not directly before this, as that has failed; and how long that is each time.
    io::Instant direct_next{INT64_MIN / 2}, direct_since{INT64_MAX};
    io::Duration direct_pause{};
    uint32_t refusals = 0;        // of connections, in a row
    std::optional<ServiceId> by;  // the connection goes through this server
    std::shared_ptr<wire::Detour> detour;
    uint64_t detour_number = 0;
    uint64_t carries_last = 0;  // the number of the last detour that went through this one
    bool is_shared = false;     // the connection uses shared memory
    io::Instant local_next{INT64_MIN /
                           2};  // shared memory has failed, and is not tried before this
    io::Duration local_pause{};
    std::optional<Error> local_failure;  // not logged yet
    io::Duration backoff{};
    io::Timer redial;
    std::vector<Slot> slots;
    std::vector<uint32_t> free_slots;
    Turns<VolumeId, Waiting> waiting;
    std::array<BulkQueue, 3> bulk;           // by Bulk
    io::Instant small_until{INT64_MIN / 2};  // as the server says
  };
  Link& link_to(const map::Service& server);
  void dial(Link& link);
  void dial_directly(Link& link, io::Duration timeout);
  void start(Link& link, std::unique_ptr<io::Socket> socket);
  void lost(Link& link, const Error& why);
  void received(Link& link, wire::Message message);
  void pump(Link& link);
  bool has_room(const Link& link) const;
  void send(Link& link, Waiting request);
  void refuse(Link& link, Waiting request);
  void tick();
  static bool is_overdue(const Link& link, const Slot& slot, io::Instant now);
  bool is_silent(Link& link);
  // servers_bulk.cc
  bool holds_bulk_back(const Link& link) const;
  void note_small_requests_at(Link& link);
  void pump_bulk(Link& link);
  void end_charge(Link& link, Slot& slot);
  void watch_bulk(Link& link);
  void release(Link& link, BulkQueue& queue);
  // servers_local.cc
  bool is_local_due(const Link& link) const;
  void dial_locally(Link& link);
  void local_failed(Link& link, const Error& why);
  void report_fallbacks();
  // servers_detours.cc
  void direct_failed(Link& link, const Error& why);
  bool go_round(Link& link);
  Link* choose_other(const Link& link);
  void leave_detour(Link& link);
  void try_directly(Link& link);
  void take_detour_message(const Link& from, const wire::Message& message);

  io::Host& host_;
  wire::Identity self_;
  Tuning tuning_;
  std::unique_ptr<wire::Networks> networks_;
  Meters meters_{host_.clock, networks_.get()};
  Link* replying_ = nullptr;  // the link of the newest reply
  uint8_t reply_protocol_ = 0;
  std::map<ServiceId, std::unique_ptr<Link>> links_;
  std::map<std::pair<DiskId, bool>, std::shared_ptr<ReadChoice>> read_choices_;
  uint64_t detour_last_ = 0;                                                 // number given to one
  io::Instant small_until_{INT64_MIN / 2}, any_small_until_{INT64_MIN / 2};  // here; or at a server
  io::Timer tick_timer_;
};

}  // namespace sp::client
