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

#include "cluster/map/system.h"
#include "mgmt/system/links.h"
#include "platform/base/lifetime.h"
#include "platform/io/clock.h"

namespace sp::api {

// The time between two questions for news. It grows with the system, so that the number of
// questions in a second does not.
inline constexpr auto news_every_least = std::chrono::seconds(2);
io::Duration news_interval(const map::MemberList& list);

class Courier {
 public:
  static constexpr auto silence_max = std::chrono::seconds(5);
  using Done = std::function<void(MemberAnswer)>;

  Courier(const io::Clock& clock, MemberLinks* links)
      : clock_(clock), links_(links), ticked_(clock.now()) {}

  // See MemberQuestion. A brief request is periodic too, and tries each address once.
  enum class Kind { single, periodic, brief };
  // `done` never runs inside send().
  void send(const map::SystemMember& to, Request request, Kind kind, Done done);
  void tick(const map::MemberList& list);  // several times a second, and when the list changes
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
  struct Errand {
    uint64_t membership = 0;
    MemberQuestion question;
    Done done;
    io::Instant begun;
    std::vector<std::string> addresses{}, untried{};
    uint64_t number = 0;  // at the links; 0: it waits for the next tick
  };
  using Errands = std::list<Errand>;

  void begin_round(Errands::iterator errand);
  void try_next(Errands::iterator errand);
  void take_answer(Errands::iterator errand, MemberAnswer answer);
  void finish(Errands::iterator errand, MemberAnswer answer);
  io::Duration own_stall() const;  // since the last tick
  bool is_silent(const Route& route) const;

  const io::Clock& clock_;
  MemberLinks* const links_;
  io::Instant ticked_;
  io::Duration pause_{};              // what the size of the system adds to news_every_least
  std::map<uint64_t, Route> routes_;  // by membership
  Errands errands_;
  Lifetime lifetime_;
};

// The name of the API's error in the answer, or an empty text.
std::string error_name_of(const MemberAnswer& answer);

}  // namespace sp::api
