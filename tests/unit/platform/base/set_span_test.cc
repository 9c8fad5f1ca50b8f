#include "platform/base/set_span.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <vector>

namespace sp {

TEST_CASE("any set that an object ever had tells the set that it has") {
  for (const uint16_t first : {uint16_t{1}, uint16_t{2}, uint16_t{64}, uint16_t{4096}}) {
    size_t wrong = 0;
    for (uint32_t low = 0; low < first; low += 1 + first / 7) {
      for (const uint32_t object : {0U, 1U, 63U, 70001U, 0x1000'0005U}) {
        const uint32_t place = start_of(low, first) + object;
        for (uint32_t then = first; then < limits::sets_per_group_max; then *= 2) {
          const SetId ever{3, static_cast<uint16_t>(place % then)};
          for (uint32_t now = 2 * then; now <= limits::sets_per_group_max; now *= 2) {
            const SetId found = set_at_span(ever, object, {first, static_cast<uint16_t>(now)});
            wrong += found.index != place % now || set_before_split(found, then) != ever ? 1 : 0;
          }
        }
      }
    }
    CHECK(wrong == 0);
  }
}

// These numbers are part of the disk format.
TEST_CASE("the start of a volume repeats its lower bits") {
  CHECK(start_of(0, 1) == 0);
  CHECK(start_of(1, 2) == 0x7fff);
  CHECK(start_of(5, 128) == 5 + 5 * 128 + 5 * 16384);
  CHECK(start_of(5, 32768) == 5);
}

TEST_CASE("volumes of 2 GiB fill all sets evenly, however often these were split") {
  constexpr uint32_t objects = 512;
  for (const uint32_t first : {64U, 128U, 1024U}) {
    for (uint32_t count = 2 * first; count <= limits::sets_per_group_max; count *= 2) {
      std::vector<uint32_t> held(count);
      for (uint32_t low = 0; low < first; ++low) {
        for (uint32_t object = 0; object < objects; ++object)
          ++held[(start_of(low, first) + object) % count];
      }
      const uint32_t mean = first * objects / count;
      CAPTURE(first);
      CAPTURE(count);
      CHECK(*std::max_element(held.begin(), held.end()) <= mean + mean / 8 + 1);
    }
  }
}

TEST_CASE("the number of sets gives the span of each, and the spans give the number") {
  const std::vector<uint32_t> of_eleven{16, 16, 16, 8, 8, 8, 8, 8, 16, 16, 16};
  SetCount known;
  for (uint16_t index = 0; index < 11; ++index) {
    CHECK(modulus_of(index, 11) == of_eleven[index]);
    known.note({1, index}, {4, static_cast<uint16_t>(of_eleven[index])});
  }
  CHECK(modulus_of(7, 8) == 8);
  CHECK(known.first == 4);
  CHECK(known.least == 11);
}

}  // namespace sp
