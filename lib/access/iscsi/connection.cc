#include "access/iscsi/connection.h"

namespace sp::iscsi {

Connection::Connection(io::Host& host, const target::View& view, Owner& owner, uint64_t id,
                       std::unique_ptr<io::Socket> socket, const std::string& portal)
    : host_(host),
      view_(view),
      owner_(owner),
      id_(id),
      login_(view, host.random, portal, socket->peer()),
      deadline_(host.reactor),
      patience_(host.reactor),
      link_(host.reactor, std::move(socket), *this, [this] {
        patience_.cancel();
        owner_.closed(id_);
      }) {
  deadline_.arm(stranger_time_max, [this] { close(); });
}

void Connection::view_changed() {
  if (session_ != nullptr)
    session_->view_changed();
  else if (patience_.armed())
    follow(login_.look_again());
}

Link::Landing Connection::place(const Header& header) {
  return {Buffer::allocate(header[field::data_size])};
}

void Connection::arrived(const Header& header, Buffer data) {
  if (patience_.armed()) return close();  // it has not waited for its answer
  follow(login_.take(header, data.bytes()));
}

Link::Window Connection::leaving() { return {login_.terms().cmd_sn, login_.terms().cmd_sn}; }

void Connection::broken(std::string_view why) {
  host_.log.debug("login broken off", {{"from", login_.terms().peer.text()}, {"why", why}});
}

void Connection::follow(Login::Step step) {
  if (step.next == Login::Next::view) {
    if (patience_.armed()) return;
    return patience_.arm(step.status() == LoginStatus::unavailable ? owner_wait : export_wait,
                         [this] {
                           const Login::Step last = login_.look_again();
                           last.next == Login::Next::view ? refuse(last) : follow(last);
                         });
  }
  patience_.cancel();
  if (step.next == Login::Next::end) return refuse(step);
  if (step.next == Login::Next::request)
    return link_.send(step.answer, Buffer::copy_of(as_bytes(step.text)));
  const Terms& terms = login_.terms();
  const uint16_t tsih = owner_.make_room(id_, terms);
  if (tsih == 0)
    return refuse(
        login_.refuse(LoginStatus::out_of_resources, "this service has too many sessions"));
  link_.send(step.answer.set(field::tsih, tsih), Buffer::copy_of(as_bytes(step.text)));
  if (!terms.target.empty()) deadline_.cancel();
  session_ = std::make_unique<Session>(host_, view_, link_, terms, tsih,
                                       [this] { owner_.cold_reset(login_.terms().volume); });
}

void Connection::refuse(const Login::Step& step) {
  if (step.status() != LoginStatus::moved) owner_.refused(login_.terms(), step.why);
  link_.send(step.answer, Buffer::copy_of(as_bytes(step.text)));
  link_.finish(Link::Closer::initiator);
}

}  // namespace sp::iscsi
