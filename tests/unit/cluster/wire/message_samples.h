// A filled sample of each message that has a struct as its body. Neighbouring fields differ, so
// that a change of their order changes the bytes. messages_test.cc holds the digests of the bytes:
// a change of a sample needs a new digest there.
#pragma once
#include <functional>
#include <optional>
#include <vector>

#include "cluster/wire/absent_messages.h"
#include "cluster/wire/beacon_messages.h"
#include "cluster/wire/block_messages.h"
#include "cluster/wire/charge_messages.h"
#include "cluster/wire/check_messages.h"
#include "cluster/wire/copy_note.h"
#include "cluster/wire/copy_read_messages.h"
#include "cluster/wire/data_messages.h"
#include "cluster/wire/detour.h"
#include "cluster/wire/direct_messages.h"
#include "cluster/wire/drive_state_messages.h"
#include "cluster/wire/inspect_messages.h"
#include "cluster/wire/log_messages.h"
#include "cluster/wire/lost_messages.h"
#include "cluster/wire/member_messages.h"
#include "cluster/wire/path_messages.h"
#include "cluster/wire/stripe_messages.h"
#include "cluster/wire/usage_messages.h"

namespace sp::wire::samples {

using Body = std::vector<std::byte>;

struct Sample {
  MessageType type;
  std::function<Body(uint8_t protocol)> bytes;
  std::optional<Body> (*again)(Bytes body, uint8_t protocol);  // decodes and encodes
};

template <class T>
std::optional<Body> decode_and_encode(Bytes body, uint8_t protocol) {
  const std::optional<T> message = decode<T>(body, protocol);
  if (!message) return std::nullopt;
  return encode(*message, protocol);
}

template <class T>
void add(std::vector<Sample>& to, MessageType type, const T& message) {
  to.push_back({type, [message](uint8_t protocol) { return encode(message, protocol); },
                decode_and_encode<T>});
}

constexpr ServiceId server{ServiceKind::server, 21, 2};
constexpr ServiceId client{ServiceKind::client, 22, 1};

inline Body opaque() { return {std::byte{1}, std::byte{255}, std::byte{0}}; }

inline map::DiskSet disk_set() {
  map::DiskSet set;
  set.id = {7, 300};
  set.epoch = 12;
  set.revision = 99;
  set.activated = true;
  set.acting = {1, 2, 3};
  set.recovering = {4};
  set.base = {1, 2};
  set.target = {1, 2, 4};
  return set;
}

inline ServerNews news() {
  ServerNews news;
  news.strangers.push_back({StrangerKind::twice, 1, 2, "device", "why"});
  news.disks.push_back({1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, true});
  news.disks[0].verdict = {"slow", "needed"};
  news.lost.push_back({1, 2, 3});
  news.target.session_count = 13;
  news.target.sessions.push_back(
      {"host", "peer", "portal", 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, "last"});
  news.target.serving = {14, 15};
  news.target.troubles.push_back({"trouble"});
  news.coding.groups.push_back({1, 2, 3, 4, 5, 6, 7, "given up"});
  news.coding.columns.push_back({1, 2, 3, 4, 5, 6, 7, 8, "waits"});
  news.drives.all.push_back(
      {"S6EX", {1, 2}, DriveWay::direct, true, uint16_t{91}, int16_t{-5}, "a", "b", "c", "d"});
  news.requests.is_told = true;
  news.requests.count = 16;
  news.reactor.why_epoll = "forbidden";
  news.slow.disks = {7, 8};
  news.requests.oldest.push_back({RequestKind::discard, 3, 4, 5, 6, 7, 8, {9, 10}, "a copy"});
  return news;
}

inline Report report() {
  Report report;
  report.fenced_index = 91;
  report.settled_index = 92;
  report.merged = {93, {94, 95}};
  report.unreachable.push_back(server);
  report.disks.push_back({1, 2, 3, 4, 5, 6});
  report.tasks.push_back({9, 8, 7, 6, 5});
  report.sets.push_back({{1, 2}, 3, "disk 3 is missing"});
  report.requests_waiting.emplace_back(4, 5000);
  report.news = news();
  return report;
}

inline std::vector<Double> doubles() { return {Double{client, "10.0.0.1:5000", "10.0.0.2:5000"}}; }

inline NetworkNews network_news() {
  return {"10.0.0.1:4700", ",fd00::1", 2, "why", {{3, 2, WayState::mtu, 4, 5, 6}}, {"east"}};
}

inline std::vector<ServiceReport> service_reports() {
  return {ServiceReport{client, report(), 40, {-5, 6, doubles(), network_news(), true}}};
}

inline void add_of_clients(std::vector<Sample>& to) {
  using T = MessageType;
  add(to, T::detour_open, DetourOpen{server});
  add(to, T::detour_taken, DetourTaken{131072});
  add(to, T::detour_closed, DetourClosed{"why"});
  add(to, T::path_join, PathJoin{1, 2, 3, {4, 5}});
  add(to, T::path_move, PathMove{1, 2});
  add(to, T::path_ask, PathProgress{1, 2, 3, 4, 5, 6, 7, 8, 9, opaque()});
  add(to, T::path_answer, PathProgress{9, 8, 7, 6, 5, 4, 3, 2, 1, {}});
  add(to, T::charge_tenant,
      ChargeTenant{1, 2, {{3, 4, 5, 6, 7, 8, 9, 10, 11}}, {{12, 13, 14, 15, 16, 17}}});
  add(to, T::charge_reply, ChargeReply{1, {{2, 3, 4, 5, 6, 7}}});
  add(to, T::read, ReadRequest{{1, 2}, 3, {4, 5}, 6, 7, {8, 9}, true});
  add(to, T::read_reply, ReadReply{DataStatus::stale_epoch, {2, 3}, disk_set(), "why"});
  add(to, T::write, WriteRequest{{1, 2}, 3, {4, 5}, 6, 7, {8, 9}, 10, 11, true, 12, {13, 14}});
  add(to, T::write_reply, WriteReply{DataStatus::busy, disk_set(), "why"});
  add(to, T::ask_statistics, AskStatistics{});
  add(to, T::statistics_reply, StatisticsReply{1, 2, 3, 4, 5, {{6, 7, 8, 9, 10, 11, 12, 13, 14}}});
  add(to, T::ask_blocks, AskBlocks{{1, 2}, 3, {4, 5}, {6, 7}, 8});
  add(to, T::ask_blocks_reply,
      AskBlocksReply{DataStatus::fenced, BlockSet(5) << 1000, BlockSet(6), disk_set(), "why"});
  add(to, T::ask_objects, AskBlocks{{2, 3}, 4, {5, 6}, {7, 8}, 9});
  add(to, T::ask_objects_reply,
      AskObjectsReply{DataStatus::damaged, 64, {1, 65}, 129, true, disk_set(), "why"});
  add(to, T::check_column, CheckColumn{{{1, 2}, 3}, 4, {5, 6}});
  add(to, T::check_column_reply, CheckColumnReply{true, {2, 3}, 4, 5, 6, "text"});
  add(to, T::direct_write,
      DirectWrite{
          {{1, 2}, 3, {4, 5}, 6, 7, {8, 9}, 10, 11, false, 12, {13}}, early_version(14, 15), 16});
  add(to, T::direct_reply, DirectReply{3});
  add(to, T::open_grant, OpenGrant{{1, 2}, 3, 4, 5, {6, 7}, 8, 9, 10});
  add(to, T::holder_read,
      HolderRead{{{1, 2}, 3, {4, 5}, 6, 7, {8, 9}, true}, early_version(10, 11)});
  add(to, T::digest_part, DigestPart{{1, 2}, 3, {4, 5}});
  add(to, T::digest_part_reply, DigestPartReply{{true, 1, 2, "t"}, {3, 4}, true});
  add(to, T::partial_write,
      PartialWrite{{{1, 2}, 3, {4, 5}, 6, 1, {8, 9}, 10, 11, false, 12, {13}}, {{{14, 15}}, true}});
  add(to, T::incoming_write,
      IncomingWrite{{{1, 2}, 3, {4, 5}, 6, 1, {8, 9}, 10, 11, false, 12, {13}}, true});
  add(to, T::ask_permits, AskPermits{1, {2, 3}, 4});
  add(to, T::permits_reply, PermitsReply{1, {{{2, 3}, 4}}});
  add(to, T::copy_read, CopyRead{{{1, 2}, 3, {4, 5}, 6, 7, {8, 9}, false}, 10, 11});
  add(to, T::ask_absent, AskAbsent{1, {2, 3}, 4, 7, {5, 6}});
  add(to, T::absent_reply, AbsentReply{{6}});
  add(to, T::ask_logs, AskLogs{1, {2, 3}, 4});
  add(to, T::logs_reply, LogsReply{true, {{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, false}}});
}

inline void add_of_copies(std::vector<Sample>& to) {
  using T = MessageType;
  const CopyRecord record{true, {7, 3}, Version(3, 9), {5, 6}, 10, 20, {4, 77}, 123456789012};
  const KnownOperation operation{{1, 2}, 3, Version(4, 5)};
  const RecoverBlock block{9, Version(1, 2), 5};
  add(to, T::begin_epoch, BeginEpoch{{1, 2}, 3, 4, 5, 6, true, false, 7, true, {2, 4}});
  add(to, T::begin_epoch_reply,
      BeginEpochReply{true,
                      false,
                      true,
                      2,
                      Version(3, 4),
                      Version(5, 6),
                      {record},
                      {operation},
                      7,
                      "text",
                      {8, 9, 10, 11, 12}});
  add(to, T::prepare, Prepare{1, 2, record, Version(3, 4), {5, 6}});
  add(to, T::prepare_reply,
      PrepareReply{false, {1, 2}, 3, Version(4, 5), true, 6, "text", {7, 8, 9, 10, 11}});
  add(to, T::decided, Decided{{1, 2}, 3, 4, Version(5, 6), Version(7, 8), 9});
  add(to, T::fetch_undecided, FetchUndecided{{1, 2}, 3, 4, Version(5, 6)});
  add(to, T::fetch_undecided_reply, FetchUndecidedReply{true, {2, 3}, "text"});
  add(to, T::list_lost, ListLost{{1, 2}, 3, 4, 5, {6, 7}, {8, 9}});
  add(to, T::list_lost_reply, ListLostReply{true, ObjectId{1, 2}, {block}});
  add(to, T::recover_object,
      RecoverObject{
          {1, 2}, 3, 4, 5, {6, 7}, Version(8, 9), {block}, {9, 10}, true, Version(11, 12), 13});
  add(to, T::recover_object_reply, RecoverObjectReply{true, "text"});
  add(to, T::fetch_block, FetchBlock{{1, 2}, 3, 4, {5, 6}, 7, Version(8, 9)});
  add(to, T::fetch_block_reply, FetchBlockReply{false, true, 77, "text"});
  add(to, T::ask_space, AskSpace{3});
  add(to, T::ask_space_reply, AskSpaceReply{true, 2, {3, 4, 5, 6, 7}});
}

inline void add_of_stripes(std::vector<Sample>& to) {
  using T = MessageType;
  const stripe::Unit unit{31, 32};
  const stripe::Stripe one{unit, 3, Version(33, 34)};
  const ColumnObject what{{{1, 2}, 3}, 4, 5, one, true};
  const UsedShelf shelf{Version(5, 6), 3, 7};
  const ListedStripe listed{one, 1, 2, 3, 4, 5};
  add(to, T::propose, Propose{{1, 2}, {Proposal{unit, 3, 4}}, 5});
  add(to, T::lend, Lend{{1, 2}, 3, {4, 5}, Version(6, 7), 1, LendMode::thaw});
  add(to, T::lend_reply, LendReply{LendStatus::working, 2, 3, true, {shelf}, BlockSet(9), "text"});
  add(to, T::seal, Seal{{1, 2}, {3, 4}, Version(5, 6), 7, 8});
  add(to, T::look_at, LookAt{{{1, 2}, 3}, 4, {unit, unit}});
  add(to, T::put_column, PutColumn{what, 6, {7, 8}, {9, 10}});
  add(to, T::put_column_reply, PutColumnReply{ColumnStatus::occupied, "text"});
  add(to, T::fetch_column, FetchColumn{what, {6, 7}});
  add(to, T::fetch_column_reply, FetchColumnReply{ColumnStatus::absent, BlockSet(3), {4, 5}});
  add(to, T::list_stripes, ListStripes{{1, 2}, 3, {4, 5}, {6, 7}});
  add(to, T::list_stripes_reply, ListStripesReply{true, {2, 3}, {listed}, {unit, unit}, "text"});
  add(to, T::ask_ages, AskAges{{SetId{1, 2}, SetId{3, 4}}});
  add(to, T::ages_reply, AgesReply{{Age{{1, 2}, Version(3, 4), 5}}});
  add(to, T::order_list,
      OrderList{{1, 2}, 3, 4, Version(5, 6), {Order{early_version(7, 8), Version(9, 10)}}});
}

inline void add_of_members(std::vector<Sample>& to) {
  using T = MessageType;
  const map::Service service{server, true, 5, "10.0.0.2:4101", "0.1.0", 1700000000000};
  const map::Disk disk{17,       server,  true,     "failure", 18,  19,
                       "device", "model", "serial", "slot",    true};
  add(to, T::register_, Register{service, {disk}, true, 7, MapPart{"db"}});
  add(to, T::map_full, MapPiece{0, 2, 3, 4, opaque()});
  add(to, T::map_delta, MapPiece{1, 2, 3, 4, opaque()});
  add(to, T::lease_request, LeaseRequest{1, 2, report()});
  add(to, T::lease_grant, LeaseGrant{1, 2, 3, {4, 5}});
  add(to, T::command, CommandRequest{opaque()});
  add(to, T::command_reply, CommandReply{false, Code::stale, 7, "the epoch moved"});
  add(to, T::reports_reply, ReportsReply{true, Code::stale, "text", false, service_reports()});
  add(to, T::confirmed, Confirmed{9});
  add(to, T::register_refused, RegisterRefused{"too old"});
  add(to, T::copy_note, CopyNote{65, 66, 7, CopyPhase::prepare, {3, 4, 512, 1024, 4096, "iqn.a"}});
}

inline void add_of_beacons(std::vector<Sample>& to) {
  using T = MessageType;
  const NodeService service{server, 5, true, report()};
  add(to, T::forward_command, ForwardCommand{3, 4, 5, 6, true, opaque()});
  add(to, T::forward_reply, ForwardReply{5, 6, Code::transient, "later"});
  add(to, T::node_lease_request,
      NodeLeaseRequest{1, 2, 3, {service}, 4, {6, doubles(), network_news()}});
  add(to, T::node_lease_grant, NodeLeaseGrant{1, 2, 3, {server, client}, {4, 5}});
  add(to, T::beacon_hello, BeaconHello{77, 78, {{79, 80}}, 2});
  add(to, T::node_confirmed, NodeConfirmed{8});
  add(to, T::node_reports_reply,
      NodeReportsReply{false, Code::unreachable, "no leader", true, service_reports()});
  add(to, T::node_refused, RegisterRefused{"twice"});
  add(to, T::node_copy_note, CopyNote{66, 65, 7, CopyPhase::done});
  add(to, T::node_survey, LinkSurvey{1, {{server, "10.0.0.1:4701"}}});
  add(to, T::node_survey_row, LinkRow{1, {{server, 8, 3, 40}}});
}

inline void add_of_management(std::vector<Sample>& to) {
  using T = MessageType;
  add(to, T::ask_usage, AskUsage{{1, 2}, 3, {4, 5}});
  add(to, T::usage_reply,
      UsageReply{
          DataStatus::busy, {Usage{1, 2}}, {Usage{3, 4}}, {5, 6}, true, "why", {{Usage{7, 8}}}});
  add(to, T::retrim, Retrim{3});
  add(to, T::retrim_reply, RetrimReply{true, false});
  add(to, T::pack, Retrim{3});
  add(to, T::set_journal, SetJournal{3, "/dev/flash"});
  add(to, T::set_journal_reply, SetJournalReply{true, false, "why"});
  add(to, T::snapshot_blocks, AskBlocks{{1, 2}, 3, {4, 5}, {6, 7}, 8});
  add(to, T::snapshot_blocks_reply,
      AskBlocksReply{DataStatus::fenced, BlockSet(5) << 1000, BlockSet(6), disk_set(), "why"});
  add(to, T::snapshot_objects, AskBlocks{{2, 3}, 4, {5, 6}, {7, 8}, 9});
  add(to, T::snapshot_objects_reply,
      AskObjectsReply{DataStatus::damaged, 64, {1, 65}, 129, true, disk_set(), "why"});
  add(to, T::inspect_copy, InspectCopy{Inspection::blocks, {1, 2}, 3, 4, 5, {6, 7}});
  add(to, T::inspect_copy_reply,
      InspectCopyReply{true,
                       false,
                       true,
                       Version(1, 2),
                       {{true, {3, 4}, Version(5, 6), {7, 8}, 9, 10}},
                       {11},
                       true,
                       {{{12, 13}, 14}},
                       {{15, Version(16, 17), 18}}});
  add(to, T::ask_drive_state, AskDriveState{3});
  add(to, T::drive_state_reply, DriveStateReply{DriveState::loaded});
}

// In the order of the rows.
inline std::vector<Sample> all() {
  std::vector<Sample> samples;
  add_of_clients(samples);
  add_of_copies(samples);
  add_of_stripes(samples);
  add_of_members(samples);
  add_of_beacons(samples);
  add_of_management(samples);
  return samples;
}

}  // namespace sp::wire::samples
