// CodingPace: what the sets of one server share while they code and thaw: since when their content
// is quiet, how many bytes they may still move, when they give way to clients, and places for work.
// Thread rule: one reactor.
#pragma once
#include <deque>
#include <map>
#include <set>

#include "cluster/wire/stripe_messages.h"
#include "storage/upkeep/move_pace.h"
#include "storage/upkeep/rebuild_pace.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class CodingPace {
 public:
  explicit CodingPace(Context& context);

  void tick();

  // What has no newer version has not changed for Coding::after_ms. Each copy of a set remembers
  // that in memory. A server that starts, or gets a copy, asks the others; only when all
  // copies have stopped together the wait begins anew.
  Version quiet_to(SetId set, Version decided_to) const;

  // By Coding::bytes_per_second.
  bool may_move(GroupId group) const;
  void moved(GroupId group, uint64_t blocks) {
    owed_[group] += double(blocks) * limits::block_bytes;
  }

  // A client has read or written here in this tick or the one before.
  bool gives_way() const;
  // After a piece of a stripe that `began` then. Its time holds what it waited for disks, links and
  // cores, so it rests longer where those are short. `alike`: so many servers do such a piece side
  // by side. `pieces`: of that step, whose rests together take a quarter of Tuning::loan_max at
  // most. Zero: no rest.
  io::Duration rest_after(io::Instant began, uint32_t alike, uint32_t pieces) const;

  RebuildPace& rebuilds_from(DiskId disk) {
    const auto [pace, is_new] = rebuilds_.try_emplace(disk, context_.host);
    if (is_new) pace->second.tick(requests() != requests_before_);
    return pace->second;
  }

  uint32_t looks = 0;    // at objects, that are left in this tick
  uint32_t thawing = 0;  // objects
  MovePace moves;        // of the joiners and the keeper, in all groups

 private:
  struct Mark {
    io::Instant at;
    Version decided_to;
  };
  io::Duration after(GroupId group) const;
  void mark();
  void ask_ages();
  void ask_ages(ServiceId server, const std::vector<SetId>& sets);
  wire::AgesReply ages(const wire::AskAges& request) const;
  void learn(const wire::Age& age);
  uint64_t requests() const {
    return context_.counters.reads + context_.counters.writes + context_.counters.copy_writes;
  }

  Context& context_;
  std::map<SetId, std::deque<Mark>> marks_;  // ascending
  std::map<DiskId, RebuildPace> rebuilds_;
  std::map<GroupId, double> owed_;               // bytes that were moved ahead of the rate
  std::set<std::pair<SetId, ServiceId>> asked_;  // for its marks
  io::Instant ticked_, marked_, ask_next_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  uint64_t requests_at_tick_ = 0, requests_before_ = 0;  // and at the tick before
};

}  // namespace sp::upkeep
