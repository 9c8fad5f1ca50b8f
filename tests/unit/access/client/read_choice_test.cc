// ReadChoice under steady loads, with a fixed latency on each way.
#include "access/client/read_choice.h"

#include <doctest/doctest.h>

namespace sp::client {
namespace {

using namespace std::chrono_literals;

struct SteadyReader {
  // Returns the share of local reads.
  double read(uint32_t depth, io::Duration local, io::Duration remote, int count = 400'000) {
    int local_count = 0;
    for (int i = 0; i < count; ++i) {
      const io::Duration latency = choice.is_local() ? local : remote;
      local_count += choice.is_local() ? 1 : 0;
      now = now + latency / depth;
      choice.note_read({choice.is_local(), 1, depth, now + -latency}, now);
    }
    return static_cast<double>(local_count) / count;
  }
  ReadChoice choice;
  io::Instant now;
};

TEST_CASE_FIXTURE(SteadyReader, "read choice: a quick disk has no trials") {
  CHECK_EQ(read(1, 100us, 10us), 1.0);
  CHECK_EQ(choice.patience(), 50ms);
}

TEST_CASE_FIXTURE(SteadyReader, "read choice: a disk that is as good as the others keeps 99 %") {
  CHECK_GT(read(128, 2ms, 2ms), 0.99);
  CHECK_GT(read(1, 10ms, 9ms), 0.99);
}

TEST_CASE_FIXTURE(SteadyReader,
                  "read choice: the other room has a trial only if the disk is slow") {
  CHECK_LT(read(1, 600us, 2600us), 1.0);
  choice = ReadChoice(true);
  CHECK_EQ(read(1, 600us, 2600us), 1.0);
  CHECK_LT(read(1, 40ms, 2600us, 1000), 0.2);
}

TEST_CASE_FIXTURE(SteadyReader, "read choice: a long queue at all disks makes no read overdue") {
  read(32, 200ms, 200ms);
  CHECK_GT(choice.patience(), 200ms);
}

TEST_CASE_FIXTURE(SteadyReader, "read choice: a host that saturates its disk uses all disks") {
  read(128, 3ms, 1ms, 50'000);
  CHECK_LT(read(128, 3ms, 1ms), 0.01);
  read(1, 100us, 200us, 50'000);
  CHECK_EQ(read(1, 100us, 200us), 1.0);
}

TEST_CASE_FIXTURE(SteadyReader, "read choice: a disk that becomes slow is left at once") {
  read(1, 5ms, 5ms, 1000);
  CHECK_LT(read(1, 40ms, 5ms, 1000), 0.1);
}

TEST_CASE_FIXTURE(SteadyReader, "read choice: a light reader returns soon after a slow spell") {
  while (now < io::Instant() + 4s || choice.is_local()) read(32, 40ms, 1ms, 1);
  while (now < io::Instant() + 9s) {
    read(1, 100us, 200us, 1);
    now = now + 10ms;
  }
  CHECK_EQ(read(1, 100us, 200us, 1000), 1.0);
}

}  // namespace
}  // namespace sp::client
