#include "platform/base/lifetime.h"

#include <doctest/doctest.h>

#include <memory>

TEST_CASE("a guarded callback runs while its owner lives, and does nothing afterwards") {
  auto lifetime = std::make_unique<sp::Lifetime>();
  int sum = 0;
  auto add = lifetime->guard([&sum](int amount) { sum += amount; });
  add(1);
  add(2);
  CHECK_EQ(sum, 3);
  lifetime.reset();
  add(4);
  CHECK_EQ(sum, 3);
}

TEST_CASE("a guarded callback may own and take values that cannot be copied") {
  const sp::Lifetime lifetime;
  int sum = 0;
  auto add = lifetime.guard(
      [&sum, own = std::make_unique<int>(1)](std::unique_ptr<int> given) { sum = *own + *given; });
  add(std::make_unique<int>(2));
  CHECK_EQ(sum, 3);
}
