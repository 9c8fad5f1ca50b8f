// Courier: brings a request to the active management service of another member, and remembers when
// each member has last answered.
//
// A change is sent again only where it is known to have done nothing. A member that has been silent
// for `silence_max` is unreachable: its open requests end, and new ones fail at once. Only brief
// requests still go out, and the first answer to one of them ends that state. Time in which this
// service itself did not run is nobody's silence. Nor is the longer pause between the news of a
// large system, as long as the member has answered all that it was asked.
// Thread rule: one reactor. Destroying the Courier drops what is open, without an answer.
#pragma once
#include <list>
#include <map>
#include <set>

#include "cluster/map/system.h"
#include "mgmt/system/links.h"
#include "platform/io/host.h"
#include "platform/io/waits.h"

namespace sp::mgmt {

// The time between two questions for news. It grows with the system, so that the number of
// questions in a second does not.
inline constexpr auto news_every_least = std::chrono::seconds(2);
io::Duration news_interval(const map::MemberList& list);

class Courier {
 public:
  static constexpr auto silence_max = std::chrono::seconds(5);

  Courier(io::Host& host, MemberLinks* links)
      : clock_(host.clock), links_(links), ticked_(clock_.now()), ticks_(host.reactor) {}

  // See MemberQuestion. A brief request is periodic too, and tries each address once.
  enum class Kind { single, periodic, brief };
  // The task is done in a later turn. If it is cancelled, the request stays open, because its
  // answer shows that the member is alive.
  Task<MemberAnswer> send(const map::SystemMember& to, Request request, Kind kind);
  void tick(const map::MemberList& list);        // several times a second
  void expect(const map::SystemMember& member);  // its silence begins now
  // It has four seconds left to answer. The caller asks it at once.
  void doubt(const map::SystemMember& member);

  io::Duration silence_of(const map::SystemMember& member) const;  // may be negative
  size_t open_requests(const map::SystemMember& member) const;     // but for brief ones
  bool is_unreachable(const map::SystemMember& member) const;
  std::string trouble_of(const map::SystemMember& member) const;  // why it does not answer

 private:
  struct Route {
    io::Instant heard;  // plus `pause_`, until the next request
    std::string address{}, trouble{};
  };
  struct PendingRequest {
    uint64_t membership = 0;
    MemberQuestion question;
    io::Instant begun;
    uint64_t number = 0;  // at the links; 0: it waits for the next tick
  };

  Task<MemberAnswer> deliver(map::SystemMember to, MemberQuestion question);
  // Nothing: the request has done nothing there, and may be sent again.
  Task<std::optional<MemberAnswer>> try_address(PendingRequest& request, std::string address);
  io::Duration own_stall() const;  // since the last tick
  bool is_silent(const Route& route) const;

  const io::Clock& clock_;
  MemberLinks* const links_;
  io::Instant ticked_;
  io::Duration pause_{};              // what the size of the system adds to news_every_least
  std::map<uint64_t, Route> routes_;  // by membership
  std::set<uint64_t> memberships_;    // of the members that stay
  std::list<PendingRequest> pending_;
  io::Conditions ticks_;
  io::TaskGroup deliveries_;
};

// The name of the API's error in the answer, or an empty text.
std::string error_name_of(const MemberAnswer& answer);

}  // namespace sp::mgmt
