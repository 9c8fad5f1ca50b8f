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
constexpr uint64_t slow_factor = 8;  // beside the quickest link
// Longer than a burst of traffic fills a queue.
constexpr auto slow_for_sure_after = std::chrono::seconds(10);
// As long as a server remembers a timeout (storage/serve/copy_judge.cc).
constexpr auto disks_excused_for = std::chrono::minutes(2);

}  // namespace

void LinkResults::add(NodeId from, const wire::LinkResult& result) {
  const auto [known, is_new] = results_.try_emplace({from, result.service.node}, result);
  if (result.failures > known->second.failures) known->second = result;
  quickest_us_.reset();
  nodes_ |= map::mask_of(from);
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
  if (time_us < slow_link_from_us) return LinkQuality::good;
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
  const auto is_bad = [&](NodeId other) {
    return is_troubled(quality(node, other)) || is_doubted(node, other);
  };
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
  link.excuses_until = now + disks_excused_for;
}

// Distance alone is no fault.
bool LinkWatch::is_on_trial(const Link& link) {
  return link.quality == LinkQuality::good ||
         (link.quality == LinkQuality::slow && link.culprit == 0);
}

bool LinkWatch::stays_slow(const Link& link, io::Instant now) {
  return link.slow_since && now - *link.slow_since >= slow_for_sure_after;
}

void LinkWatch::note_quality(Ends ends, bool has_complaint, io::Instant now) {
  const auto [low, high] = ends;
  LinkQuality quality = results_.quality(low, high);
  if (quality == LinkQuality::unknown) return;
  if (quality == LinkQuality::good && !links_.contains(ends)) return;
  Link& link = links_[ends];
  if (quality == LinkQuality::good && link.culprit != 0 && results_.is_doubted(low, high))
    quality = LinkQuality::lossy;
  const bool was_broken = std::exchange(link.quality, quality) == LinkQuality::broken;
  link.is_cut_up = results_.is_cut(low, high);
  link.is_cut_down = results_.is_cut(high, low);
  if (quality != LinkQuality::slow)
    link.slow_since.reset();
  else if (!link.slow_since)
    link.slow_since = now;
  if (link.is_distrusted ? !is_on_trial(link)
                         : quality == LinkQuality::broken && (has_complaint || was_broken))
    distrust(link, now);
}

void LinkWatch::take(LinkResults results, map::NodeMask nodes, bool has_complaint,
                     io::Instant now) {
  results_ = std::move(results);
  nodes_ = nodes;
  // A node that is away for a whole trial is surveyed again before it returns.
  for (auto& [ends, link] : links_) {
    if (((map::mask_of(ends.first) | map::mask_of(ends.second)) & ~nodes) == 0) continue;
    link.slow_since.reset();
    if (!link.is_distrusted) link.quality = LinkQuality::unknown;
  }
  for (const NodeId low : map::nodes_of(nodes)) {
    for (const NodeId high : map::nodes_of(nodes))
      if (low < high) note_quality({low, high}, has_complaint, now);
  }
  for (auto& [ends, link] : links_) {
    if (!link.is_distrusted || now <= link.trial_end) continue;
    link = {.trial = link.trial, .passed = now, .excuses_until = link.excuses_until};
  }
}

LinkWatch::Ends LinkWatch::worse_end_first(Ends ends, map::NodeMask among) const {
  if (results_.troubled_links(ends.second, among) > results_.troubled_links(ends.first, among))
    std::swap(ends.first, ends.second);
  return ends;
}

bool LinkWatch::blame_link(NodeId complainer, NodeId accused, io::Instant now) {
  if (!is_suspect(complainer, accused, now)) return false;
  Link& link = links_[ends_of(complainer, accused)];
  if (!is_troubled(link.quality)) {
    if (!results_.is_doubted(complainer, accused)) return true;  // the complaint is of the past
    link.quality = LinkQuality::lossy;
  }
  if (link.culprit == 0) link.culprit = worse_end_first({accused, complainer}, nodes_).first;
  distrust(link, now);
  return true;
}

map::NodeMask LinkWatch::slow_nodes(io::Instant now) const {
  std::map<NodeId, int> slow_links;
  for (const auto& [ends, link] : links_) {
    if (!stays_slow(link, now)) continue;
    ++slow_links[ends.first];
    ++slow_links[ends.second];
  }
  if (slow_links.empty()) return 0;
  const std::vector<NodeId> nodes = map::nodes_of(nodes_);
  const auto has_near_node = [&](NodeId node) {
    return std::ranges::any_of(nodes, [&](NodeId other) {
      return other != node && results_.quality(node, other) == LinkQuality::good;
    });
  };
  if (std::ranges::none_of(nodes, has_near_node)) return 0;
  map::NodeMask slow = 0;
  for (const auto& [node, count] : slow_links)
    if (count + 1 == std::ssize(nodes)) slow |= map::mask_of(node);
  return slow;
}

void LinkWatch::blame_node(NodeId node, io::Instant now) {
  for (const NodeId other : map::nodes_of(nodes_ & ~map::mask_of(node))) {
    Link& link = links_[ends_of(node, other)];
    if (link.culprit == 0) link.culprit = node;
    distrust(link, now);
  }
}

void LinkWatch::end_trials() {
  for (auto& [ends, link] : links_) {
    if (link.is_distrusted && is_on_trial(link))
      link = {.trial = link.trial, .excuses_until = link.excuses_until};
  }
}

bool LinkWatch::is_suspect(NodeId a, NodeId b, io::Instant now) const {
  if (results_.is_doubted(a, b)) return true;
  const auto found = links_.find(ends_of(a, b));
  if (found == links_.end()) return false;
  const Link& link = found->second;
  return link.is_distrusted || is_troubled(link.quality) || now < link.excuses_until;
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
    const Link& link = entry.second;
    return link.is_distrusted || link.slow_since || link.quality == LinkQuality::broken;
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
    if (stays_slow(link, now) || (link.quality == LinkQuality::slow && link.culprit != 0)) {
      const auto [worse, better] = worse_end_first(ends, results_.nodes());
      bad.push_back({worse, better, LinkFault::slow});
      continue;
    }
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
      bad.push_back({low, high, LinkFault::lossy});
    }
  }
  return bad;
}

}  // namespace sp::beacon
