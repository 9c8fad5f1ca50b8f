#include "storage/upkeep/coder.h"

#include <algorithm>

#include "cluster/map/split_rules.h"
#include "cluster/map/striping.h"
#include "platform/base/probe.h"
#include "storage/upkeep/set_work.h"

namespace sp::upkeep {

namespace {
constexpr size_t queued_max = 16384, resting_max = 1024;
constexpr uint32_t surveys_of_tick = 32;
constexpr io::Duration unit_rest_first = std::chrono::milliseconds(100);
constexpr const char* not_led = "a disk set of the band is not led by that server";
}  // namespace

Coder::Coder(Context& context, std::function<SetWork*(SetId)> find)
    : context_(context), find_(std::move(find)), pace_(context) {
  Exchange& exchange = context.exchange;
  exchange.listen<wire::Propose>([this](const wire::Propose& told) {
    for (const wire::Proposal& proposal : told.units) {
      const auto rank =
          static_cast<uint8_t>(proposal.waste_percent == 0 ? 0 : 100 - proposal.waste_percent);
      add({told.set, {proposal.unit, proposal.shift}}, {rank, told.fill_percent});
    }
    begin_more();
  });
  exchange.serve<wire::Lend>([this](const wire::Lend& request, const Buffer&, const auto& answer) {
    if (SetWork* const work = find_(request.set)) return work->lend(request, answer);
    answer({.text = not_led}, {});
  });
  exchange.listen<wire::Seal>([this](const wire::Seal& told) {
    if (SetWork* const work = find_(told.set)) work->loans().seal(told);
  });
  exchange.serve<wire::ListStripes>(
      [this](const wire::ListStripes& request, const Buffer&, const auto& answer) {
        if (SetWork* const work = find_(request.set))
          return answer(work->loans().list(request), {});
        answer({.text = not_led}, {});
      });
}

void Coder::add(const Task& task, Urge urge) {
  const auto rest = resting_.find(task);
  if (rest != resting_.end() && context_.now() < rest->second.until) return;
  if (makers_.contains(task)) return;
  if (const auto known = queued_.find(task); known != queued_.end()) {
    known->second.fill_percent = std::max(known->second.fill_percent, urge.fill_percent);
    return;
  }
  if (queued_.size() == queued_max && !drop_worse(task.first.group, urge.rank)) return;
  queued_.emplace(task, urge);
  queues_[task.first.group].emplace(urge.rank, task);
}

// Else a flood of stripes with little waste would keep all others out of the queue.
bool Coder::drop_worse(GroupId group, uint8_t rank) {
  const auto queue = queues_.find(group);
  if (queue == queues_.end() || queue->second.rbegin()->first <= rank) return false;
  queued_.erase(queue->second.extract(std::prev(queue->second.end())).mapped());
  return true;
}

void Coder::tick() {
  const io::Instant now = context_.now();
  pace_.tick();
  surveys_ = surveys_of_tick;
  for (const auto& [task, maker] : decltype(makers_)(makers_)) maker->tick();
  for (auto& [task, rest] : resting_)
    if (now >= rest.until && std::exchange(rest.waits, false)) add(task, rest.urge);
  std::erase_if(resting_, [&](const auto& entry) {
    return now - entry.second.until > context_.tuning.coder_rest_max &&
           !queued_.contains(entry.first) && !makers_.contains(entry.first);
  });
  std::erase_if(troubles_, [&](const auto& trouble) {
    return std::ranges::none_of(
        resting_, [&](const auto& rest) { return rest.first.first.group == trouble.first; });
  });
  begin_more();
}

// Groups take turns. What waits of one that is paused, or coded no more, goes.
void Coder::begin_more() {
  for (size_t idle = 0; idle < queues_.size();) {
    if (surveys_ == 0 || makers_.size() >= context_.tuning.stripes_at_a_time) return;
    auto next = queues_.upper_bound(served_last_);
    if (next == queues_.end()) next = queues_.begin();
    served_last_ = next->first;
    const map::Coding* const coding = map::coding_of(context_.map(), served_last_);
    const bool codes = coding != nullptr && coding->ending == 0 && coding->bytes_per_second > 0;
    if (codes && !pace_.may_move(served_last_)) {
      ++idle;
      continue;
    }
    idle = 0;
    const Task task = next->second.extract(next->second.begin()).mapped();
    if (next->second.empty()) queues_.erase(next);
    const Urge urge = queued_.extract(task).mapped();
    if (codes) begin(task, urge);
  }
}

void Coder::begin(const Task& task, Urge urge) {
  const map::Map& map = context_.map();
  const auto& [set, proposal] = task;
  const uint32_t k = map::coding_of(map, set.group)->data;
  const SetId id = stripe::band_of(set.group, proposal.unit, k, map.groups.at(set.group).set_count);
  const map::Band* const band = map::band_of(map, id);
  SetWork* const work = find_(set);
  if (work == nullptr || band == nullptr || stripe::coder_set(id, k) != set ||
      map.is_deleted(proposal.unit.layer) || !map::why_not_whole(map, *band).empty())
    return;
  // The proposal may be from before a split, and have a shift that leads to the other half.
  const SetId first = map::set_of_band(id, k, 0);
  const uint32_t first_member = proposal.unit.index * k - proposal.shift;
  if (map::ending_of(map, set) != 0 ||
      set_at_span(first, first_member, map::span_of(map, first)) != first)
    return;
  const Version number = work->survey_number();
  if (number.is_zero()) return;
  --surveys_;
  const auto maker = std::make_shared<StripeMaker>(
      context_, pace_, *band, proposal, urge.fill_percent, number,
      [this, coder = set] {
        SetWork* const now = find_(coder);
        return now == nullptr ? Version() : now->next_number();
      },
      [this, task, urge](bool made, const std::string& why_not) {
        ended(task, urge, made, why_not);
      });
  makers_.emplace(task, maker);
  maker->start();
}

void Coder::ended(const Task& task, Urge urge, bool made, const std::string& why_not) {
  makers_.erase(task);
  if (made) troubles_.erase(task.first.group);
  if (why_not.empty()) {
    if (resting_.erase(task) != 0) troubles_.erase(task.first.group);
  } else if (resting_.size() < resting_max || resting_.contains(task)) {
    SP_PROBE(upkeep_stripe_given_up);
    Rest& rest = resting_[task];
    rest.urge = urge;
    const io::Duration longest = context_.tuning.coder_rest_max;
    // One that is refused once, as an object was being written, is no trouble.
    if (rest.pause > io::Duration::zero()) troubles_[task.first.group] = why_not;
    rest.waits = rest.pause < longest;
    rest.pause = std::min(std::max(rest.pause * 2, unit_rest_first), longest);
    rest.until = context_.now() + rest.pause;
  }
  begin_more();
}

std::string Coder::trouble(GroupId group) const {
  const auto found = troubles_.find(group);
  return found == troubles_.end() ? "" : found->second;
}

}  // namespace sp::upkeep
