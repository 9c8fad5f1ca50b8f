// Coder: makes the stripes of those bands whose coder's set (stripe/names.h) this server leads, a
// few at a time, of what primaries and keepers propose. It also hands what other coders and keepers
// ask to the primaries here.
//
// Proposals are hints: one that is lost comes again with the next census (upkeep/census.h). A unit
// that was given up rests, longer each time. What only a nearly full disk makes worth the work
// comes last, the worst of it first. Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>

#include "storage/upkeep/stripe_maker.h"

namespace sp::upkeep {

class SetWork;

class Coder {
 public:
  // `find`: of the set's primary, if that is here; else null.
  Coder(Context& context, std::function<SetWork*(SetId)> find);

  CodingPace& pace() { return pace_; }
  void tick();
  std::string trouble(GroupId group) const;  // CodedNews::trouble
  size_t at_work() const { return makers_.size(); }

 private:
  using Task = std::pair<SetId, wire::Proposal>;  // without its waste
  struct Urge {
    uint8_t rank = 0;  // the lowest goes first
    uint8_t fill_percent = 0;
  };
  struct Rest {
    Urge urge;
    io::Duration pause{};
    io::Instant until;
    bool waits = true;  // to be tried again then
  };

  void add(const Task& task, Urge urge);
  bool drop_worse(GroupId group, uint8_t rank);
  void begin_more();
  void begin(const Task& task, Urge urge);
  void ended(const Task& task, Urge urge, bool made, const std::string& why_not);

  Context& context_;
  std::function<SetWork*(SetId)> find_;
  CodingPace pace_;
  std::map<GroupId, std::multimap<uint8_t, Task>> queues_;  // by rank, then by arrival
  std::map<Task, Urge> queued_;
  std::map<Task, std::shared_ptr<StripeMaker>> makers_;
  std::map<Task, Rest> resting_;
  std::map<GroupId, std::string> troubles_;
  GroupId served_last_ = 0;
  uint32_t surveys_ = 0;  // that are left in this tick
};

}  // namespace sp::upkeep
