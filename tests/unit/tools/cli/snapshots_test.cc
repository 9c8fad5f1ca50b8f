#include "tools/cli/snapshots.h"

#include <doctest/doctest.h>

using namespace sp;
using namespace sp::cli;
using namespace std::chrono_literals;

TEST_CASE("what is to be taken is a volume, or a volume and the whole name of its snapshot") {
  CHECK(api::encode(group_snapshot({"db@monday"}, {})) ==
        R"({"volumes":[{"volume":"db","name":"db@monday"}]})");
  CHECK(api::encode(group_snapshot({"db", "#log@a@b", "~x.b.1@c"}, {{"job=7"}, {1500ms, false}})) ==
        R"({"volumes":[{"volume":"db"},{"volume":"#log","name":"log@a@b"},)"
        R"({"volume":"~x.b.1","name":"x.b.1@c"}],"tags":{"job":"7"},"deleteAfter":2})");
  CHECK(check_targets({"db", "db@monday"}).ok());
  CHECK(volumes_of({"db", "#log@a@b", "~x.b.1@c"}) ==
        std::vector<std::string>{"db", "#log", "~x.b.1"});
  for (const char* target : {"@monday", "db@", "@"}) {
    const Status status = check_targets({"db", target});
    REQUIRE_FALSE(status.ok());
    CHECK(status.error().code() == Code::invalid);
  }
}

TEST_CASE("a tag that is given twice is refused") {
  CHECK(parse_tags({"a=1=2", "b="}).value() == api::Schema::Tags{{"a", "1=2"}, {"b", ""}});
  CHECK_FALSE(parse_tags({"a=1", "a=2"}).ok());
  CHECK_FALSE(parse_tags({"a"}).ok());
}
