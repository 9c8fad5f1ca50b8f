// Retention and slots over random histories: pauses, clocks that leap, points that lose snapshots,
// holds and bases. The judge knows points by the order in which it saw them made, and periods by
// the C library's calendar.
#include <fmt/format.h>

#include <ctime>
#include <numeric>

#include "backup/volumecare/times.h"
#include "model/care/shelf.h"
#include "platform/io/random.h"

namespace sp::care {
namespace {

std::string period_name(size_t rule, int64_t time_s) {
  constexpr const char* forms[] = {"%Y%m%d%H", "%Y%m%d", "%G%V", "%Y%m", "%Y"};
  const auto time = static_cast<std::time_t>(time_s);
  std::tm parts{};
  char text[32];
  return {text, std::strftime(text, sizeof text, forms[rule], gmtime_r(&time, &parts))};
}

Rules drawn_rules(io::SeededRandom& random) {
  Rules rules{.last = static_cast<uint32_t>(random.below(4))};
  for (uint32_t& count : rules.periods) count = std::array{0u, 0u, 1u, 3u, 6u}[random.below(5)];
  return rules;
}

struct Seen {
  uint64_t serial = 0;  // of its first snapshot
  int64_t time_s = 0;
  bool whole = false, pinned = false;
};

// The newest first.
std::vector<Seen> seen_on(const Shelf& shelf) {
  std::vector<Seen> all;
  const Row* before = nullptr;
  for (const Row& row : shelf.snapshots) {
    if (before != nullptr && before->tag(tag::slot) == row.tag(tag::slot))
      all.back().whole = true;
    else
      all.push_back({row.serial, row.created_s});
    all.back().pinned |= row.tags.contains(tag::hold) || row.tags.contains("sp-base.far");
    before = &row;
  }
  std::reverse(all.begin(), all.end());
  return all;
}

// What a user was promised.
std::set<uint64_t> promised(const std::vector<Seen>& points, const Rules& rules) {
  std::set<uint64_t> serials;
  std::array<std::set<std::string>, 5> periods;
  size_t whole = 0;
  for (const Seen& point : points) {
    bool stays = &point == &points.front() || point.pinned;
    if (point.whole && whole++ < std::max(rules.last, 1u)) stays = true;
    for (size_t rule = 0; rule < periods.size() && point.whole; ++rule)
      if (periods[rule].size() < rules.periods[rule] &&
          periods[rule].insert(period_name(rule, point.time_s)).second)
        stays = true;
    if (stays) serials.insert(point.serial);
  }
  return serials;
}

class History {
 public:
  explicit History(uint64_t seed)
      : random_(seed),
        rules_(drawn_rules(random_)),
        every_s_(std::array<int64_t, 4>{900, hour, 4 * hour, day}[random_.below(4)]),
        shelf_(
            fmt::format("[policy:p]\nevery = {}s\nlast = {}\nhourly = {}\ndaily = {}\nweekly = {}\n"
                        "monthly = {}\nyearly = {}\n[template:*]\npolicy = p\n",
                        every_s_, rules_.last, rules_.periods[0], rules_.periods[1],
                        rules_.periods[2], rules_.periods[3], rules_.periods[4])),
        true_s_(epoch + static_cast<int64_t>(random_.below(365 * day))) {
    for (const char* name : {"a", "b"}) shelf_.add_volume(name, {{"cvm", std::to_string(seed)}});
  }

