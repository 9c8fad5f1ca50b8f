#include "consensus/beacon/link_watch.h"

#include <algorithm>
#include <bit>

#include "platform/base/planted.h"

namespace sp::beacon {

namespace {

// One failure is how TCP finds its speed.
constexpr unsigned lossy_from_failures = 2;
// With three in eight tries too. That is a loss of about 20 % of the packets.
constexpr unsigned broken_from_failures = 4;
constexpr uint32_t slow_from_us = 50'000;
constexpr uint64_t slow_factor = 8;  // beside the quickest link

}  // namespace

void LinkResults::add(NodeId from, const wire::LinkResult& result) {
  const auto [known, is_new] = results_.try_emplace({from, result.service.node}, result);
  if (result.failures > known->second.failures) known->second = result;
  quickest_us_.reset();
}

const wire::LinkResult* LinkResults::find(NodeId from, NodeId to) const {
  const auto found = results_.find({from, to});
  return found == results_.end() ? nullptr : &found->second;
}

// A busy beacon sees all its connections late, also that to its own node. Both ends have to agree.
std::optional<uint32_t> LinkResults::round_trip_us(NodeId a, NodeId b) const {
  uint32_t least = UINT32_MAX;
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    const wire::LinkResult* const far = find(from, to);
    const wire::LinkResult* const own = find(from, from);
    if (far == nullptr || is_cut(from, to)) return std::nullopt;
    const uint32_t own_us = own == nullptr || is_cut(from, from) ? 0 : own->quickest_us;
    least = std::min(least, far->quickest_us - std::min(own_us, far->quickest_us));
  }
  return least;
}

LinkQuality LinkResults::quality(NodeId a, NodeId b) const {
  unsigned tries = 0, failures = 0;
  for (const wire::LinkResult* const result : {find(a, b), find(b, a)}) {
    if (result == nullptr) continue;
    tries += result->tries;
    failures += result->failures;
  }
  if (tries == 0) return LinkQuality::unknown;
  if (failures >= broken_from_failures && 8 * failures >= 3 * tries) return LinkQuality::broken;
  if (failures >= lossy_from_failures) return LinkQuality::lossy;
  const uint32_t time_us = round_trip_us(a, b).value_or(0);
  if (time_us < slow_from_us) return LinkQuality::good;
  if (!quickest_us_) {
    quickest_us_ = time_us;
    for (const auto& [ends, result] : results_) {
      if (ends.first < ends.second)
        quickest_us_ =
            std::min(*quickest_us_, round_trip_us(ends.first, ends.second).value_or(UINT32_MAX));
    }
  }
  return time_us >= slow_factor * *quickest_us_ ? LinkQuality::slow : LinkQuality::good;
}

bool LinkResults::is_cut(NodeId from, NodeId to) const {
  const wire::LinkResult* const result = find(from, to);
  return result != nullptr && result->failures >= result->tries;
}

bool LinkResults::has_failures(NodeId from, NodeId to) const {
  const wire::LinkResult* const result = find(from, to);
  return result != nullptr && result->failures != 0;
}

size_t LinkResults::troubled_links(NodeId node, map::NodeMask others) const {
  const auto is_bad = [&](NodeId other) { return is_troubled(quality(node, other)); };
  return static_cast<size_t>(
      std::ranges::count_if(map::nodes_of(others & ~map::mask_of(node)), is_bad));
}

NodeId voter_with_better_links(const LinkResults& results, NodeId leader, map::NodeMask voters,
                               map::NodeMask willing) {
  const auto half = static_cast<size_t>(std::popcount(voters & ~map::mask_of(leader)) / 2);
  if (results.troubled_links(leader, voters) <= half) return 0;
  NodeId best = 0;
  size_t least = half + 1;
  for (const NodeId voter : map::nodes_of(voters & willing)) {
    const size_t troubled = results.troubled_links(voter, voters);
    if (troubled >= least) continue;
    least = troubled;
    best = voter;
  }
  return best;
}

void LinkWatch::distrust(Link& link, io::Instant now) {
  if (!std::exchange(link.is_distrusted, true) && link.passed) {
    const bool is_relapse = now - *link.passed < trial_max;
    link.trial = is_relapse ? std::min(2 * link.trial, trial_max) : trial_min;
    link.passed.reset();
  }
  link.trial_end = SP_PLANTED_BUG(links_trusted_at_once) ? now : now + link.trial;
}

// Distance alone is no fault.
bool LinkWatch::is_on_trial(const Link& link) {
  return link.quality == LinkQuality::good ||
         (link.quality == LinkQuality::slow && link.culprit == 0);
}

