// When the followers of a small and of a large group learn of a commit, and what that costs.
#include <doctest/doctest.h>

#include "model/raft/group.h"

namespace raft_test {
namespace {

// Node 1 leads. Messages and disks take no time.
struct LedGroup : Group {
  explicit LedGroup(NodeId size) {
    Restored restored;
    for (NodeId id = 1; id <= size; ++id) restored.base.config.members.push_back({id, id, true});
    for (NodeId id = 1; id <= size; ++id) {
      Options options;
      options.self = id;
      options.log_id = options.seed = id;
      start(id, options, restored, now_ns);
    }
    while (!leader().established() || informed() < size) wait_for_deadline();
  }
  const Raft& leader() const { return *nodes.at(1).raft; }
  // Returns the number of messages that follow from the event.
  size_t give_to_leader(Event event) {
    step(1, now_ns, std::move(event));
    for (size_t count = 0;;) {
      for (auto& [id, node] : nodes)
        while (!node.writes.empty()) persist(id, now_ns);
      if (outbox.empty()) return count;
      count += outbox.size();
      for (const Message& message : std::exchange(outbox, {}))
        step(message.to, now_ns, Receive{message});
    }
  }
  size_t propose(NodeId origin) { return give_to_leader(Propose{1, {std::byte{1}}, origin}); }
  void wait_for_deadline() {
    now_ns = leader().deadline_ns();
    give_to_leader(Tick{});
  }
  bool is_informed(NodeId id) const {
    return nodes.at(id).raft->commit_index() == leader().last_index();
  }
  ptrdiff_t informed() const {
    return std::ranges::count_if(nodes, [this](const auto& one) { return is_informed(one.first); });
  }

  int64_t now_ns = 0;
};

TEST_CASE("all members of a small group learn of a commit at once") {
  LedGroup group(9);
  group.propose(1);
  CHECK_EQ(group.informed(), 9);
}

TEST_CASE("in a large group the proposer learns of a commit at once, and the others soon") {
  LedGroup group(63);
  const int64_t proposed_ns = group.now_ns;
  group.propose(17);
  CHECK(group.is_informed(17));
  CHECK_EQ(group.informed(), 2);
  group.wait_for_deadline();
  CHECK_EQ(group.informed(), 63);
  CHECK(group.now_ns - proposed_ns < 4'000'000);
}

TEST_CASE(
    "a series of commands in a large group costs one append and one answer for each follower") {
  LedGroup group(63);
  for (int i = 0; i < 5; ++i) CHECK_EQ(group.propose(1), 2 * 62);
}

}  // namespace
}  // namespace raft_test
