// FencedSessions: keeps fenced Sessions until their front ends disconnect, also after their Ports
// are gone. A front end that lost its connection would reconnect. If its guest had reset the device
// meanwhile, it would have no marks and pass for a new virtual machine. So these connections are
// parked as well. Thread rule: the reactor's.
#pragma once
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "access/vhost/park_linux.h"
#include "access/vhost/session_linux.h"

namespace sp::vhost {

class FencedSessions {
 public:
  // Keeps the handles of parks for a successor, under names that it chooses.
  struct Holder {
    Callback<Result<std::string>(const os::Fd& handle)> hold;  // empty: nothing is parked
    Callback<void(const std::string& name)> drop;
  };
  explicit FencedSessions(io::RealHost& host, Holder holder = {});

  void add(std::unique_ptr<Session> session);
  void take_over(const std::string& name, os::Fd handle);

 private:
  struct Entry {
    std::string name;
    std::optional<Park> park;
    std::unique_ptr<Session> session;
  };
  Status create_park(Entry& entry);
  Session::Events events_of(Entry& entry);
  void sweep();

  io::RealHost& host_;
  Holder holder_;
  std::list<Entry> entries_;
  io::Timer sweep_;
};

}  // namespace sp::vhost
