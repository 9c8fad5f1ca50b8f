#include "tools/cli/attachments.h"

#include <doctest/doctest.h>

using namespace sp::cli;

TEST_CASE("snapshots and volumes are named apart when they are attached") {
  const Reassignment asked{{"web1", "web1@monday"}, {"web1@monday"}, {}, false};
  CHECK(AnyCall(asked.request(3, "ro")).json == R"([{"volume":"web1","ro":[3]},)"
                                                R"({"snapshot":"web1@monday","ro":[3]}])");
}

TEST_CASE("who writes to a volume already goes on beside another one") {
  const Reassignment asked{{"a", "b"}, {}, {{"a", {1, 3}}}, false};
  CHECK(AnyCall(asked.request(2, "rw")).json ==
        R"([{"volume":"a","rw":[1,3,2]},{"volume":"b","rw":[2]}])");
  CHECK(AnyCall(asked.request(3, "rw")).json ==
        R"([{"volume":"a","rw":[1,3]},{"volume":"b","rw":[3]}])");
  CHECK(AnyCall(asked.request(2, "detach")).json ==
        R"([{"volume":"a","detach":[2]},{"volume":"b","detach":[2]}])");
}
