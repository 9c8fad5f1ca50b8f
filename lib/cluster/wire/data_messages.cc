#include "cluster/wire/data_messages.h"

#include "cluster/wire/absent_messages.h"
#include "cluster/wire/block_messages.h"
#include "cluster/wire/charge_messages.h"
#include "cluster/wire/codec.h"
#include "cluster/wire/copy_read_messages.h"
#include "cluster/wire/direct_messages.h"
#include "cluster/wire/drive_state_messages.h"
#include "cluster/wire/inspect_messages.h"
#include "cluster/wire/log_messages.h"
#include "cluster/wire/lost_messages.h"
#include "cluster/wire/member_fields.h"
#include "cluster/wire/usage_messages.h"

namespace sp::wire {

namespace {

constexpr uint32_t text_max = 1024;
constexpr uint32_t set_members_max = 64;  // more than any row ever lists
constexpr uint32_t disks_of_server_max = 1024;

}  // namespace

template <class C, class M>
void crcs(C& c, M& list) {
  c.list(list, limits::io_blocks_max);
}

template <class C, class M>
void blocks(C& c, M& m) {
  c.ranged(m.first_block, 0, limits::blocks_per_object);
  c.ranged(m.block_count, 0, limits::blocks_per_object);
}

SP_FIELDS(AttachmentId) { c(m.client), c(m.generation); }

SP_FIELDS(map::DiskSet) {
  c(m.id), c(m.epoch), c(m.revision), c(m.activated);
  c.list(m.acting, set_members_max), c.list(m.recovering, set_members_max);
  c.list(m.base, set_members_max), c.list(m.target, set_members_max);
}

SP_FIELDS(CopyRecord) {
  c(m.discard), c(m.set), c(m.version), c(m.object);
  blocks(c, m);
  c(m.attachment), c(m.operation);
}

SP_BODY(ReadRequest) {
  c(m.set), c(m.epoch), c(m.object);
  blocks(c, m);
  c(m.attachment), c(m.checksum_failed);
}

SP_BODY(ReadReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(DataStatus::busy));
  crcs(c, m.crcs);
  c(m.current), c.text(m.text, text_max);
}

SP_BODY(AskAbsent) {
  c(m.volume), c(m.attachment), c(m.place), c(m.oldest_open_operation);
  c.list(m.objects, absent_objects_max);
}

SP_BODY(AbsentReply) { c.list(m.others, absent_objects_max); }

SP_BODY(ChargeTenant) {
  c(m.volume), c(m.client);
  for (auto& rate : m.rates.values) c(rate);
  for (auto& amount : m.amounts.values) c(amount);
}

SP_BODY(ChargeReply) {
  c(m.users);
  for (auto& wait_ns : m.wait_ns.values) c.ranged(wait_ns, 0, charge_wait_ns_max);
}

SP_BODY(AskLogs) { c(m.volume), c(m.attachment), c(m.object); }

SP_FIELDS(DiskLog) {
  c(m.disk), c(m.uuid), c(m.opening), c(m.session), c(m.opened_at), c(m.durable_to);
  c(m.rounds), c(m.round_ns), c(m.round_bytes), c(m.blocks_repaired), c(m.is_damaged);
}

SP_BODY(LogsReply) { c(m.is_verified), c.list(m.disks, disks_of_server_max); }

SP_BODY(AskPermits) { c(m.volume), c(m.attachment), c(m.first_operation); }

SP_FIELDS(Permit) { c(m.set), c(m.epoch); }

SP_BODY(PermitsReply) { c(m.map_index), c.list(m.permits, permits_max); }

SP_BODY(CopyRead) { c(m.read), c(m.disk), c(m.permit_index); }

SP_BODY(WriteRequest) {
  c(m.set), c(m.epoch), c(m.object);
  blocks(c, m);
  c(m.attachment), c(m.operation), c(m.oldest_open_operation), c(m.discard), c(m.place);
  crcs(c, m.crcs);
}

