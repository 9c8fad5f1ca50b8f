#include "platform/base/units.h"

#include <doctest/doctest.h>

using namespace sp;

TEST_CASE("sizes are read as people write them") {
  CHECK(*parse_size("4096") == 4096);
  CHECK(*parse_size("4k") == 4096);
  CHECK(*parse_size("10M") == 10u << 20);
  CHECK(*parse_size("2GiB") == 2ull << 30);
  CHECK(*parse_size("1.5G") == 3ull << 29);
  CHECK(*parse_size("9007199254740993") ==
        9007199254740993ull);  // above 2^53: doubles would round it
  for (const char* gib :
       {"1G", "1g", "1GB", "1gb", "1Gi", "1gi", "1GiB", "1gib", "1 GB", "1.0G", "1G ", " 1G\r\n"})
    CHECK_MESSAGE(*parse_size(gib) == 1u << 30, gib);
  CHECK(*parse_size("1000000000") == 1000000000);
  CHECK(*parse_size("1.2T") == 1319413953332);  // up to a whole byte
  for (const char* wrong :
       {"", "k", "-1", "4x", "4kk", "1.5", "nan", "1e400", "99999999P", "0x10", "1Gb", "1,500G"})
    CHECK_MESSAGE(!parse_size(wrong).ok(), wrong);
}

TEST_CASE("room is in whole blocks") {
  CHECK(*parse_room("1000000000") == 1000001536);
  CHECK(*parse_room("1.2T") == 1319413956608);
  CHECK(*parse_room("4k") == 4096);
  CHECK(*parse_room("1") == 4096);
  CHECK(*parse_room("0") == 0);
}

TEST_CASE("a size that is written wrongly gets the form that is meant") {
  const auto said = [](const char* text) { return parse_size(text).error().message(); };
  CHECK(said("1Gb") == "'1Gb' is not a size: write 1G");
  CHECK(said("1,5G") == "'1,5G' is not a size: write 1.5G");
  CHECK(said("10 megabytes") == "'10 megabytes' is not a size: write 10M");
  for (const char* unclear : {"1,500G", "1,500", "4x", "10 people", "many"})
    CHECK_MESSAGE(said(unclear).find("write a number with k, M, G") != std::string::npos, unclear);
}

TEST_CASE("durations are read as people write them") {
  CHECK(*parse_duration("50us") == std::chrono::microseconds(50));
  CHECK(*parse_duration("500ms") == std::chrono::milliseconds(500));
  CHECK(*parse_duration("10m") == std::chrono::minutes(10));
  CHECK(*parse_duration("5min") == std::chrono::minutes(5));
  CHECK(*parse_duration("30 days") == std::chrono::hours(720));
  CHECK(*parse_duration("2w") == std::chrono::hours(336));
  CHECK(*parse_duration("0") == std::chrono::seconds(0));
  // A number alone: one means days, and something is deleted after seconds.
  for (const char* wrong : {"", "3", "ms", "-1s", "1y", "1M", "1e99d"})
    CHECK_MESSAGE(!parse_duration(wrong).ok(), wrong);
}

TEST_CASE("sizes and durations are written for people") {
  CHECK(format_size(1023) == "1023 B");
  CHECK(format_size(4096) == "4 KiB");
  CHECK(format_size(3ull << 29) == "1.5 GiB");
  CHECK(format_duration(std::chrono::milliseconds(4200)) == "4.2 s");
  CHECK(format_duration(std::chrono::seconds(190)) == "3 m 10 s");
}
