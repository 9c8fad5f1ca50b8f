// What peers of other versions rely on: the facts of each type number, and the bytes of each body.
// The expected values are literals, so that no change of wire/messages.def or of a field list can
// change them. Those of a released protocol must never change.
#include <doctest/doctest.h>

#include <array>
#include <string_view>

#include "cluster/wire/garbled.h"
#include "platform/base/checksum.h"
#include "unit/cluster/wire/message_samples.h"

namespace sp::wire::samples {
namespace {

struct TypeFacts {
  unsigned first, last;  // type numbers
  unsigned protocol;
  bool is_reply;
  // One hexadecimal digit for each sender: beacon, server, client, mgmt. Its bits 8, 4, 2 and 1 are
  // the receivers in the same order.
  unsigned may_say;
};
// clang-format off
constexpr TypeFacts type_facts[] = {
    {0, 0, 1, false, 0x0000},
    {1, 2, 1, false, 0xffff},
    {3, 6, 9, false, 0xffff},
    {7, 13, 10, false, 0xffff},
    {14, 15, 13, false, 0xffff},
    {16, 31, 1, false, 0xffff},
    {32, 39, 1, false, 0x0640},
    {40, 40, 4, false, 0x0640},
    {41, 41, 1, false, 0x0640},
    {42, 42, 7, false, 0x0640},
    {43, 43, 1, false, 0x0640},
    {44, 44, 9, false, 0x0640},
    {45, 45, 1, false, 0x0640},
    {46, 50, 10, false, 0x0640},
    {51, 51, 1, false, 0x0640},
    {52, 60, 12, false, 0x0640},
    {61, 62, 13, false, 0x0640},
    {63, 63, 1, false, 0x0640},
    {64, 64, 1, false, 0x0400},
    {65, 65, 1, true, 0x0400},
    {66, 66, 1, false, 0x0400},
    {67, 67, 1, true, 0x0400},
    {68, 69, 1, false, 0x0400},
    {70, 70, 1, true, 0x0400},
    {71, 71, 11, false, 0x0400},
    {72, 72, 1, true, 0x0400},
    {73, 73, 1, false, 0x0400},
    {74, 74, 1, true, 0x0400},
    {75, 75, 1, false, 0x0400},
    {76, 76, 1, true, 0x0400},
    {77, 77, 1, false, 0x0400},
    {78, 78, 1, true, 0x0400},
    {79, 79, 1, false, 0x0400},
    {80, 81, 9, false, 0x0400},
    {82, 82, 9, true, 0x0400},
    {83, 85, 9, false, 0x0400},
    {86, 86, 9, true, 0x0400},
    {87, 87, 9, false, 0x0400},
    {88, 88, 9, true, 0x0400},
    {89, 89, 9, false, 0x0400},
    {90, 90, 9, true, 0x0400},
    {91, 91, 10, false, 0x0400},
    {92, 93, 10, true, 0x0400},
    {94, 95, 10, false, 0x0400},
    {96, 106, 1, false, 0x7888},
    {107, 107, 12, false, 0x7888},
    {108, 127, 1, false, 0x7888},
    {128, 137, 1, false, 0x8000},
    {138, 138, 12, false, 0x8000},
    {139, 141, 1, false, 0x8000},
    {142, 143, 13, false, 0x8000},
    {144, 159, 1, false, 0x8000},
    {160, 160, 6, false, 0x0104},
    {161, 161, 1, false, 0x0104},
    {162, 162, 10, false, 0x0104},
    {163, 163, 1, false, 0x0104},
    {164, 164, 11, false, 0x0104},
    {165, 166, 12, false, 0x0104},
    {167, 170, 13, false, 0x0104},
    {171, 191, 1, false, 0x0104},
    {192, 192, 11, false, 0x0400},
    {193, 193, 1, true, 0x0400},
    {194, 194, 12, false, 0x0400},
    {195, 195, 12, true, 0x0400},
    {196, 196, 12, false, 0x0400},
    {197, 223, 1, false, 0x0400},
    {224, 255, 1, false, 0x0000},
};
// clang-format on

unsigned roles_of(uint8_t number) {
  constexpr std::array kinds{ServiceKind::beacon, ServiceKind::server, ServiceKind::client,
                             ServiceKind::mgmt};
  unsigned bits = 0;
  for (const ServiceKind sender : kinds)
    for (const ServiceKind receiver : kinds)
      bits = bits * 2 + (may_say(sender, receiver, number) ? 1 : 0);
  return bits;
}

constexpr uint8_t first_protocol = 8;
struct BodyDigests {
  unsigned number;
  std::string_view name;
  // CRC-64 of the sample at each protocol from first_protocol on; 0 before protocol_of. The last
  // one holds for all later protocols.
  std::array<uint64_t, protocol_newest - first_protocol + 1> digests;

