#include "platform/base/turns.h"

#include <doctest/doctest.h>

#include <string>

TEST_CASE("who puts in many delays the others by one each, and each is served in order") {
  sp::Turns<int, std::string> turns;
  CHECK(turns.empty());
  for (const char* item : {"a1", "a2", "a3", "a4"}) turns.push(1, item);
  turns.push(2, "b1");
  turns.push(3, "c1");
  turns.push(2, "b2");
  CHECK_EQ(turns.size(), 7);
  std::string order;
  for (int i = 0; i < 4; ++i) order += turns.pop() + " ";
  turns.push(3, "c2");
  while (!turns.empty()) order += turns.pop() + " ";
  CHECK_EQ(order, "a1 b1 c1 a2 b2 a3 c2 a4 ");
}
