// Door: how a further lane reaches the process that serves its session (sites/lanes.h). sshd starts
// a process for each connection; that one hands its standard input and output through the door,
// and waits. It joins no cluster. Both ends must be of one user and serve one site.
//
// Thread rule: the reactor's thread.
#pragma once
#include <functional>
#include <list>
#include <optional>

#include "backup/sites/link.h"
#include "backup/stream/fd_stream_linux.h"
#include "platform/io/linux/fd_watch.h"

namespace sp::io {
class RealHost;
}

namespace sp::station {

// What the caller asks sshd for, before the ticket.
constexpr std::string_view lane_command = "lane ";
// A session has many lanes, and a user has 64 MiB for all pipes: pipe(7).
constexpr int lane_pipe_bytes = 256 << 10;

class Door {
 public:
  Door(io::RealHost& real, std::string site, std::function<void(sites::Pipes)> admit);
  const std::string& ticket() const { return ticket_; }  // empty: the door could not be made

 private:
  struct Guest {
    replicate::OwnFd socket;
    std::unique_ptr<io::FdWatch> watch;
  };
  void accept();
  void receive(std::list<Guest>::iterator guest);

  io::RealHost& real_;
  const std::string site_;
  std::function<void(sites::Pipes)> admit_;
  std::string ticket_;
  Guest listener_;
  std::list<Guest> guests_;  // that have not handed over yet
};

// The ticket, if sshd has started this process for a lane.
std::optional<std::string> ticket_of_lane();
// Returns when the session has let go of the lane.
Status serve_lane(const std::string& site, const std::string& ticket);

}  // namespace sp::station
