// What records hold and hide, and how they are summed and joined.
#include <doctest/doctest.h>

#include "audit/moment.h"
#include "audit/query.h"
#include "audit/tally.h"
#include "cluster/map/command_text.h"
#include "cluster/map/witness.h"

namespace sp::audit {
namespace {

TEST_CASE("the text of a command has no secret, digest or stored value") {
  CHECK(map::describe(map::PutTargetHost{"h", true, "u", "MARK", "t", "MARK"}).arguments ==
        "{name:h,create:true,user:u,secret:*,target_user:t,target_secret:*,add_networks:[],"
        "remove_networks:[]}");
  CHECK(map::describe(map::SetBucket{"b", {}, {{"k", "MARK"}}}).arguments == "{name:b,set:[k:*]}");
  CHECK(map::describe(map::RotateToken{1, "MARK", 0}).arguments.find("MARK") == std::string::npos);
  CHECK(map::describe(map::RevertVolume{3, 4}).volumes == std::set<VolumeId>{3, 4});
}

TEST_CASE("a token in the wrong place and control characters do not reach a record") {
  Record record{.call = "a\n\x1b[2J", .object = "sp_12_" + std::string(40, 'a') + "/sp_1_disk"};
  make_printable(record);
  CHECK(record.call == "a??[2J");
  CHECK(record.object == "sp_*/sp_1_disk");
}

TEST_CASE("a request that is full of the beginnings of tokens does not hang the masking") {
  const auto repeated = [](std::string_view part, size_t count) {
    std::string text;
    while (count-- > 0) text += part;
    return text;
  };
  const auto masked = [](std::string text) {
    mask_secrets(text);
    return text;
  };
  // With quadratic work these take hours.
  const std::string beginnings = repeated("sp_", 2'000'000);
  CHECK((masked(beginnings) == beginnings));
  const std::string secret(32, '1');
  CHECK((masked(repeated("sp_" + secret + " DHHC-1:" + secret + " ", 100'000)) ==
         repeated("sp_* DHHC-1:* ", 100'000)));
  CHECK(masked("sp_sp_" + secret) == "sp_sp_*");
  CHECK(masked("DHHC-1:" + secret + "sp_" + secret) == "DHHC-1:*_*");
  CHECK(masked("sp_" + secret.substr(1) + " sp_") == "sp_" + secret.substr(1) + " sp_");
}

TEST_CASE("the end of a long command does not leave a part of a token in its record") {
  const std::string token = "sp_12_" + std::string(64, 'z');
  for (size_t size = 3900; size < 4000; ++size) {
    const std::string name = "sp_" + std::string(size, '1') + " " + token;
    Record record{.arguments = map::describe(map::PutTargetHost{name}).arguments};
    make_printable(record);
    REQUIRE(record.arguments.find('z') == std::string::npos);
  }
}

TEST_CASE("a command has an author from level 9 on, and only management names a token") {
  map::Map map;
  map::Command command = map::DeleteVolume{1};
  const ServiceId mgmt{ServiceKind::mgmt, 1, 1}, client{ServiceKind::client, 2, 1};
  map.cluster.feature_level = 8;
  CHECK_FALSE(map::with_author(command, map, mgmt, 5));
  map.cluster.feature_level = 9;
  command.set_author({.request = "r", .token = "admin"});
  const std::vector<std::byte> bytes = *map::with_author(command, map, mgmt, 5);
  CHECK(*map::decode(bytes)->author() == map::Author{mgmt, 5, "r", "", "admin"});
  CHECK(*map::decode(*map::with_author(command, map, client, 5))->author() ==
        map::Author{client, 5});
  for (size_t size = 0; size < bytes.size(); ++size)
    CHECK_FALSE(map::decode(Bytes(bytes).first(size)));
}

TEST_CASE("a flood from many addresses gives few records with the right sum") {
  Tally tally;
  uint64_t records = 0;
  for (int i = 0; i < 10'000; ++i)
    if (tally.is_first({.source = std::to_string(i % 1000)})) ++records;
  uint64_t sum = records;
  for (const Record& record : tally.end_period()) {
    ++records;
    sum += record.count;
  }
  CHECK(records == 2 * Tally::senders_max + 1);
  CHECK(sum == 10'000);
}

TEST_CASE("the records of one request fold into one, but a failure never hides a change") {
  const Record begun{.time_ms = 1, .kind = "request", .outcome = "begun", .request = "r"};
  const Record agreed{.time_ms = 2, .kind = "command", .outcome = "ok", .request = "r"};
  Record end{.time_ms = 3, .kind = "request", .outcome = "ok", .request = "r", .hash = "h"};
  CHECK(fold({end, agreed, agreed, begun}).size() == 1);
  CHECK(fold({begun, agreed}).at(0).outcome == "ok");
  end.outcome = "timeout";
  CHECK(fold({end, begun}).size() == 1);
  const std::vector<Record> both = fold({end, agreed, agreed, begun});
  REQUIRE(both.size() == 2);
  CHECK(both[0].outcome == "timeout");
  CHECK(both[1].outcome == "ok");
}

TEST_CASE("a call is found by its name or by a part in small letters, and names a volume once") {
  Record record{.kind = "request", .call = "VolumeUpdate", .volumes = {{"b", "1"}, {"b", "1"}}};
  const auto finds = [&record](const char* call) {
    const Query query{.call = call};
    return query.may_select(to_json(record)) && query.selects(record);
  };
  for (const char* call : {"VolumeUpdate", "volumeupdate", "update"}) CHECK(finds(call));
  for (const char* call : {"Volume", "delete"}) CHECK_FALSE(finds(call));
  CHECK(fold({record}).at(0).volumes.size() == 1);
}

TEST_CASE("times are read as durations and as dates, and impossible dates are refused") {
  CHECK(*parse_moment("2h", 10'000'000) == 2'800'000);
  CHECK(time_text(*parse_moment("2024-02-29", 0)) == "2024-02-29T00:00:00.000Z");
  CHECK(time_text(*parse_moment("2026-03-01 01:30+02:00", 0)) == "2026-02-28T23:30:00.000Z");
  CHECK(time_text(*parse_moment("2026-03-01T14:30:05.25Z", 0)) == "2026-03-01T14:30:05.250Z");
  for (const char* bad : {"", "2026", "2026-02-29", "2026-03-01T24:00", "2026-03-01x", "1.3.2026"})
    CHECK_FALSE(parse_moment(bad, 0).ok());
}

}  // namespace
}  // namespace sp::audit