SP_BODY(WriteReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(DataStatus::garbled));
  c(m.current), c.text(m.text, text_max);
}

SP_FIELDS(BlockPart) {
  c.ranged(m.offset, 0, limits::block_bytes - 1);
  c.ranged(m.size, 0, limits::block_bytes);
}

SP_BODY(PartialWrite) {
  c(m.write), c(m.parts.stores_zeros);
  c.list(m.parts.list, BlockParts::count_max);
}

SP_BODY(IncomingWrite) { c(m.write), c(m.spares_trash); }

SP_BODY(HolderRead) { c(m.read), c(m.written_to); }
SP_BODY(DirectWrite) { c(m.write), c(m.early), c(m.copy); }

SP_BODY(DirectReply) { c(m.grant); }

SP_BODY(OpenGrant) {
  c(m.set), c(m.disk), c(m.epoch), c(m.grant), c(m.attachment), c(m.volume), c(m.layer), c(m.end);
}

SP_FIELDS(Order) { c(m.early), c(m.version); }

SP_BODY(OrderList) {
  c(m.set), c(m.disk), c(m.epoch), c(m.decided_to);
  c.list(m.orders, orders_max);
}

SP_BODY(BeginEpoch) {
  c(m.set), c(m.disk), c(m.uuid), c(m.epoch), c(m.revision), c(m.recovering), c(m.create);
  c.since(9, m.lost_epoch), c.since(9, m.keep);
  c.since(10, m.span.first), c.since(10, m.span.count);
}

SP_FIELDS(KnownOperation) { c(m.attachment), c(m.operation), c(m.version); }

SP_FIELDS(DiskFill) {
  c(m.blocks_total), c(m.blocks_used), c(m.blocks_undecided), c(m.objects_total), c(m.objects_used);
}

SP_BODY(BeginEpochReply) {
  c(m.ok), c(m.known), c(m.lost), c(m.epoch), c(m.decided_to), c(m.complete_to);
  c.list(m.undecided, limits::set_records_max);
  c.list(m.operations, limits::set_operations_max);
  c(m.blocks_free);
  c.text(m.text, text_max), c.since(12, m.fill);
}

SP_BODY(Prepare) {
  c(m.disk), c(m.epoch), c(m.record), c(m.decided_to);
  crcs(c, m.crcs);
}

SP_BODY(PrepareReply) {
  c(m.ok), c(m.set), c(m.epoch), c(m.version), c(m.no_space), c(m.blocks_free);
  c.text(m.text, text_max), c.since(12, m.fill);
}

SP_BODY(Decided) {
  c(m.set), c(m.disk), c(m.epoch), c(m.decided_to), c(m.tombstones_passed);
  c.since(9, m.fences_settled);
}

SP_BODY(FetchUndecided) { c(m.set), c(m.disk), c(m.epoch), c(m.version); }

SP_BODY(FetchUndecidedReply) {
  c(m.ok);
  crcs(c, m.crcs);
  c.text(m.text, text_max);
}

SP_FIELDS(RecoverBlock) {
  c.ranged(m.block, 0, limits::blocks_per_object - 1);
  c(m.version), c(m.crc);
}

SP_BODY(RecoverObject) {
  c(m.set), c(m.disk), c(m.epoch), c(m.revision), c(m.object), c(m.changed);
  c.list(m.blocks, limits::blocks_per_object), c.list(m.carried, limits::io_blocks_max);
  c(m.last), c(m.complete_to), c.since(11, m.blocks_used_max);
}

SP_BODY(RecoverObjectReply) { c(m.ok), c.text(m.text, text_max); }

SP_BODY(ListLost) {
  c(m.set), c(m.disk), c(m.former), c(m.revision), c(m.after);
  c.list(m.offered, offered_blocks_max);
}

