#include "tools/cli/attachments.h"

#include <doctest/doctest.h>

using namespace sp::cli;

TEST_CASE("snapshots and volumes are named apart when they are attached") {
  const Reassignment asked{{"web1", "web1@monday"}, {"web1@monday"}, {}, false};
  CHECK(asked.json(3, "ro") == R"([{"volume":"web1","force":false,"ro":[3]},)"
                               R"({"snapshot":"web1@monday","force":false,"ro":[3]}])");
}

TEST_CASE("who writes to a volume already goes on beside another one") {
  const Reassignment asked{{"a", "b"}, {}, {{"a", {1, 3}}}, false};
  CHECK(asked.json(2, "rw") ==
        R"([{"volume":"a","force":false,"rw":[1,3,2]},{"volume":"b","force":false,"rw":[2]}])");
  CHECK(asked.json(3, "rw") ==
        R"([{"volume":"a","force":false,"rw":[1,3]},{"volume":"b","force":false,"rw":[3]}])");
  CHECK(asked.json(2, "detach") ==
        R"([{"volume":"a","force":false,"detach":[2]},{"volume":"b","force":false,"detach":[2]}])");
}
