// Command as a value: copies are their own, and what was moved from can be used again.
#include "cluster/map/command.h"

#include <doctest/doctest.h>

#include <type_traits>
#include <utility>

namespace sp::map {

static_assert(std::is_nothrow_move_constructible_v<Command>);
static_assert(std::is_nothrow_move_assignable_v<Command>);
static_assert(!std::is_convertible_v<Node, Command>);

TEST_CASE("a command tells what it holds, and a copy holds its own") {
  CHECK(Command().is<InitCluster>());
  const Command first = CreateBucket{"a"};
  const bool either = first.is<DeleteBucket, CreateBucket>();
  CHECK(either);
  CHECK(first.get_if<DeleteBucket>() == nullptr);
  Command second;
  second = first;
  second.get_if<CreateBucket>()->name = "b";
  CHECK_EQ(first.get<CreateBucket>().name, "a");
  second = second.get<CreateBucket>();
  CHECK_EQ(second.get<CreateBucket>().name, "b");
}

TEST_CASE("a command that was moved from holds nothing, and takes another") {
  std::vector<Command> commands{CreateBucket{"a"}, NodeUp{1}};
  commands[1] = std::move(commands[0]);
  CHECK_EQ(commands[1].get<CreateBucket>().name, "a");
  CHECK(Command(commands[0]).get_if<CreateBucket>() == nullptr);
  commands[0] = NodeUp{2};
  CHECK_EQ(commands[0].get<NodeUp>().node, 2);
}

}  // namespace sp::map
