// Law 5: an operation is refused whole, or ends.
//
// The first operation of a pair is held halfway, because a server stands still for a moment, and
// the second one starts. What is left in the end must be the effects of those that were done, one
// after the other.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "sim/laws/operations.h"

namespace sp::sim::laws {

namespace {

constexpr auto halfway_hold = limits::lease_length / 2;
constexpr auto operation_patience = std::chrono::seconds(10);
constexpr auto repetition_pause = std::chrono::milliseconds(200);

// An operation, and what its user has been told.
class Running {
 public:
  Running(Stage& stage, const Operation& started) : operation(started), stage_(stage) { start(); }

  bool is_answered() const { return reply_->has_value(); }
  bool is(Reply::Kind kind) const { return is_answered() && (*reply_)->kind == kind; }
  bool may_be_done() const { return !is(Reply::Kind::refused) || was_unknown_; }
  bool may_be_undone() const { return !is(Reply::Kind::done); }
  // A forced deletion cannot give the volume back to its holders, and has to say that.
  bool admits_lost_holders() const { return operation.takes_holders_first && was_unknown_; }
  std::string text() const {
    return fmt::format("{}: {}", operation.name, is(Reply::Kind::done) ? "done" : (*reply_)->text);
  }

  // Repeats it until it is done or refused.
  Status finish() {
    Case& one = stage_.one;
    for (const io::Instant until = one.cluster.world.now() + operation_patience;; start()) {
      if (!one.advance()([this] { return is_answered(); }, operation_patience))
        return broken(operation.name + " gets no answer");
      if (!is(Reply::Kind::later) && !is(Reply::Kind::unknown)) return {};
      if (one.cluster.world.now() >= until) return broken("it never ends: " + text());
      was_unknown_ |= is(Reply::Kind::unknown);
      SP_CHECK(one.wait(repetition_pause));
    }
  }

  const Operation& operation;

 private:
  void start() {
    stage_.one.cluster.note("the law starts " + operation.name);
    reply_ = std::make_shared<std::optional<Reply>>();
    operation.start(stage_, [reply = reply_](const Reply& given) { *reply = given; });
  }

  Stage& stage_;
  std::shared_ptr<std::optional<Reply>> reply_;
  bool was_unknown_ = false;
};

// What may be left after the two have taken effect in this order.
std::vector<Picture> after_both(const Picture& before, const std::array<const Running*, 2>& order) {
  std::vector<Picture> pictures{before};
  for (const Running* const running : order) {
    std::vector<Picture> next;
    for (const Picture& picture : pictures) {
      if (running->may_be_undone()) next.push_back(picture);
      if (running->may_be_done()) running->operation.effect(next.emplace_back(picture));
    }
    pictures = std::move(next);
  }
  std::erase_if(pictures, [](const Picture& picture) { return !picture.is_possible; });
  return pictures;
}

std::set<std::string> outcomes_of(const Picture& before, const Running& first,
                                  const Running& second, bool is_in_order) {
  Picture abandoned = before;
  abandoned.writer = abandoned.reader = "";
  const bool takes = first.operation.takes_holders_first || second.operation.takes_holders_first;
  const bool admits = first.admits_lost_holders() || second.admits_lost_holders();
  std::set<std::string> outcomes;
  const auto add = [&](const std::array<const Running*, 2>& order) {
    for (const Picture& picture : after_both(before, order)) outcomes.insert(picture.text());
    for (const Picture& picture : after_both(abandoned, order))
      if (admits || (takes && picture.volume.place != Picture::Place::listed))
        outcomes.insert(picture.text());
  };
  add({&first, &second});
  if (!is_in_order) add({&second, &first});
  return outcomes;
}

Status go_through(Stage& stage, const std::string& name, Picture& picture) {
  if (name.empty()) return {};
  Running earlier(stage, *std::ranges::find(operations(), name, &Operation::name));
  SP_CHECK(earlier.finish());
  earlier.operation.effect(picture);
  return earlier.is(Reply::Kind::done) ? Status() : broken("beforehand, " + earlier.text());
}

Status hold_halfway(Case& one, const Running& first, uint64_t index_before) {
  const auto& is_halfway = first.operation.is_halfway;
  const auto is_there = [&] {
    const map::Map& map = *one.cluster.newest_map();
    if (first.is(Reply::Kind::refused)) return true;
    return is_halfway ? is_halfway(map) : map.index > index_before;
  };
  if (!one.advance()(is_there, operation_patience))
    return broken(first.operation.name + " does not get halfway");
  one.cluster.node(3).server->host->pause(halfway_hold);
  return {};
}

Status is_whole_or_nothing(Case& one, const std::string& after, const Operation& first_operation,
                           const Operation& second_operation) {
  Stage stage(one);
  SP_CHECK(stage.build());
  if (first_operation.needs_targets || second_operation.needs_targets)
    SP_CHECK(stage.start_targets());
  Picture before;
  SP_CHECK(go_through(stage, after, before));

  const uint64_t index = one.cluster.newest_map()->index;
  Running first(stage, first_operation);
  SP_CHECK(hold_halfway(one, first, index));
  const bool is_in_order = first.is(Reply::Kind::done);
  Running second(stage, second_operation);
  SP_CHECK(first.finish());
  SP_CHECK(second.finish());

  const std::set<std::string> outcomes = outcomes_of(before, first, second, is_in_order);
  SP_TRY(const Picture left, stage.take_picture());
  if (!outcomes.contains(left.text()))
    return broken(fmt::format("\n  {}\n  {}\n  left:   {}\n  wanted: {}", first.text(),
                              second.text(), left.text(), fmt::join(outcomes, "\n  or:     ")));
  return stage.clear();
}

}  // namespace

TEST_CASE("law 5: an operation that meets another one is refused whole, or ends") {
  for (const Operation& first : operations()) {
    for (const Operation& second : operations()) {
      if (second.is_only_first) continue;
      if (second.needs_holder && first.needs_holder && first.after != second.after) continue;
      for (const std::string& after : second.needs_holder ? second.after : first.after) {
        judge(fmt::format("law 5: {}{}, then {}", after.empty() ? "" : "after " + after + ", ",
                          first.name, second.name),
              Stage::setup(),
              [&](Case& one) { return is_whole_or_nothing(one, after, first, second); });
      }
    }
  }
}

}  // namespace sp::sim::laws
