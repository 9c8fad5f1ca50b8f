// Coder: makes the stripes of those bands whose coder's set (stripe/names.h) this server leads, a
// few at a time, of what primaries and keepers propose. It also hands what other coders and keepers
// ask to the primaries here.
//
// Proposals are hints: one that is lost comes again with the next census (upkeep/census.h). A unit
// that was given up rests, longer each time. Thread rule: one reactor.
#pragma once
#include <deque>
#include <functional>
#include <map>
#include <set>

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
  using Task = std::pair<SetId, wire::Proposal>;
  struct Rest {
    io::Duration pause{};
    io::Instant until;
    bool waits = true;  // to be tried again then
  };

  void add(const Task& task);
  void begin_more();
  void begin(const Task& task);
  void ended(const Task& task, bool made, const std::string& why_not);

  Context& context_;
  std::function<SetWork*(SetId)> find_;
  CodingPace pace_;
  std::map<GroupId, std::deque<Task>> queues_;
  std::set<Task> queued_;
  std::map<Task, std::shared_ptr<StripeMaker>> makers_;
  std::map<Task, Rest> resting_;
  std::map<GroupId, std::string> troubles_;
  GroupId served_last_ = 0;
  uint32_t surveys_ = 0;  // that are left in this tick
};

}  // namespace sp::upkeep
