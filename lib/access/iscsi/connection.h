// Connection: a Link with its Login, and then with its Session. Thread rule: the reactor's.
#pragma once
#include "access/iscsi/session.h"

namespace sp::iscsi {

class Connection final : private Link::User {
 public:
  // Of a login, and of a discovery session with its login: anybody may begin those.
  static constexpr io::Duration stranger_time_max = std::chrono::seconds(30);
  // How long a refusal waits for another View: while a target is on its way to its next owner, and
  // while the news of an export may be on their way to this service.
  static constexpr io::Duration owner_wait = std::chrono::seconds(2);
  static constexpr io::Duration export_wait = std::chrono::milliseconds(500);

  class Owner {
   public:
    virtual ~Owner() = default;
    // Ends the session that this one replaces, and returns a TSIH; 0: there are too many.
    virtual uint16_t make_room(uint64_t id, const Terms& terms) = 0;
    virtual void refused(const Terms& terms, std::string_view why) = 0;
    virtual void cold_reset(VolumeId volume) = 0;
    virtual void closed(uint64_t id) = 0;  // to be destroyed in a later turn
  };

  Connection(io::Host& host, const target::View& view, Owner& owner, uint64_t id,
             std::unique_ptr<io::Socket> socket, const std::string& portal);
  void view_changed();
  void close() { link_.close(); }  // not with a normal session
  // The normal session, while it lasts.
  Session* session() const { return session_ && session_->has_unit() ? session_.get() : nullptr; }

 private:
  Link::Landing place(const Header& header) override;
  void arrived(const Header& header, Buffer data) override;
  Link::Window leaving() override;
  void broken(std::string_view why) override;
  void follow(Login::Step step);
  void refuse(const Login::Step& step);

  io::Host& host_;
  const target::View& view_;
  Owner& owner_;
  uint64_t id_;
  Login login_;
  io::Timer deadline_, patience_;
  Link link_;
  std::unique_ptr<Session> session_;
};

}  // namespace sp::iscsi
