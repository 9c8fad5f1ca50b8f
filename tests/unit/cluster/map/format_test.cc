// What is in logs, saved states and deltas stays as it is: the number, name, feature level and
// bytes of each command, and the bytes and hashes of a map. A new command or table adds a line
// here. A line that has to change means that released versions cannot read what this one writes.
#include <doctest/doctest.h>

#include <set>
#include <string>

#include "cluster/map/field_codec.h"
#include "platform/base/checksum.h"
#include "samples.h"

namespace sp::map {
namespace {

struct PinnedCommand {
  std::string_view name;
  int number;
  uint32_t level;
  size_t size;
  uint64_t crc;
};
constexpr PinnedCommand pinned_commands[] = {
    {"InitCluster", 1, 1, 15, 0x9bc2048cdb99e51f},
    {"PutNode", 2, 1, 21, 0xf9ea00bc02acb561},
    {"NodeUp", 3, 1, 4, 0x556ca5026af89bdd},
    {"NodeDown", 4, 1, 4, 0xd419c023a5d3530a},
    {"ServiceUp", 5, 1, 145, 0xa615143a424ebf81},
    {"ServiceDown", 6, 1, 14, 0xc347a68db81b792f},
    {"DiskFailed", 7, 1, 19, 0x88bc778d6ac20458},
    {"DiskReturned", 8, 1, 64, 0x85a06508e3711ced},
    {"DescribeDisk", 9, 1, 9, 0x081676788ff7bb68},
    {"ForgetDisk", 10, 1, 4, 0xb9102ffd71fbcf36},
    {"SetActivated", 20, 1, 10, 0xc031f5db6c495a0e},
    {"SetPromote", 21, 1, 16, 0x6b11c316292618f8},
    {"SetEvict", 22, 1, 13, 0x3f66fe94860315d2},
    {"UpdatePlacementGroup", 30, 1, 27, 0xbecf58f936c691b8},
    {"DeletePlacementGroup", 31, 1, 7, 0xf06236645447a144},
    {"PutTemplate", 32, 1, 70, 0xb18ad4e51185d82b},
    {"DeleteTemplate", 33, 1, 7, 0xc176721b445d7f8e},
    {"CreateVolume", 40, 1, 58, 0xafad93fd607bbe2b},
    {"UpdateVolume", 41, 1, 52, 0xfce09335b4870d15},
    {"DeleteVolume", 42, 1, 6, 0x09d754b1ffb3eb9e},
    {"Reassign", 50, 1, 32, 0xaf3914bbb15735ce},
    {"AttachmentReady", 51, 1, 17, 0xc3f54630074d3188},
    {"AttachmentGone", 52, 1, 12, 0xee12e02c9a7e2a8a},
    {"CreateBucket", 60, 1, 7, 0x3c4e140c046504ba},
    {"DeleteBucket", 61, 1, 7, 0x5dcac1537677637c},
    {"SetBucket", 62, 1, 30, 0x587a05b152045945},
    {"AddNode", 11, 2, 21, 0x8c8a7657edb5fe25},
    {"RemoveNode", 12, 2, 4, 0xbe9e655c818e23d7},
    {"SetNodeVoting", 13, 2, 5, 0x5de89dfc20720064},
    {"RaiseFeatureLevel", 14, 2, 6, 0x07583e26ea1a0d7e},
    {"ChangeTemplate", 34, 2, 106, 0x539112f84704f716},
    {"OpenCut", 43, 3, 45, 0xc6d304dbe44298c1},
    {"CloseCut", 44, 3, 7, 0x533d77a62f75d62b},
    {"CloneVolume", 45, 3, 57, 0x040d151ae615fcb3},
    {"RevertVolume", 46, 3, 10, 0x99b05efd294cc64b},
    {"UpdateSnapshot", 47, 3, 14, 0x28fc6a64c46ff32d},
    {"SpliceLayers", 48, 4, 14, 0x02dbfda71eed3755},
    {"FreezeVolume", 49, 5, 22, 0x0ce1df2574f1d757},
    {"MoveVolume", 55, 6, 39, 0x4698a0ad4181c027},
    {"BeginPass", 58, 6, 19, 0x5a683e66e878dfba},
    {"NotePass", 56, 6, 23, 0x46f4c6caf884e960},
    {"CancelMove", 57, 6, 6, 0x41a459eb7599c982},
    {"LimitVolumes", 35, 6, 7, 0x027fd8a5a079b002},
    {"NoteTime", 15, 8, 10, 0x921d054391e02eef},
    {"BeginEra", 16, 8, 18, 0xf9ff7946854a9150},
    {"CareForDisk", 17, 8, 18, 0x40d8d79a29eaac0c},
    {"TakeDiskOut", 18, 8, 30, 0x730e5003feb689c4},
    {"BeginMaintenance", 24, 8, 35, 0xf5360641da066166},
    {"EndMaintenance", 25, 8, 4, 0x3d217b329d6a3336},
    {"TrashVolume", 70, 8, 22, 0xa907264877849390},
    {"RestoreVolume", 71, 8, 11, 0x48228525e2966514},
    {"AcceptLoss", 26, 8, 16, 0x7255a86cf2d885f6},
    {"NoteOutdated", 28, 11, 12, 0xc67454a7e66d25ba},
    {"AcceptOutdated", 29, 11, 10, 0x1824ce4fa5911aed},
    {"ForgetServer", 19, 11, 6, 0x8891327731bf1ccc},
    {"RetargetSets", 27, 8, 26, 0x57608b50dcef648d},
    {"ReassignBeside", 80, 8, 41, 0x3790ba8a6f8992eb},
    {"OfferDetach", 81, 8, 29, 0x92db290f7449a9c7},
    {"AttachmentKept", 82, 8, 12, 0xa1d9fdc57342da52},
    {"RevertAcross", 83, 8, 18, 0xa4800a4d4218b927},
    {"NameTargets", 90, 8, 25, 0xb50269bb374fd294},
    {"AddTargetGroup", 91, 8, 8, 0xae0e4afa64d90432},
    {"DeleteTargetGroup", 92, 8, 7, 0x8c8843c819070e5b},
    {"AddPortal", 93, 8, 25, 0x512cedabf5dabdc0},
    {"DeletePortal", 94, 8, 19, 0xe3c575776dbb2215},
    {"PutTargetHost", 95, 8, 68, 0x7abb95da67bc1c94},
    {"DeleteTargetHost", 96, 8, 11, 0xafe1c95281ba1582},
    {"PutExport", 97, 8, 43, 0x1b4d53b2103918ee},
    {"DeleteExport", 98, 8, 6, 0x58aebc5b180be296},
    {"MoveExport", 99, 8, 8, 0xb354536ccab8efc0},
    {"PutShare", 100, 8, 57, 0xdd75835503871c18},
    {"SetReservation", 101, 8, 60, 0x5655b48c65d6fe46},
    {"ReturnHome", 102, 8, 12, 0x78f0145dd2e11df6},
    {"SetCoding", 110, 8, 21, 0x3933a68c4e4d4bd3},
    {"ColumnFilled", 111, 8, 17, 0x22e76ff26f8919ea},
    {"PurgeVolumes", 72, 8, 96, 0x07d80b9c3c765b26},
    {"RedateSnapshot", 73, 8, 42, 0xf5d323bdee265975},
    {"DrainNetwork", 120, 9, 7, 0xcabe6ee40e5a5697},
    {"ReloadAddresses", 121, 9, 6, 0x7d02efc0b94ba24d},
    {"SetHealing", 130, 9, 20, 0xc0862b90bf8edb1c},
    {"HealDisks", 131, 9, 19, 0xaabd6faef388de8f},
    {"SplitSets", 132, 9, 12, 0x1e549391b3617e0d},
    {"WantSets", 133, 9, 8, 0xaf1c75bbed5b7541},
    {"EnrolKey", 140, 9, 22, 0xc2cd88723e79e222},
    {"FinishRotation", 141, 9, 17, 0x49cad73044a525e0},
    {"EndInvitation", 142, 9, 9, 0x60ead783197bab30},
    {"RotateKey", 143, 9, 4, 0x890e9d2f4b42c9f2},
    {"RevokeKey", 144, 9, 12, 0x8477d8b7edb2d245},
    {"InviteNode", 145, 9, 22, 0x4cf68d4d7e1ef930},
    {"SetNodeRoles", 146, 9, 8, 0xda0873dbdd31268a},
    {"SetSecurity", 147, 9, 9, 0xe1910e431300d9a2},
    {"CreateToken", 150, 9, 119, 0xd4a42d519e34422e},
    {"UpdateToken", 151, 9, 49, 0xd1130b1ea3361e03},
    {"RotateToken", 152, 9, 19, 0xaaaa3ffebb538856},
    {"RevokeToken", 153, 9, 15, 0xe09367822e392695},
    {"NoteTokenUse", 154, 9, 30, 0xb75c724f36aca1cf},
    {"PutTenant", 155, 9, 69, 0x863ef5a455b95f01},
    {"DeleteTenant", 156, 9, 7, 0x46c829e42147805c},
    {"SetVolumeTenant", 157, 9, 11, 0x81d68568c0090460},
    {"NoteAuditLoss", 160, 9, 27, 0xda51a28b487863e0},
    {"PutSecretKey", 161, 9, 35, 0x1300c5fc5d0f40a3},
    {"ResealSecrets", 162, 9, 29, 0xd59a96da708e4447},
    {"NoteWiped", 163, 9, 8, 0xc094bc99854aeb32},
    {"SetRecoveryKey", 165, 9, 16, 0x36b56a049ceba7e2},
    {"EncryptDisks", 166, 9, 13, 0xfa8c567298f591f8},
    {"ReportDiskEncryption", 167, 9, 45, 0x50a557a2c3797cbd},
    {"AddHost", 170, 9, 22, 0x0ca2881239483f90},
    {"RemoveHost", 171, 9, 5, 0x6254ded3f1c7961c},
    {"HostUp", 172, 9, 34, 0xf17763908b4cb0cc},
    {"HostDown", 173, 9, 14, 0x9c3b8b7f0e86391b},
    {"ChangeSystem", 175, 9, 84, 0xd32aa9888cd08fbb},
    {"AddGuests", 176, 9, 16, 0xf8849b0957ece369},
    {"SetGuestKeys", 177, 9, 27, 0xc410d0ab150dc075},
    {"SetVisits", 178, 9, 28, 0x20f529b4267c02b4},
    {"BeginDeparture", 180, 9, 104, 0xbdcec23499d3cd45},
    {"CancelDeparture", 181, 9, 10, 0x27b2aa68809f2455},
    {"ReadForDeparture", 182, 9, 20, 0xeba0e10759d0e611},
    {"BeginDeparturePass", 183, 9, 22, 0xe154a1610acd220d},
    {"EndDeparturePass", 184, 9, 14, 0xd4fb77465bf3350d},
    {"HandOver", 185, 9, 30, 0x43df6ce4c7a04b95},
    {"EndDeparture", 186, 9, 11, 0x7c4c88b1783a3f9e},
    {"DropForwards", 187, 9, 12, 0x9b816d34dda40438},
    {"RetireOutdated", 188, 9, 26, 0x237ac2a7d12807c8},
    {"ExpectArrival", 190, 9, 32, 0x5d117cadfdf839be},
    {"BeginCopy", 191, 9, 81, 0xa22cbec5dea99d6e},
    {"EndCopy", 192, 9, 34, 0x084f4dbe1b7a8eb2},
    {"PrepareArrival", 193, 9, 167, 0x591ab1aa45233365},
    {"Arrive", 194, 9, 171, 0x907ab60a9030d3d3},
    {"EndArrival", 195, 9, 19, 0x2ba2fb0807d49091},
    {"FindImages", 196, 9, 43, 0x046db7e78db02919},
    {"ChangeDirectory", 200, 9, 58, 0x43c91202d31a6b16},
    {"ChangeShadows", 201, 9, 28, 0xc2fd9d19d42d300f},
    {"GrantExports", 205, 9, 30, 0x6b956203634f8ae2},
    {"NoteRemoteExports", 206, 9, 86, 0x829213f45b44eaed},
    {"NoteReach", 103, 12, 17, 0x8c12172957e82146},
    {"NoteOutage", 210, 12, 6, 0x0b51ffec80e02847},
    {"SetHostRoom", 174, 12, 9, 0xa2ebfc3d1657e8de},
    {"EndTemporaryLimits", 36, 12, 14, 0xef0661d275418169},
};

struct PinnedMap {
  uint32_t level;
  size_t size;
  uint64_t crc, content_hash;
};
constexpr PinnedMap pinned_maps[] = {
    {1, 471, 0x2e4dd7d5c313783e, 0x3f89a1570919189f},
    {2, 498, 0xd65302bc2a3a0abb, 0xc2eab46c971c491e},
    {3, 583, 0x586999a0ee8665d3, 0x3aca5dd3b4e868e9},
    {4, 583, 0x695258e0f25f80e6, 0x0d3bdc6f7b3cdd74},
    {5, 583, 0x85945384d0c71ad8, 0x6bdaae05c73f4066},
    {6, 657, 0x54d5746c6a340924, 0xebdc0c36554e3a6b},
    {7, 657, 0x8331cd219857f06b, 0x84076ad81fb66a8d},
    {8, 1218, 0xe8add399c73f6253, 0x6ef4050f383dbe1f},
    {9, 2136, 0x3b3b962994a06fb2, 0x5e70e279533515dc},
};

}  // namespace

TEST_CASE("each command keeps its name, number, feature level and bytes") {
  const auto all = samples();
  REQUIRE_EQ(all.size(), std::size(pinned_commands));
  for (size_t i = 0; i < all.size(); ++i) {
    const PinnedCommand& pinned = pinned_commands[i];
    const std::string which(pinned.name);
    CAPTURE(which);
    const auto bytes = encode(all[i]);
    CHECK(name(all[i]) == pinned.name);
    CHECK_EQ(std::to_integer<int>(bytes.at(1)), pinned.number);
    CHECK_EQ(feature_level_of(all[i]), pinned.level);
    CHECK_EQ(bytes.size(), pinned.size);
    CHECK_EQ(crc64(bytes), pinned.crc);
  }
}

TEST_CASE("a value in a command asks for the level that it came with") {
  Limits per_gib, guaranteed, thousandths;
  per_gib.per_gib = true;
  guaranteed.guaranteed_iops = 1;
  thousandths.iops_in_thousandths = true;
  for (const Limits& wanted : {per_gib, guaranteed, thousandths}) {
    Template row;
    row.limits = wanted;
    const std::vector<Command> commands{CreateVolume{"v", 1, "t", wanted, {}, 0},
                                        CloneVolume{1, "c", 1, wanted, {}, 0},
                                        UpdateVolume{1, {}, {}, false, wanted, {}},
                                        PutTemplate{row, 0, true, ""},
                                        ChangeTemplate{{}, row},
                                        MoveVolume{1, "t", 2, wanted, 3}};
    for (const Command& command : commands)
      CHECK_EQ(feature_level_of(command), wanted.iops_in_thousandths ? 8 : 6);
  }
  CHECK_EQ(feature_level_of(UpdateSnapshot{1, with_last_child}), 6);
  CHECK_EQ(feature_level_of(OpenCut{{{1, "s", {}, with_last_child}}, 5}), 6);
  CHECK_EQ(feature_level_of(RaiseFeatureLevel{9}), 9);
}

TEST_CASE("the fields of networks keep their bytes") {
  Map map = full_map();
  map.cluster.feature_level = 9;
  map.cluster.drained_networks = 2;
  map.cluster.reloads = 3;
  Node& node = map.nodes.begin()->second;
  node.other_addresses = ",fd00::1";
  CHECK_EQ(feature_level_of(PutNode{node}), 9);
  const auto bytes = encode(map, true);
  CHECK_EQ(crc64(bytes), 0xd2dcd4c8a46c4b7d);
  const auto decoded = decode_map(bytes);
  REQUIRE(decoded);
  CHECK_EQ(decoded->cluster.drained_networks, 2);
  CHECK_EQ(decoded->cluster.reloads, 3);
  CHECK_EQ(decoded->nodes.at(node.id).other_addresses, ",fd00::1");
}

TEST_CASE("the fields of owners and moves need level 10, and keep their bytes") {
  Map map = full_map();
  map.cluster.feature_level = 10;
  Tenant& tenant = map.tenants.at("t");
  tenant.generation = 2;
  tenant.policies = "p q";
  Departure& departure = map.departures.begin()->second;
  departure.keeps_protection = departure.keeps_machine = true;
  CHECK_EQ(feature_level_of(PutTenant{tenant}), 10);
  CHECK_EQ(feature_level_of(BeginDeparture{departure}), 10);
  const auto bytes = encode(map, true);
  CHECK_EQ(crc64(bytes), 0xd21938af579a5789);
  const auto decoded = decode_map(bytes);
  REQUIRE(decoded);
  CHECK_EQ(decoded->tenants.at("t").generation, 2);
  CHECK_EQ(decoded->former_tenants.at("f").generation, 1);
}

TEST_CASE("an eviction across a broken link needs level 12, and stays one") {
  const SetEvict evict{{1, 2}, 3, 4, false, true};
  CHECK_EQ(feature_level_of(evict), 12);
  const auto decoded = decode(encode(Command(evict)));
  REQUIRE(decoded);
  CHECK(decoded->get<SetEvict>().is_cut_off);
}

TEST_CASE("a clone without a tenant or beyond a quota needs level 12, and stays one") {
  for (const bool passes_quota : {false, true}) {
    const CloneVolume clone{.has_no_tenant = !passes_quota, .passes_quota = passes_quota};
    CHECK_EQ(feature_level_of(clone), 12);
    const auto decoded = decode(encode(Command(clone)));
    REQUIRE(decoded);
    CHECK_EQ(decoded->get<CloneVolume>().has_no_tenant, !passes_quota);
    CHECK_EQ(decoded->get<CloneVolume>().passes_quota, passes_quota);
  }
}

TEST_CASE("the fields of level 12 keep their bytes") {
  Map map = full_map();
  map.cluster.feature_level = 12;
  map.cluster.outages = 2;
  map.services.begin()->second.unreachable = "a";
  map.tokens.begin()->second.computer = 3;
  CHECK_EQ(feature_level_of(CreateToken{map.tokens.begin()->second}), 12);
  const auto bytes = encode(map, true);
  CHECK_EQ(crc64(bytes), 0xae0c8bf6a7f9064f);
  const auto decoded = decode_map(bytes);
  REQUIRE(decoded);
  CHECK_EQ(decoded->cluster.outages, 2);
  CHECK_EQ(decoded->services.begin()->second.unreachable, "a");
  CHECK_EQ(decoded->tokens.begin()->second.computer, 3);
}

TEST_CASE("a template that is getting copies needs level 12, and keeps its bytes") {
  const ChangeTemplate change{{.name = "t"}, {.name = "t", .min_copies = 1, .min_copies_next = 2}};
  CHECK_EQ(feature_level_of(change), 12);
  const auto bytes = encode(Command(change));
  CHECK_EQ(crc64(bytes), 0x61b56acb160d65ce);
  CHECK(decode(bytes)->get_if<ChangeTemplate>()->row == change.row);
}

TEST_CASE("fine and temporary limits need level 12, and keep their bytes") {
  const Limits limits{.iops = 1, .bytes_per_second = 2, .fine = {{3, 4, 5, 6, 7, 8, 9}}};
  const TemporaryLimits temporary{{{11, 12, 13, 14, 15, 16, 17, 18, 19}}, 20, 21};
  const UpdateVolume update{.volume = 1, .limits = limits, .temporary = temporary};
  CHECK_EQ(crc64(encode(Command(update))), 0xbdb9d986baa0e2a5);
  CHECK_EQ(feature_level_of(UpdateVolume{.limits = limits}), 12);
  CHECK_EQ(feature_level_of(UpdateVolume{.temporary = TemporaryLimits{}}), 12);
  CHECK_EQ(feature_level_of(PutTenant{{.rates = temporary.rates}}), 12);
  const Volume row{.limits = limits, .temporary = temporary};
  const auto decoded = decode_value<Volume>(encode_value(row));
  CHECK((decoded && decoded->limits == limits && decoded->temporary == temporary));
}

TEST_CASE("a loss of coded data keeps its bytes") {
  Map map = full_map();
  map.cluster.feature_level = 9;
  map.losses[{1, 0}] = {.set = {1, 0}, .accepted_ms = 2, .last_coded = 3};
  const auto bytes = encode(map, true);
  CHECK_EQ(crc64(bytes), 0x3cd74e8231976215);
  const auto decoded = decode_map(bytes);
  REQUIRE(decoded);
  CHECK_EQ(decoded->losses.at({1, 0}).last_coded, 3);
}

TEST_CASE("a map keeps its bytes and its content hash at each feature level") {
  Map map = full_map();
  std::set<Table> tables;
  for (const Change& change : rows(map)) tables.insert(change.table);
  CHECK_EQ(tables.size(), static_cast<size_t>(table_last));
  for (const PinnedMap& pinned : pinned_maps) {
    CAPTURE(pinned.level);
    map.cluster.feature_level = pinned.level;
    const auto bytes = encode(map, true);
    uint64_t content_hash = 0;
    for (const Change& change : rows(map)) {
      if (pinned.level < 10 && change.table == Table::former_tenant) continue;
      if (pinned.level >= 9 || change.table < Table::node_key) content_hash += row_hash(change);
    }
    CHECK_EQ(bytes.size(), pinned.size);
    CHECK_EQ(crc64(bytes), pinned.crc);
    CHECK_EQ(content_hash, pinned.content_hash);
  }
}

}  // namespace sp::map
