#include "access/iscsi/server.h"

#include <map>
#include <set>

#include "access/iscsi/connection.h"
#include "platform/base/planted.h"

namespace sp::iscsi {
namespace {

constexpr size_t strangers_max = 256, sessions_max = 16384;
// A crowd of honest logins is not to push each other out, nor idlers to keep them out.
constexpr io::Duration stranger_grace = std::chrono::seconds(3);
constexpr io::Duration refusal_log_interval = std::chrono::seconds(1);

// RFC 7143, 6.3.5.
bool same_nexus(const Terms& left, const Terms& right) {
  return left.isid == right.isid && left.volume == right.volume && left.network == right.network &&
         left.host == right.host;
}

class Server final : public target::Front, private Connection::Owner {
 public:
  Server(io::Host& host, const target::View& view)
      : host_(host), view_(view), sweeper_(host.reactor) {}

  void accept(std::unique_ptr<io::Socket> socket, const std::string& portal) override {
    const io::Instant now = host_.clock.now();
    if (strangers_.size() >= strangers_max) {
      const auto [oldest, since] = *strangers_.begin();
      if (now - since < stranger_grace) return;
      connections_.at(oldest).connection->close();
    }
    const uint64_t id = ++id_last_;
    strangers_[id] = now;
    Owner& owner = *this;
    connections_[id].connection =
        std::make_unique<Connection>(host_, view_, owner, id, std::move(socket), portal);
  }

  void view_changed() override {
    for (const auto& [id, entry] : connections_) entry.connection->view_changed();
  }

  std::vector<wire::TargetSession> sessions() const override {
    std::vector<wire::TargetSession> all;
    for (const auto& [id, entry] : connections_)
      if (const Session* const session = entry.connection->session())
        all.push_back(session->report());
    return all;
  }

 private:
  struct Entry {
    std::unique_ptr<Connection> connection;
    uint16_t tsih = 0;
  };

  // The old session is not told to hurry back: it may be that of a clone with the same name.
  uint16_t make_room(uint64_t id, const Terms& terms) override {
    const bool normal = !terms.target.empty();
    for (const auto& [other, entry] : connections_) {
      Session* const old = normal ? entry.connection->session() : nullptr;
      if (old != nullptr && same_nexus(old->terms(), terms) &&
          !SP_PLANTED_BUG(iscsi_old_session_stays))
        old->end("the host has logged in again", Link::Closer::target);
    }
    if (tsihs_.size() >= sessions_max) return 0;
    if (normal) strangers_.erase(id);
    do ++tsih_last_;
    while (tsih_last_ == 0 || !tsihs_.insert(tsih_last_).second);
    return connections_.at(id).tsih = tsih_last_;
  }

  void refused(const Terms& terms, std::string_view why) override {
    ++refusals_;
    if (refusal_logged_ && host_.clock.now() - *refusal_logged_ < refusal_log_interval) return;
    refusal_logged_ = host_.clock.now();
    host_.log.warning("login refused", {{"host", terms.host},
                                        {"from", terms.peer.text()},
                                        {"target", terms.target},
                                        {"why", why},
                                        {"refusals", refusals_}});
  }

  void cold_reset(VolumeId volume) override {
    for (const auto& [id, entry] : connections_) {
      Session* const session = entry.connection->session();
      if (session != nullptr && session->terms().volume == volume)
        session->drop("a host has asked for a cold reset");
    }
  }

  void closed(uint64_t id) override {
    strangers_.erase(id);
    tsihs_.erase(connections_.at(id).tsih);
    closed_.push_back(id);
    if (sweeper_.armed()) return;
    sweeper_.arm({}, [this] {
      for (const uint64_t gone : std::exchange(closed_, {})) connections_.erase(gone);
    });
  }

  io::Host& host_;
  const target::View& view_;
  uint64_t id_last_ = 0, refusals_ = 0;
  uint16_t tsih_last_ = 0;
  std::optional<io::Instant> refusal_logged_;
  std::map<uint64_t, Entry> connections_;
  std::map<uint64_t, io::Instant> strangers_;  // those without a normal session, since when
  std::set<uint16_t> tsihs_;
  std::vector<uint64_t> closed_;
  io::Timer sweeper_;
};

}  // namespace

std::unique_ptr<target::Front> make_server(io::Host& host, const target::View& view) {
  return std::make_unique<Server>(host, view);
}

}  // namespace sp::iscsi