void LinkWatch::take(LinkResults results, map::NodeMask nodes, bool has_complaint,
                     io::Instant now) {
  results_ = std::move(results);
  nodes_ = nodes;
  // A node that is away for a whole trial is surveyed again before it returns.
  for (auto& [ends, link] : links_) {
    const bool is_absent = ((map::mask_of(ends.first) | map::mask_of(ends.second)) & ~nodes) != 0;
    if (is_absent && !link.is_distrusted) link.quality = LinkQuality::unknown;
  }
  for (const NodeId low : map::nodes_of(nodes)) {
    for (const NodeId high : map::nodes_of(nodes)) {
      const LinkQuality quality = low < high ? results_.quality(low, high) : LinkQuality::unknown;
      if (quality == LinkQuality::unknown) continue;
      if (quality == LinkQuality::good && !links_.contains({low, high})) continue;
      Link& link = links_[{low, high}];
      const bool was_broken = std::exchange(link.quality, quality) == LinkQuality::broken;
      link.is_cut_up = results_.is_cut(low, high);
      link.is_cut_down = results_.is_cut(high, low);
      if (link.is_distrusted ? !is_on_trial(link)
                             : quality == LinkQuality::broken && (has_complaint || was_broken))
        distrust(link, now);
    }
  }
  for (auto& [ends, link] : links_) {
    if (!link.is_distrusted || now <= link.trial_end) continue;
    link = {.trial = link.trial, .trial_end = now, .passed = now};
  }
}

bool LinkWatch::blame_link(NodeId complainer, NodeId accused, io::Instant now) {
  if (!is_suspect(complainer, accused)) return false;
  Link& link = links_.at(ends_of(complainer, accused));
  if (link.quality == LinkQuality::good) return true;  // on trial: the complaint is of the past
  if (link.culprit == 0) {
    const bool is_own_fault =
        results_.troubled_links(complainer, nodes_) > results_.troubled_links(accused, nodes_);
    link.culprit = is_own_fault ? complainer : accused;
  }
  distrust(link, now);
  return true;
}

void LinkWatch::end_trials() {
  for (auto& [ends, link] : links_) {
    if (link.is_distrusted && is_on_trial(link)) link = {.trial = link.trial};
  }
}

bool LinkWatch::is_suspect(NodeId a, NodeId b) const {
  const auto link = links_.find(ends_of(a, b));
  return link != links_.end() && (link->second.is_distrusted || is_troubled(link->second.quality));
}

map::NodeMask LinkWatch::distrusted_ends() const {
  map::NodeMask nodes = 0;
  for (const auto& [ends, link] : links_) {
    if (link.is_distrusted) nodes |= map::mask_of(ends.first) | map::mask_of(ends.second);
  }
  return nodes;
}

bool LinkWatch::wants_survey() const {
  return std::ranges::any_of(links_, [](const auto& entry) {
    return entry.second.is_distrusted || entry.second.quality == LinkQuality::broken;
  });
}

map::LinkMatrix LinkWatch::trusted() const {
  map::LinkMatrix matrix;
  for (const auto& [ends, link] : links_) {
    if (link.is_distrusted) matrix.cut(ends.first, ends.second);
  }
  return matrix;
}

map::LinkMatrix LinkWatch::working() const {
  map::LinkMatrix matrix;
  for (const auto& [ends, link] : links_) {
    if (link.is_distrusted && (link.is_cut_up || link.is_cut_down))
      matrix.cut(ends.first, ends.second);
  }
  return matrix;
}

map::NodeMask LinkWatch::culprits() const {
  map::NodeMask nodes = 0;
  for (const auto& [ends, link] : links_) {
    if (link.culprit != 0) nodes |= map::mask_of(link.culprit);
  }
  return nodes;
}

std::vector<wire::BadLink> LinkWatch::news(io::Instant now) const {
  using wire::LinkFault;
  std::vector<wire::BadLink> bad;
  for (const auto& [ends, link] : links_) {
    if (!link.is_distrusted) continue;
    const auto [low, high] = ends;
    if (link.is_cut_up) bad.push_back({low, high, LinkFault::cut});
    if (link.is_cut_down) bad.push_back({high, low, LinkFault::cut});
    if (link.is_cut_up || link.is_cut_down) continue;
    if (is_on_trial(link)) {
      const auto left = std::max(link.trial_end - now, io::Duration::zero());
      bad.push_back({low, high, LinkFault::on_trial, 0,
                     static_cast<uint32_t>(left / std::chrono::milliseconds(1))});
    } else {
      bad.push_back(
          {low, high, link.quality == LinkQuality::slow ? LinkFault::slow : LinkFault::lossy});
    }
  }
  return bad;
}

}  // namespace sp::beacon
