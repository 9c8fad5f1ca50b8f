// Which fuzz target parses which body of wire/messages.def. The first byte of each file of a corpus
// picks a parser by its place, modulo their count. A change of a list needs a change of that
// corpus.
#pragma once
#include <type_traits>

#include "cluster/wire/message.h"

// clang-format off
#define SP_FRAME_FUZZ_BODIES(X) \
  X(ReadRequest) \
  X(ReadReply) \
  X(WriteRequest) \
  X(WriteReply) \
  X(BeginEpoch) \
  X(BeginEpochReply) \
  X(Prepare) \
  X(PrepareReply) \
  X(Decided) \
  X(FetchUndecided) \
  X(FetchUndecidedReply) \
  X(RecoverObject) \
  X(RecoverObjectReply) \
  X(FetchBlock) \
  X(FetchBlockReply) \
  X(AskSpace) \
  X(AskSpaceReply) \
  X(AskStatistics) \
  X(StatisticsReply) \
  X(Report) \
  X(Register) \
  X(MapPiece) \
  X(LeaseRequest) \
  X(LeaseGrant) \
  X(Confirmed) \
  X(CommandRequest) \
  X(CommandReply) \
  X(ReportsReply) \
  X(RegisterRefused) \
  X(BeaconHello) \
  X(ForwardCommand) \
  X(ForwardReply) \
  X(NodeLeaseRequest) \
  X(NodeLeaseGrant) \
  X(NodeConfirmed) \
  X(NodeReportsReply) \
  X(AskBlocks) \
  X(AskBlocksReply) \
  X(AskObjectsReply) \
  X(Retrim) \
  X(RetrimReply) \
  X(AskUsage) \
  X(UsageReply) \
  X(DirectWrite) \
  X(DirectReply) \
  X(OpenGrant) \
  X(OrderList) \
  X(PathJoin) \
  X(PathMove) \
  X(PathProgress) \
  X(DigestPart) \
  X(DigestPartReply) \
  X(ListLost) \
  X(ListLostReply) \
  X(InspectCopy) \
  X(InspectCopyReply) \
  X(PartialWrite) \
  X(IncomingWrite) \
  X(HolderRead)

#define SP_STRIPE_FUZZ_BODIES(X) \
  X(AskAges) \
  X(AgesReply) \
  X(Propose) \
  X(Lend) \
  X(LendReply) \
  X(Seal) \
  X(PutColumn) \
  X(PutColumnReply) \
  X(FetchColumn) \
  X(FetchColumnReply) \
  X(ListStripes) \
  X(ListStripesReply) \
  X(LookAt) \
  X(CheckColumn) \
  X(CheckColumnReply) \
  X(AskDriveState) \
  X(DriveStateReply) \
  X(AskPermits) \
  X(PermitsReply) \
  X(CopyRead) \
  X(AskAbsent) \
  X(AbsentReply) \
  X(SetJournal) \
  X(SetJournalReply) \
  X(CopyNote) \
  X(LinkSurvey) \
  X(LinkRow) \
  X(AskLogs) \
  X(LogsReply) \
  X(ChargeTenant) \
  X(ChargeReply)

#define SP_UNFUZZED_BODIES(X) \
  X(DetourOpen) \
  X(DetourTaken) \
  X(DetourClosed)
// clang-format on

namespace sp::test {

enum class ListedBody : uint8_t {
#define X(Name) Name,
  SP_FRAME_FUZZ_BODIES(X) SP_STRIPE_FUZZ_BODIES(X) SP_UNFUZZED_BODIES(X)
#undef X
};

// The body of a row that is in none of the lists does not compile here.
#define SP_LISTED_FIXED(Name) static_assert(std::is_enum_v<decltype(ListedBody::Name)>);
#define SP_LISTED_VERSIONED(Name) SP_LISTED_FIXED(Name)
#define SP_LISTED_SHARED(Name)
#define SP_LISTED_OWN
#define SP_LISTED_EMPTY
#define SP_MESSAGE(name, number, protocol, between, reply, body) SP_LISTED_##body
#include "cluster/wire/messages.def"
#undef SP_MESSAGE

}  // namespace sp::test
