// Port: the vhost-user socket of one volume. It serves one connection at a time. The next
// connection starts only after all requests of the previous one have ended.
//
// With a Park, the listening socket and the connection outlive the Port and this process. Only then
// does the Port offer live migration. Thread rule: the reactor's.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "access/vhost/fenced_sessions_linux.h"
#include "access/vhost/park_linux.h"
#include "access/vhost/session_linux.h"

namespace sp::vhost {

class Port {
 public:
  // `saved` is what Park::load() gave, or has only one file: the listening socket. The device and
  // `fenced` outlive the Port.
  Port(io::RealHost& host, SessionOptions options, Parcel saved, std::optional<Park> park,
       FencedSessions& fenced);

  bool is_in_use();
  // While it is false, new connections wait.
  void set_accepting(bool accepting);
  void resized();
  // Fails all requests of the connected guest, and empties the park. Only destruction may follow.
  void close();

 private:
  void accept();
  void accept_later();
  void start(Setup setup);
  void save(const Setup* setup);
  void settle();

  io::RealHost& host_;
  SessionOptions options_;
  FencedSessions& fenced_;
  std::optional<Park> park_;
  os::Fd listener_;
  std::unique_ptr<io::FdWatch> watch_;
  std::unique_ptr<Session> session_;
  std::weak_ptr<void> requests_;  // of the latest Session
  io::Timer settle_, accept_;
  bool save_failed_ = false, refusal_logged_ = false;
};

}  // namespace sp::vhost