  uint64_t at(uint8_t protocol) const {
    const uint64_t digest = digests.at(protocol - first_protocol);
    return digest != 0 || protocol == first_protocol ? digest : at(protocol - 1);
  }
};
constexpr BodyDigests body_digests[] = {
    {3, "detour_open", {0, 0x2dd78a406e7b47f5, 0x2dd78a406e7b47f5}},
    {5, "detour_taken", {0, 0x5d777511a7ba7d51, 0x5d777511a7ba7d51}},
    {6, "detour_closed", {0, 0xd0cc96425c3c9d87, 0xd0cc96425c3c9d87}},
    {7, "path_join", {0, 0, 0x66e8589dbb5bef3f}},
    {8, "path_move", {0, 0, 0x2e596ff41153b982}},
    {9, "path_ask", {0, 0, 0x9c44841ecbedc839}},
    {10, "path_answer", {0, 0, 0x8de4519ae98448fb}},
    {14, "charge_tenant", {0, 0, 0, 0, 0, 0x750c5261189e1eea}},
    {15, "charge_reply", {0, 0, 0, 0, 0, 0xb8671781c6b5e03e}},
    {32, "read", {0xe191e4b009ed6b37, 0xe191e4b009ed6b37, 0xe191e4b009ed6b37}},
    {33, "read_reply", {0xdce7ebe2e315ebd9, 0xdce7ebe2e315ebd9, 0xdce7ebe2e315ebd9}},
    {34, "write", {0x15bd9db0915b6023, 0x15bd9db0915b6023, 0x15bd9db0915b6023}},
    {35, "write_reply", {0x0014c3a826f527a0, 0x0014c3a826f527a0, 0x0014c3a826f527a0}},
    {38, "ask_statistics", {0x0000000000000000, 0x0000000000000000, 0x0000000000000000}},
    {39, "statistics_reply", {0x6e560a5497dad995, 0x6e560a5497dad995, 0x6e560a5497dad995}},
    {40, "ask_blocks", {0x51ad2fc4e21f19d9, 0x51ad2fc4e21f19d9, 0x51ad2fc4e21f19d9}},
    {41, "ask_blocks_reply", {0x3e7b455c7ca8c3fb, 0x3e7b455c7ca8c3fb, 0x3e7b455c7ca8c3fb}},
    {42, "ask_objects", {0x33a6db0d4ad747c9, 0x33a6db0d4ad747c9, 0x33a6db0d4ad747c9}},
    {43, "ask_objects_reply", {0x0e4413a946d5edac, 0x0e4413a946d5edac, 0x0e4413a946d5edac}},
    {44, "check_column", {0, 0x8e734fa54cbd70fd, 0x8e734fa54cbd70fd}},
    {45, "check_column_reply", {0x0bf9e55b0e807829, 0x0bf9e55b0e807829, 0x0bf9e55b0e807829}},
    {46, "direct_write", {0, 0, 0x5a1c598cdc495779}},
    {47, "direct_reply", {0, 0, 0xd29618d7786e7d2f}},
    {48, "open_grant", {0, 0, 0x87f4ffb7b9b5cdab}},
    {60, "holder_read", {0, 0, 0, 0, 0xdb4ec1febc7fadbd}},
    {49, "digest_part", {0, 0, 0xb465d5abc62d5e66}},
    {50, "digest_part_reply", {0, 0, 0xadd18ff0dca6de54}},
    {52, "partial_write", {0, 0, 0, 0, 0x7b1ffc5c3a959b20}},
    {53, "incoming_write", {0, 0, 0, 0, 0x71e65ae317f5e289}},
    {54, "ask_permits", {0, 0, 0, 0, 0x25ce037c636c15fd}},
    {55, "permits_reply", {0, 0, 0, 0, 0x3f30745eb5686045}},
    {56, "copy_read", {0, 0, 0, 0, 0xd75aea52ae76b4cf}},
    {57, "ask_absent", {0, 0, 0, 0, 0x63f6ab5acaa04a5d}},
    {58, "absent_reply", {0, 0, 0, 0, 0x20b3db0e49ee5148}},
    {61, "ask_logs", {0, 0, 0, 0, 0, 0x7534cbf8a5133189}},
    {62, "logs_reply", {0, 0, 0, 0, 0, 0xd2ac35f45ed58023}},
    {64, "begin_epoch", {0xabb633665bc84ba0, 0x75237a95ea8a7b52, 0x10edf2c58e66dfd6}},
    {65, "begin_epoch_reply", {0x0966af033e90df2b, 0, 0, 0, 0xa6f228085151e487}},
    {66, "prepare", {0x4564066f1d20c16b, 0x4564066f1d20c16b, 0x4564066f1d20c16b}},
    {67, "prepare_reply", {0xa46a91dfbfc0880b, 0, 0, 0, 0xe122f76803d47b6a}},
    {68, "decided", {0x7f3724d68e92dc27, 0xb611d4b734f4c53f, 0xb611d4b734f4c53f}},
    {69, "fetch_undecided", {0x2185ab3ae79b13df, 0x2185ab3ae79b13df, 0x2185ab3ae79b13df}},
    {70, "fetch_undecided_reply", {0x9ee487f47f2463d0, 0x9ee487f47f2463d0, 0x9ee487f47f2463d0}},
    {71, "list_lost", {0, 0, 0, 0xd712a4f706e17109}},
    {72, "list_lost_reply", {0x8729583b6ba35293}},
    {73,
     "recover_object",
     {0x2760774f27f296ec, 0x2760774f27f296ec, 0x2760774f27f296ec, 0xee94182537af8c56}},
    {74, "recover_object_reply", {0x7a4fe6221497279a, 0x7a4fe6221497279a, 0x7a4fe6221497279a}},
    {75, "fetch_block", {0xff6086550d424590, 0xff6086550d424590, 0xff6086550d424590}},
    {76, "fetch_block_reply", {0x4d18005cae38f8c7, 0x4d18005cae38f8c7, 0x4d18005cae38f8c7}},
    {77, "ask_space", {0xbf2bc721b43b4990, 0xbf2bc721b43b4990, 0xbf2bc721b43b4990}},
    {78, "ask_space_reply", {0xf108a6745965958b, 0, 0, 0, 0x6e393f1824f3e9eb}},
    {80,
     "propose",
     {0, 0x0e72375416286142, 0x0e72375416286142, 0x0e72375416286142, 0x0e72375416286142,
      0x4fffbced09753e3c}},
    {81, "lend", {0, 0x3b4547f4e04d5d6a, 0x3b4547f4e04d5d6a}},
    {82, "lend_reply", {0, 0x463863ac060864e1, 0x463863ac060864e1}},
    {83, "seal", {0, 0x8e0cb83dae9ecd3b, 0x8e0cb83dae9ecd3b}},
    {84, "look_at", {0, 0x0a3a4fbdbecb0426, 0x0a3a4fbdbecb0426}},
    {85, "put_column", {0, 0xb9596fdd35f1d2cf, 0xb9596fdd35f1d2cf}},
    {86, "put_column_reply", {0, 0xb296cc9c9c9f2666, 0xb296cc9c9c9f2666}},
    {87, "fetch_column", {0, 0x491e6a6e8c783a23, 0x491e6a6e8c783a23}},
    {88, "fetch_column_reply", {0, 0x0bf836ec9b21762e, 0x0bf836ec9b21762e}},
    {89, "list_stripes", {0, 0xfe63a9ea0dd9d9d6, 0xfe63a9ea0dd9d9d6}},
    {90, "list_stripes_reply", {0, 0x6b69a1e29e8bac29, 0x6b69a1e29e8bac29}},
    {91, "ask_ages", {0, 0, 0x2956015bd7a253bb}},
    {92, "ages_reply", {0, 0, 0xf0e5743725033054}},
    {95, "order_list", {0, 0, 0x599dfbfe2ac4a788}},
    {96, "register", {0xc799ed53b62a6d90, 0xc799ed53b62a6d90, 0x4d7d02375e714de6}},
    {97, "map_full", {0xe85f2313e63f2ab5, 0xe85f2313e63f2ab5, 0xe85f2313e63f2ab5}},
    {98, "map_delta", {0xf934ae4d81c43558, 0xf934ae4d81c43558, 0xf934ae4d81c43558}},
    {99,
     "lease_request",
     {0x68daad16750555bb, 0xf3a716b912d00dcf, 0x77b9413313eae23c, 0x30719924a8145d5e,
      0x7f102f49e8aff513, 0x4271bd1f5db4a73d}},
    {100, "lease_grant", {0x2208c69090524835, 0x2c3173b50fb666f0, 0x2c3173b50fb666f0}},
    {101, "command", {0xe4dd1e8d151b867a, 0xe4dd1e8d151b867a, 0xe4dd1e8d151b867a}},
    {102, "command_reply", {0x67f43c3ced90c8eb, 0x67f43c3ced90c8eb, 0x67f43c3ced90c8eb}},
    {104,
     "reports_reply",
     {0x9879170a6aa684ea, 0xc585e3e608678cb6, 0x69dee3218e004c82, 0x8ec4d2d183b21240,
      0xc32312e5ec501ba3, 0x6476956944c65ec3}},
    {105, "confirmed", {0xf242f71a05071594, 0xf242f71a05071594, 0xf242f71a05071594}},
    {106, "register_refused", {0x3b5c01096d6b3c80, 0x3b5c01096d6b3c80, 0x3b5c01096d6b3c80}},
    {107, "copy_note", {0, 0, 0, 0, 0x76c03083968c53c1}},
    {129, "forward_command", {0x05e80af718edf3eb, 0x05e80af718edf3eb, 0x05e80af718edf3eb}},
    {130, "forward_reply", {0x7034d5b64decb8df, 0x7034d5b64decb8df, 0x7034d5b64decb8df}},
    {131,
     "node_lease_request",
     {0x3e46a0bebfd6a71e, 0xaf6d40fd0472ebee, 0x7f3081fc98a62308, 0x58c66291b58fe223,
      0xa2bb5fa46226b368, 0x1d5f089761d051df}},
    {132, "node_lease_grant", {0x96bf4b4f6dbdd012, 0x2a49ff621cf47e35, 0x2a49ff621cf47e35}},
    {133, "beacon_hello", {0x1813f1f6b33c05cd, 0x447412df1fd52631, 0x447412df1fd52631}},
    {134, "node_confirmed", {0x28fc62b5c2804ad4, 0x28fc62b5c2804ad4, 0x28fc62b5c2804ad4}},
    {136,
     "node_reports_reply",
     {0xc2d42b2d4fe6b0fe, 0xb05149d4b73ec217, 0xf0ed8763f2b39f33, 0xfe9e9286411f2712,
      0x46d53746eb4782ea, 0x9a5a77fbc0d60976}},
    {137, "node_refused", {0x06de49314663e76d, 0x06de49314663e76d, 0x06de49314663e76d}},
    {138, "node_copy_note", {0, 0, 0, 0, 0x86729d2b07488e66}},
    {142, "node_survey", {0, 0, 0, 0, 0, 0x1ec19d936880d587}},
    {143, "node_survey_row", {0, 0, 0, 0, 0, 0x3c1a8d68d1fc5feb}},
    {160, "ask_usage", {0xf2dbc62e0c3f048f, 0xf2dbc62e0c3f048f, 0xf2dbc62e0c3f048f}},
    {161, "usage_reply", {0xe0685e369013e3c3, 0xcc1fff532ff5671c, 0xcc1fff532ff5671c}},
    {162, "retrim", {0, 0, 0xbf2bc721b43b4990}},
    {163, "retrim_reply", {0x16f934050d9aab8a, 0x16f934050d9aab8a, 0x16f934050d9aab8a}},
    {164, "pack", {0, 0, 0, 0xbf2bc721b43b4990}},
    {165, "set_journal", {0, 0, 0, 0, 0xd95eaa112000f2a1}},
    {166, "set_journal_reply", {0, 0, 0, 0, 0xe7c4b08ac90e8b52}},
    {167, "snapshot_blocks", {0, 0, 0, 0, 0, 0x51ad2fc4e21f19d9}},
    {168, "snapshot_blocks_reply", {0, 0, 0, 0, 0, 0x3e7b455c7ca8c3fb}},
    {169, "snapshot_objects", {0, 0, 0, 0, 0, 0x33a6db0d4ad747c9}},
    {170, "snapshot_objects_reply", {0, 0, 0, 0, 0, 0x0e4413a946d5edac}},
    {192, "inspect_copy", {0, 0, 0, 0x1dc9b83e97d1cd58}},
    {193, "inspect_copy_reply", {0x8e0288a1de3f2a14}},
    {194, "ask_drive_state", {0, 0, 0, 0, 0xbf2bc721b43b4990}},
    {195, "drive_state_reply", {0, 0, 0, 0, 0x5807db9acf80c06d}},
};

TEST_CASE("each of the 256 type numbers keeps its protocol, its roles and whether it is a reply") {
  unsigned number = 0;
  for (const TypeFacts& facts : type_facts) {
    REQUIRE_EQ(facts.first, number);
    for (; number <= facts.last; ++number) {
      CAPTURE(number);
      const auto type = static_cast<MessageType>(number);
      CHECK_EQ(unsigned{protocol_of(type)}, facts.protocol);
      CHECK_EQ(is_reply(type), facts.is_reply);
      CHECK_EQ(roles_of(static_cast<uint8_t>(number)), facts.may_say);
    }
  }
  CHECK_EQ(number, 256U);
}

TEST_CASE("each message keeps its number, its name and its bytes at each protocol") {
  const std::vector<Sample> filled = all();
  REQUIRE_EQ(filled.size(), std::size(body_digests));
  for (size_t index = 0; index < filled.size(); ++index) {
    const Sample& sample = filled[index];
    const BodyDigests& expected = body_digests[index];
    CAPTURE(expected.number);
    CHECK_EQ(static_cast<unsigned>(sample.type), expected.number);
    CHECK_EQ(name_of(sample.type).compare(expected.name), 0);
    for (uint8_t protocol = first_protocol; protocol <= protocol_newest; ++protocol) {
      if (protocol < protocol_of(sample.type)) continue;
      CAPTURE(unsigned{protocol});
      const Body bytes = sample.bytes(protocol);
      CHECK_EQ(crc64(bytes), expected.at(protocol));
      const bool comes_back = sample.again(bytes, protocol) == bytes;
      CHECK(comes_back);
    }
  }
}

TEST_CASE("send_again keeps its bytes") {
  Message garbled;
  garbled.data = Buffer::copy_of(opaque());
  CHECK_EQ(crc64(ask_to_send_again(garbled).body), 0xf6b2f2d7f39a9864U);
}

TEST_CASE("each row that names a struct has a sample") {
  struct Row {
    unsigned number;
    std::string_view body;
  };
  constexpr Row rows[] = {
#define SP_MESSAGE(name, number, protocol, between, reply, body) {number, #body},
#include "cluster/wire/messages.def"
#undef SP_MESSAGE
  };
  const std::vector<Sample> filled = all();
  size_t index = 0;
  for (const Row& row : rows) {
    if (!row.body.ends_with(')')) continue;
    CAPTURE(row.number);
    REQUIRE_LT(index, filled.size());
    REQUIRE_EQ(static_cast<unsigned>(filled[index].type), row.number);
    ++index;
  }
  CHECK_EQ(index, filled.size());
}

}  // namespace
}  // namespace sp::wire::samples
