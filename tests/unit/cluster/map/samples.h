// A map with a row in each table, and one of each command with all its fields filled.
// format_test.cc has their bytes: add samples, but do not change one.
#pragma once
#include <vector>

#include "cluster/map/command.h"

namespace sp::map {

inline Departure departure_sample() {
  return {5,    7, DeparturePhase::held, {3}, 0, "e", "t", {1, 2}, 8, 9, 10, {11}, {12}, 12, 13,
          true, 14};
}

inline RemoteExport remote_export_sample() {
  return {4, 7, 8, 9, true, 10, 11, false, 12, 13, "n", 14, "t"};
}

inline Map full_map() {
  Map map;
  map.index = 77;
  map.cluster.id = 5;
  map.cluster.name = "c";
  map.cluster.feature_level = level_of_clock;
  map.layers[3] = {3, 0, 3, 1, 1};
  map.lineages[3] = {3, 3, false, 0, 4, 0};
  map.cuts[4] = {4, 99, {3}, {4}};
  map.moves[3] = {3, 9, 0, MovePhase::copying, 0, 4, 5, 4096, true, {7, 8}, 99};
  map.trims[3] = {3, 12};
  map.clocks[1] = {1, 77};
  map.eras[4] = {4, 0xfeed, 70, 2, 99};
  map.disk_care[10] = {10, Drain::paused, Trial::out, "slow", 5, 2, 4, 1, 3, true, 6};
  map.maintenance[1] = {1, "new fan", 10, 20};
  map.trash[3] = {3, "old", 1, 2};
  map.losses[{1, 3}] = {{1, 3}, 3, 10, 5};
  map.target_names[0] = {0, "iqn.x", 1, 2};
  map.target_groups["g"] = {"g", Protocol::iscsi, 1, 3};
  map.portals["10.1.0.1:3260"] = {"10.1.0.1:3260", "g", 1, 24, 3393, true, 3394};
  map.target_hosts["iqn.a"] = {"iqn.a", 2, "10.0.0.0/8", "u", "t"};
  map.host_secrets["iqn.a"] = {"iqn.a", "one", "other"};
  map.audit_losses[{ServiceKind::mgmt, 2, 1}] = {{ServiceKind::mgmt, 2, 1}, 3, 4, "full"};
  map.node_keys[1] = {1, "k", "n", 3, true, false, 4, 5, "s"};
  map.sealings[0] = {0, "k", 1, 2, {3}};
  map.secret_keys["k"] = {"k", "p", {{"h", "00"}}};
  map.exports[3] = {3, "iqn.x:v", "g", 3, true, true, {2}, 3394, 512};
  map.reservations[3] = {3, 4, 2, 1, "a", {{"a", 5}}};
  map.shares[4] = {4, "s", "10.2.0.1", 24, "::/0", {{"a", "b"}}, 3777};
  map.codings[1] = {1, 2, 50, 4096, 70, 13};
  map.bands[{1, 1}] = {{1, 1}, 71, {10, 0, 12, 13}, {10, 11, 12, 0}};
  map.tokens[2] = {.id = 2, .name = "a", .role = "host", .node = 1, .volumes = {3}, .digest = "d"};
  map.disk_encryption[10] = {10, true, 40, "s", "k", 3, "p"};
  map.client_hosts[1024] = {1024, "h", 1, "::1"};
  map.tenants["t"] = {"t", "t-", 1, 2, 3, "a b", true, {4}, {5}, {6}, true};
  map.system_members[7] = {7, "b", 8, MemberState::active, 2, 3, true, false, {4, "a", "k"}};
  map.visits[{1, 7}] = {1, 7, 1024, "a", "k"};
  map.departures[5] = departure_sample();
  map.forwards[{3, 1}] = {3, 1, 7, 8, 9, 10, true, false, 11, "d"};
  map.arrivals[6] = {6,   7,    ArrivalPhase::expected, {1}, {2}, {3}, {4}, {5}, {6}, true, 8,
                     {9}, {10}, {11, 12, 13, 14}};
  map.directory[{9, 7}] = {9, 7, 10};
  map.directory_shares[7] = {7, 1, 2, 3, 4};
  map.shadows["n"] = {"n", 7};
  map.remote_exports[4] = remote_export_sample();
  map.export_marks[3] = {3, 7, 4, 5, 6};
  map.former_tenants["f"] = {"f", 1, 2};
  map.replicas[3] = {3, 7, 8};
  map.removed_nodes[2] = {2, "two", "10.0.0.2:1"};
  map.cluster.active_mgmt = ServiceId{ServiceKind::mgmt, 2, 1};
  map.nodes[1] = {1, "one", "rack", true, true, "10.0.0.1:1"};
  map.services[{ServiceKind::server, 1, 2}] = {
      {ServiceKind::server, 1, 2}, true, ~0ull, "a", "v", -5};
  map.disks[10] = {
      10, {ServiceKind::server, 1, 2}, true, "", 9, 1u << 30, "/dev/x", "m", "s", "d", false};
  map.placement_groups["ssd"] = {"ssd", {10, 11}};
  map.templates["t"] = {"t", 3, 2, "ssd", "", "", 4096, {1, 2}, 1};
  map.groups[1] = {1, "t", 64, 3, 2, "warning"};
  map.sets[{1, 3}] = {{1, 3}, 4, 9, true, {10}, {11}, {10, 12}, {10, 11, 12}};
  map.volumes[3] = {3, "v", 8192, "t", 1, 3, 1234, {5, 6}, {{"k", "v"}}};
  map.attachments[{3, 1}] = {3, 1,    Rights::read_only, AttachmentState::ready,
                             8, 1023, "/dev/storpool/v"};
  map.buckets["b"] = {"b", 2, {{"x", "y"}, {"z", ""}}};
  return map;
}

inline std::vector<Command> storage_samples() {
  const ServiceId server{ServiceKind::server, 1, 2};
  const Disk disk{10, server, true, "f", 9, 1U << 30, "/dev/x", "m", "s", "d", false};
  const Template row{"t", 4, 3, "all", "tail", "head", 8192, {5, 6}, 7};
  const Template other{"u", 2, 1, "a", "b", "c", 4096, {8, 9}, 10};
  return {InitCluster{1, "c"},
          PutNode{{1, "n", "f", true, false, "a"}},
          NodeUp{3},
          NodeDown{4},
          ServiceUp{{{ServiceKind::server, 1, 1}, true, 5, "a", "v", 6}, {disk, disk}},
          ServiceDown{{ServiceKind::client, 2, 1}, 7},
          DiskFailed{1, 2, "why"},
          DiskReturned{disk, 3},
          DescribeDisk{1, "d"},
          ForgetDisk{9},
          SetActivated{{1, 2}, 3},
          SetPromote{{1, 2}, 3, 4},
          SetEvict{{1, 2}, 3, 4, true},
          UpdatePlacementGroup{"g", "h", {1}, {2, 3}},
          DeletePlacementGroup{"g"},
          PutTemplate{row, 64, false, "old"},
          DeleteTemplate{"t"},
          CreateVolume{"v", 4096, "t", {1, 2}, {{"a", "b"}}, 5},
          UpdateVolume{1, "n", 4096, true, Limits{1, 2}, {{"a", ""}}},
          DeleteVolume{1},
          Reassign{{{1, {1, 2}, {3}, {4}, true}}, true},
          AttachmentReady{1, 2, 3, "d"},
          AttachmentGone{1, 2, 3},
          CreateBucket{"b"},
          DeleteBucket{"b"},
          SetBucket{"b", 4, {{"k", "v"}}},
          AddNode{{1, "n", "f", true, false, "a"}},
          RemoveNode{4},
          SetNodeVoting{4, true},
          RaiseFeatureLevel{2},
          ChangeTemplate{row, other},
          OpenCut{{{1, "s", {{"a", "b"}}, 9}}, 5},
          CloseCut{2, true},
          CloneVolume{1, "c", 4096, {1, 2}, {{"a", "b"}}, 5},
          RevertVolume{1, 2},
          UpdateSnapshot{1, 7},
          SpliceLayers{{1, 2}},
          FreezeVolume{1, 2, 3},
          MoveVolume{1, "t", 2, {1, 2}, 3},
          BeginPass{1, 2, true, 3},
          NotePass{1, 2, 3, 4, true},
          CancelMove{1},
          LimitVolumes{"t"},
          NoteTime{5},
          BeginEra{6, 7},
          CareForDisk{1, Drain::on, true, false, true, 5},
          TakeDiskOut{1, 2, "slow", true, false, 5},
          BeginMaintenance{{1, "new fan", 10, 20}, 2},
          EndMaintenance{1},
          TrashVolume{1, 2, 3},
          RestoreVolume{1, "v"},
          AcceptLoss{1, 2, 3, true},
          NoteOutdated{1, 2},
          AcceptOutdated{1},
          ForgetServer{{ServiceKind::server, 1, 2}},
          RetargetSets{{{{1, 2}, {3, 4}, {4, 5}}}},
          ReassignBeside{{{1, {2}, {3}, {4}, true}}, {1, 5}},
          OfferDetach{{{1, {2}, {3}, {4}, true}}},
          AttachmentKept{1, 2, 3},
          RevertAcross{1, 2, 3},
          NameTargets{"iqn.2026-01.example"},
          AddTargetGroup{"g", Protocol::iscsi},
          DeleteTargetGroup{"g"},
          AddPortal{"g", "10.0.0.1", 3260, 24, 3393, true},
          DeletePortal{"10.0.0.1:3260"},
          PutTargetHost{"iqn.h", false, "u", "s", "tu", "ts", {"10.0.0.0/8"}, {"::/0"}},
          DeleteTargetHost{"iqn.h"},
          PutExport{1, "g", {"a", "b"}, {"c"}, true, false, true, 512},
          DeleteExport{1},
          MoveExport{1, 2},
          PutShare{{1, "s", "10.0.0.2", 24, "10.0.0.0/24", {{"a", "b"}}, 3}, true, false},
          SetReservation{{1, 2, 3, 4, "h", {{"h", 5}, {"i", 6}}}, 7, 8},
          ReturnHome{1, 2},
          SetCoding{1, 4, 5, 6},
          ColumnFilled{{1, 2}, 3, 4, 5},
          PurgeVolumes{{{{1, 2, true, 3, 4, true, false}, {5}}, {{"b", 6}}}, false, 7, 8},
          RedateSnapshot{{1, 2, true, 3, 5, false, true}, 4},
          DrainNetwork{2, true},
          ReloadAddresses{3},
          SetHealing{true, 2, 3, false},
          HealDisks{{1, 2}, true, 3},
          SplitSets{1, 2, 3},
          WantSets{1, 2}};
}

inline std::vector<Command> security_samples() {
  return {EnrolKey{1, "k", "s", 2},
          FinishRotation{1, "k", 2},
          EndInvitation{1, "k"},
          RotateKey{1},
          RevokeKey{1, 2},
          InviteNode{1, "k", 2, 3},
          SetNodeRoles{1, 2},
          SetSecurity{true, false, true, std::nullopt},
          CreateToken{{2,
                       "a",
                       "host",
                       "t",
                       3,
                       {4},
                       "d",
                       "o",
                       5,
                       6,
                       7,
                       8,
                       true,
                       "::/0",
                       true,
                       "driver",
                       9,
                       10,
                       "::1"}},
          UpdateToken{2, 3, "::/0", true, "careful", std::vector<VolumeId>{4}, true, true},
          RotateToken{2, "d", 3},
          RevokeToken{2, 3, true},
          NoteTokenUse{{{2, "d", 3, "::1"}}},
          PutTenant{{"t", "t-", 1, 2, 3, "a b", true, {4}, {5}, {6}, true}, false},
          DeleteTenant{"t"},
          SetVolumeTenant{1, "t"},
          NoteAuditLoss{{{ServiceKind::mgmt, 1, 1}, 2, 3, "w"}},
          PutSecretKey{1, {"k", "p", {{"h", "00"}}}},
          ResealSecrets{1, {{"h", "s", "t"}}},
          NoteWiped{1, 2},
          SetRecoveryKey{"k", true, 1},
          EncryptDisks{{1, 2}, true, false},
          ReportDiskEncryption{{1, true, 2, "s", "k", 3, "p"}, 4, 5}};
}

inline std::vector<Command> host_samples() {
  return {AddHost{1024, "h", "k", 2}, RemoveHost{1024, true}, HostUp{1024, 2, 3, "::1", "v", 4},
          HostDown{1024, 2, 3}};
}

inline std::vector<Command> member_samples() {
  const Manifest manifest{{{1, 2, 3, true, 4, 5, 6, "n", 7, "t", 8, 9, {1, 2}, {{"k", "v"}}, "a"}},
                          {{1, {2, 3}, true, false, 4, "d"}},
                          {{1, 7, 2, 3, 4}}};
  return {ChangeSystem{1, {{7, "b", 8, MemberState::left, 2, 3, false, true, {4, "a", "k"}}}, {9}},
          AddGuests{{{7, 1}}},
          SetGuestKeys{7, {{1, "k", "n", true}}},
          SetVisits{7, "a", "k", {{1, 1024}}},
          BeginDeparture{departure_sample()},
          CancelDeparture{5},
          ReadForDeparture{5, 1, {2}},
          BeginDeparturePass{5, 1, 2},
          EndDeparturePass{5, 1},
          HandOver{5, 1, {2}, 3},
          EndDeparture{5, true},
          DropForwards{{{1, 2}}},
          RetireOutdated{7, {{1, 2}}, 3},
          ExpectArrival{5, 7, {{7, 1}}},
          BeginCopy{5, 1, {2, 3}, {{4, 5, 6, 7, "t"}}, {8, 9, 10, 11}},
          EndCopy{5, {{1, 2, 3, 4}}},
          PrepareArrival{5, manifest},
          Arrive{5, manifest, 1},
          EndArrival{5, 7, true},
          FindImages{5, {{1, 7, 2, "t", 3}}},
          ChangeDirectory{7, 1, 2, 3, {4}, {5}},
          ChangeShadows{{{"n", 7}}, {"m"}},
          GrantExports{{{{1, 7, 2, 3, 4}, true, false}}},
          NoteRemoteExports{{remote_export_sample()}, {1}, 2, {3}}};
}

inline std::vector<Command> samples() {
  std::vector<Command> all = storage_samples();
  for (const Command& command : security_samples()) all.push_back(command);
  for (const Command& command : host_samples()) all.push_back(command);
  for (const Command& command : member_samples()) all.push_back(command);
  all.push_back(NoteReach{1, 2, "a"});
  all.push_back(NoteOutage{3});
  all.push_back(SetHostRoom{1024, "r"});
  all.push_back(EndTemporaryLimits{1, 2});
  return all;
}

}  // namespace sp::map