  // What is wrong, or nothing.
  std::string step() {
    true_s_ += static_cast<int64_t>(random_.below(static_cast<uint64_t>(every_s_) * 3 / 2));
    if (random_.below(25) == 0) true_s_ += static_cast<int64_t>(random_.below(40 * day));
    constexpr int64_t leaps[] = {0, 0, 0, hour, -hour, -3 * hour, 400 * day, -30 * day};
    if (random_.below(25) == 0) ahead_s_ = leaps[random_.below(std::size(leaps))];
    const int64_t now_s = true_s_ + ahead_s_;
    const Now now{now_s, now_s, now_s};

    const size_t taken = shelf_.take_due(now_s);
    const std::vector<Seen> before = seen_on(shelf_);
    const auto newest = std::ranges::find_if(before, &Seen::whole);
    if (newest == before.end() || std::abs(newest->time_s - now_s) >= every_s_)
      return "the newest whole point is not of this slot";
    const size_t deleted = shelf_.prune(now);
    if (shelf_.braked) return "the brake holds on an ordinary day";
    if (deleted != 0 && taken == 0 && !disturbed_) return "something went without a new point";
    std::set<uint64_t> missing = promised(before, rules_);
    const size_t most = missing.size() + 1;  // the oldest may stand in
    const std::vector<Seen> after = seen_on(shelf_);
    for (const Seen& point : after) missing.erase(point.serial);
    if (!missing.empty()) return "a point that was promised is gone";
    if (after.size() > most) return "more is kept than the policy says";
    if (shelf_.take_due(now_s) + shelf_.prune(now) != 0) return "a second run does something";
    points += taken;
    disturbed_ = random_.below(10) == 0;
    if (disturbed_) disturb();
    return "";
  }

  size_t points = 0;

 private:
  void disturb() {
    const auto at =
        shelf_.snapshots.begin() + static_cast<ptrdiff_t>(random_.below(shelf_.snapshots.size()));
    switch (random_.below(5)) {
      case 0: at->tags[tag::hold] = "1"; break;
      case 1: at->tags["sp-base.far"] = "1"; break;
      case 2:
        for (Row& row : shelf_.snapshots) row.tags.erase(tag::hold), row.tags.erase("sp-base.far");
        break;
      default: shelf_.snapshots.erase(at);
    }
  }

  io::SeededRandom random_;
  Rules rules_;
  int64_t every_s_;
  Shelf shelf_;
  int64_t true_s_, ahead_s_ = 0;
  bool disturbed_ = false;
};

TEST_CASE("over random histories each run takes what is due and keeps what was promised") {
  size_t points = 0;
  for (uint64_t seed = 1; seed <= 40; ++seed) {
    History history(seed);
    for (int step = 0; step < 200; ++step)
      if (const std::string wrong = history.step(); !wrong.empty())
        FAIL("seed ", seed, ", step ", step, ": ", wrong);
    points += history.points;
  }
  CHECK(points > 4000);
}

TEST_CASE("points that may lack data do not displace the last intact one") {
  const std::vector<Candidate> points{{epoch, true, false},
                                      {epoch - hour, true, false},
                                      {epoch - 2 * hour, false, true},
                                      {epoch - 3 * hour, true, true},
                                      {epoch - 4 * hour, true, true}};
  Rules rules;
  rules.last = 1;
  CHECK(retain(points, rules) ==
        std::vector{Why::newest, Why::none, Why::none, Why::newest_intact, Why::none});
}

TEST_CASE("a policy that is larger in one rule keeps all that the smaller one keeps") {
  io::SeededRandom random(7);
  for (int round = 0; round < 2000; ++round) {
    std::vector<Candidate> points(2 + random.below(60));
    int64_t time_s = epoch;
    for (Candidate& point : points) {
      time_s -=
          std::array<int64_t, 6>{900, hour, 6 * hour, day, 9 * day, 40 * day}[random.below(6)];
      point = {time_s + (random.below(10) == 0 ? 400 * day : 0), random.below(20) != 0};
    }
    const Rules small = drawn_rules(random);
    Rules large = small;
    const size_t rule = random.below(6);
    (rule == 5 ? large.last : large.periods[rule]) += 1 + static_cast<uint32_t>(random.below(5));
    const auto few = retain(points, small), many = retain(points, large);
    for (size_t i = 0; i < points.size(); ++i)
      if (few[i] != Why::none && many[i] == Why::none) FAIL("round ", round, ", point ", i);
  }
}

}  // namespace
}  // namespace sp::care