SP_BODY(ListLostReply) { c(m.ok), c(m.object), c.list(m.blocks, limits::blocks_per_object); }

SP_BODY(AskDriveState) { c(m.disk); }
SP_BODY(DriveStateReply) { c.ranged(m.state, 1, static_cast<uint64_t>(DriveState::loaded)); }

SP_BODY(InspectCopy) {
  c.ranged(m.what, 1, static_cast<uint64_t>(Inspection::blocks));
  c(m.set), c(m.span_count), c(m.disk), c(m.uuid), c(m.object);
}

SP_FIELDS(InspectedObject) { c(m.object), c(m.presence); }

SP_BODY(InspectCopyReply) {
  c(m.ok), c(m.is_complete), c(m.has_many_tombstones), c(m.decided_to);
  c.list(m.undecided, limits::set_records_max);
  c.list(m.orphan_crcs, orphan_crcs_max), c(m.has_unlisted_orphans);
  c.list(m.objects, inspected_objects_max), c.list(m.blocks, limits::blocks_per_object);
}

SP_BODY(FetchBlock) {
  c(m.set), c(m.disk), c(m.epoch), c(m.object);
  c.ranged(m.block, 0, limits::blocks_per_object - 1);
  c(m.version);
}

SP_BODY(FetchBlockReply) { c(m.ok), c(m.perhaps_later), c(m.crc), c.text(m.text, text_max); }

SP_BODY(AskSpace) { c(m.disk); }

SP_BODY(AskSpaceReply) { c(m.ok), c(m.blocks_free), c.since(12, m.fill); }

SP_FIELDS(DigestReply) { c(m.ok), c(m.hash), c(m.blocks), c.text(m.text, text_max); }

SP_BODY(DigestPart) { c(m.set), c(m.disk), c(m.after); }

SP_BODY(DigestPartReply) { c(m.part), c(m.next), c(m.last); }

SP_BODY(AskStatistics) { (void)c, (void)m; }

SP_FIELDS(DiskStatistics) {
  c(m.disk), c(m.device_reads), c(m.device_bytes_read), c(m.device_writes);
  c(m.device_bytes_written), c(m.device_flushes), c(m.blocks_total), c(m.blocks_used);
  c(m.memory_bytes);
}

SP_BODY(StatisticsReply) {
  c(m.reads), c(m.writes), c(m.bytes_recovered), c(m.blocks_repaired), c(m.blocks_lost);
  c.list(m.disks, disks_of_server_max);
}

SP_BODY(AskBlocks) { c(m.set), c(m.epoch), c(m.object), c(m.attachment), c(m.since); }

SP_BODY(AskBlocksReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(DataStatus::busy));
  c(m.content), c(m.changed), c(m.current), c.text(m.text, text_max);
}

SP_BODY(AskObjectsReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(DataStatus::busy));
  c(m.stride), c.list(m.objects, limits::listed_objects_max), c(m.next), c(m.any_behind);
  c(m.current), c.text(m.text, text_max);
}

SP_BODY(AskUsage) { c(m.set), c(m.epoch), c(m.after); }

SP_FIELDS(Usage) { c(m.id), c(m.blocks); }

SP_FIELDS(CodedUsage) { c.list(m.layers, limits::usage_rows_max); }

SP_BODY(UsageReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(DataStatus::busy));
  c.list(m.held, limits::usage_rows_max), c.list(m.alone, limits::usage_rows_max);
  c(m.next), c(m.last), c.text(m.text, text_max), c.since(9, m.coded);
}

SP_BODY(SetJournal) { c(m.disk), c.text(m.path, journal_path_bytes_max); }

SP_BODY(SetJournalReply) { c(m.is_held), c(m.is_busy), c.text(m.failure, reply_text_max); }

SP_BODY(Retrim) { c(m.disk); }

SP_BODY(RetrimReply) { c(m.is_held), c(m.has_begun); }

}  // namespace sp::wire
