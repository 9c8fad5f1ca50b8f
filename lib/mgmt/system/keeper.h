// SystemKeeper: exchanges news with the other members of the system, at each news_interval() and
// when the member list changes. News is the list, where the checksums differ, and a summary of the
// health. A member that owes an answer, or has not shown the list, is asked every two seconds.
//
// In a large system that interval is too long to notice a failure. So each active service *watches*
// the next reachable member of the list, and tells the others when that one is late with an answer.
// They then ask it themselves. A report alone makes no member unreachable.
//
// The active service applies map/system_rules.h to what it hears. It shows only lists that are in
// the map, so what it has shown outlives it. Another service only asks for the summaries. The
// keeper does nothing in an Api without MemberLinks. Thread rule: the reactor's. The Core
// shares it.
#pragma once
#include <vector>

#include "api/value.h"
#include "cluster/map/system_rules.h"
#include "mgmt/requests/context.h"
#include "mgmt/system/courier.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

inline constexpr std::string_view news_call = "SpSystemNews";

class SystemKeeper {
 public:
  struct News {
    Value summary;
    io::Instant heard;
  };

  explicit SystemKeeper(Core& core);
  Task<Status> run(Job& job);
  Reply answer_news(MemberClaim claim, Value json);  // of an admitted member

  // A request of this cluster for `to`, without a caller.
  Request request_for(const map::SystemMember& to, std::string method, std::string_view call,
                      std::string json) const;
  Courier& courier() { return courier_; }
  const map::ShownLists& shown() const { return shown_; }
  const News* news_of(const map::SystemMember& member) const;  // also of this cluster; or null

 private:
  struct Message;
  struct Peer {
    io::Instant ask_at;
    uint64_t told = 0;  // the checksum that it was last sent
    io::Instant asked{};
    ClusterId late = 0;  // the member that the next question reports to it
    Task<> exchange{};
  };

  const map::MemberList& list() const { return core_.map().system_members; }
  ClusterId self() const { return core_.map().cluster.id; }
  void follow(const std::vector<map::Change>& changes);
  void ask_due_members();
  Task<> renew_summary();
  void watch(const std::vector<const map::SystemMember*>& others);
  void doubt(ClusterId late);
  bool is_due(const map::SystemMember& member, const Peer& peer) const;
  Task<> exchange_news(map::SystemMember member);
  Task<> take_list(ClusterId from, const Message& news);
  void put_list(Message& news, ClusterId to) const;
  Task<> propose(const map::MemberList& next);

  Core& core_;
  Job* job_ = nullptr;  // null without MemberLinks
  Courier courier_;
  io::Wakeup wakeup_;
  uint64_t checksum_ = 0;           // of list()
  std::map<uint64_t, Peer> peers_;  // by membership
  std::map<uint64_t, News> news_;   // by membership
  map::ShownLists shown_;
  ClusterId reported_ = 0;  // the watched member, once the others are told that it is late
};

}  // namespace sp::mgmt
