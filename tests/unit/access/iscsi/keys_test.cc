#include "access/iscsi/keys.h"

#include <doctest/doctest.h>

#include "unit/access/iscsi/rig.h"

namespace sp::iscsi::test {
namespace {

using namespace std::string_view_literals;

TEST_CASE("text is pairs that end with a zero") {
  const auto keys = parse_keys("A=1\0B=\0C=x=y\0\0"sv);
  REQUIRE(keys);
  CHECK(keys->size() == 3);
  CHECK((value_of(*keys, "B") == ""));
  CHECK((value_of(*keys, "C") == "x=y"));
  for (const auto bad : {"A=1"sv, "A\0"sv, "=1\0"sv}) CHECK(!parse_keys(bad));
  CHECK(!parse_keys(text_of({{std::string(64, 'k'), "1"}})));
}

TEST_CASE("numbers and binary values are read in both their forms") {
  CHECK((parse_number("0X1f") == 31u));
  for (const auto bad : {"", "-1", "0x", "1 ", "4294967296"}) CHECK(!parse_number(bad));
  CHECK(to_hex(parse_binary("0xAbc").value()) == "0abc");
  CHECK(to_hex(parse_binary("0bAQI=").value()) == "0102");
  for (const auto bad : {"", "0x", "0xfg", "12", "0b!"}) CHECK(!parse_binary(bad));
  CHECK(!parse_binary("0x" + std::string(2 * binary_bytes_max + 2, '1')));
}

TEST_CASE("each key is settled by its rule") {
  const std::array<const char*, 3> rows[] = {
      {"HeaderDigest", "MD9,CRC32C,None", "CRC32C"},
      {"DataDigest", "None,CRC32C", "None"},
      {"DataDigest", "MD9", "Reject"},
      {"InitialR2T", "No", "No"},
      {"InitialR2T", "Yes", "Yes"},
      {"ImmediateData", "No", "No"},
      {"ImmediateData", "yes", "Reject"},
      {"MaxBurstLength", "16776192", "1048576"},
      {"MaxBurstLength", "511", "Reject"},
      {"FirstBurstLength", "0x1000", "4096"},
      {"MaxRecvDataSegmentLength", "512", "-"},
      {"MaxRecvDataSegmentLength", "0", "Reject"},
      {"MaxConnections", "8", "1"},
      {"MaxOutstandingR2T", "16", "1"},
      {"DefaultTime2Wait", "0", "0"},
      {"DefaultTime2Wait", "2", "2"},
      {"DefaultTime2Retain", "20", "0"},
      {"ErrorRecoveryLevel", "2", "0"},
      {"DataPDUInOrder", "No", "Yes"},
      {"OFMarker", "Yes", "No"},
      {"OFMarkInt", "1~9", "Reject"},
      {"TaskReporting", "FastAbort,RFC3720", "RFC3720"},
      {"X-org.example.key", "1", "NotUnderstood"},
  };
  for (const auto& [name, offer, answer] : rows) {
    Parameters parameters;
    const Key key{name, offer};
    CHECK(Pdu{{}, negotiate({&key, 1}, parameters)}.key(name) == std::string(answer));
  }
}

TEST_CASE("the first burst is no longer than any, and a session changes only its segments") {
  Parameters parameters;
  const Key offers[] = {{"FirstBurstLength", "65536"}, {"MaxBurstLength", "4096"}};
  negotiate(offers, parameters);
  CHECK(parameters.first_burst_bytes == 4096);
  const Key later[] = {{"MaxBurstLength", "512"}, {"MaxRecvDataSegmentLength", "1024"}};
  CHECK(renegotiate(later, parameters) == text_of({{"MaxBurstLength", "Reject"}}));
  CHECK(parameters.burst_bytes == 4096);
  CHECK(parameters.segment_bytes == 1024);
}

}  // namespace
}  // namespace sp::iscsi::test
