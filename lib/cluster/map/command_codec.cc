// The codec of commands: a version byte, the command's number, its fields. Numbers and field orders
// are in logs: they are never changed or reused.
#include "cluster/map/command.h"

#include <algorithm>
#include <type_traits>

#include "cluster/map/field_codec.h"
#include "cluster/map/merges.h"

namespace sp::map {

#define SP_FIELDS(TYPE, ...)          \
  template <class V, SameRow<TYPE> R> \
  void fields(V& v, R& c) {           \
    __VA_ARGS__;                      \
    (void)v, (void)c;                 \
  }
#define F(MEMBER) v(#MEMBER, c.MEMBER)

SP_FIELDS(InitCluster, F(id), F(name))
SP_FIELDS(PutNode, F(node))
SP_FIELDS(NodeUp, F(node))
SP_FIELDS(NodeDown, F(node))
SP_FIELDS(AddNode, F(node))
SP_FIELDS(RemoveNode, F(node))
SP_FIELDS(SetNodeVoting, F(node), F(voting))
SP_FIELDS(RaiseFeatureLevel, F(level))
SP_FIELDS(ServiceUp, F(service), F(disks))
SP_FIELDS(ServiceDown, F(service), F(start_id))
SP_FIELDS(DiskFailed, F(disk), F(start_id), F(why))
SP_FIELDS(DiskReturned, F(disk), F(start_id))
SP_FIELDS(DescribeDisk, F(disk), F(description))
SP_FIELDS(ForgetDisk, F(disk))
SP_FIELDS(SetActivated, F(set), F(epoch))
SP_FIELDS(SetPromote, F(set), F(revision), F(disk))
SP_FIELDS(SetEvict, F(set), F(epoch), F(disk), F(lost))
SP_FIELDS(UpdatePlacementGroup, F(name), F(rename), F(add), F(remove))
SP_FIELDS(DeletePlacementGroup, F(name))
SP_FIELDS(PutTemplate, F(row), F(set_count), F(create), F(name_before))
SP_FIELDS(ChangeTemplate, F(read), F(row))
SP_FIELDS(DeleteTemplate, F(name))
SP_FIELDS(LimitVolumes, F(template_name))
SP_FIELDS(CreateVolume, F(name), F(size_bytes), F(template_name), F(limits), F(tags), F(created_ms))
SP_FIELDS(UpdateVolume, F(volume), F(rename), F(size_bytes), F(shrink_ok), F(limits), F(tags))
SP_FIELDS(DeleteVolume, F(volume))
SP_FIELDS(OpenCut::Item, F(volume), F(name), F(tags), F(delete_at_s))
SP_FIELDS(OpenCut, F(items), F(created_ms))
SP_FIELDS(CloseCut, F(cut), F(taken))
SP_FIELDS(CloneVolume, F(snapshot), F(name), F(size_bytes), F(limits), F(tags), F(created_ms))
SP_FIELDS(RevertVolume, F(volume), F(snapshot))
SP_FIELDS(UpdateSnapshot, F(snapshot), F(delete_at_s))
SP_FIELDS(SpliceLayers, F(layers))
SP_FIELDS(NoteTime, F(now_ms))
SP_FIELDS(BeginEra, F(id), F(begun_ms))
SP_FIELDS(CareForDisk, F(disk), F(drain), F(scrub_paused), F(scrub), F(test), F(now_ms))
SP_FIELDS(TakeDiskOut, F(disk), F(start_id), F(why), F(retire), F(anyway), F(now_ms))
SP_FIELDS(BeginMaintenance, F(row), F(nodes_max))
SP_FIELDS(EndMaintenance, F(node))
SP_FIELDS(TrashVolume, F(volume), F(deleted_ms), F(due_ms))
SP_FIELDS(RestoreVolume, F(volume), F(name))
SP_FIELDS(Seen, F(volume), F(labels), F(snapshot), F(delete_at_s), F(deleted_ms), F(needed),
          F(needed_by_living))
SP_FIELDS(Premise, F(volumes), F(buckets))
SP_FIELDS(PurgeVolumes, F(premise), F(for_good), F(deleted_ms), F(due_ms))
SP_FIELDS(RedateSnapshot, F(seen), F(delete_at_s))
SP_FIELDS(AcceptLoss, F(disk), F(group), F(accepted_ms), F(keep))
SP_FIELDS(SetTarget, F(set), F(before), F(after))
SP_FIELDS(RetargetSets, F(sets))
SP_FIELDS(FreezeVolume, F(volume), F(delete_at_s), F(opened_ms))
SP_FIELDS(MoveVolume, F(volume), F(template_name), F(parent), F(pace), F(started_ms))
SP_FIELDS(BeginPass, F(volume), F(copy), F(last), F(begun_ms))
SP_FIELDS(NotePass, F(volume), F(copy), F(snapshot), F(position), F(done))
SP_FIELDS(CancelMove, F(volume))
SP_FIELDS(Reassignment, F(volume), F(read_write), F(read_only), F(detach), F(detach_all))
SP_FIELDS(Reassign, F(volumes), F(force))
SP_FIELDS(AttachmentReady, F(volume), F(client), F(generation), F(device))
SP_FIELDS(AttachmentGone, F(volume), F(client), F(generation))
SP_FIELDS(ReassignBeside, F(volumes), F(forced))
SP_FIELDS(OfferDetach, F(volumes))
SP_FIELDS(AttachmentKept, F(volume), F(client), F(generation))
SP_FIELDS(RevertAcross, F(volume), F(snapshot), F(started_ms))
SP_FIELDS(CreateBucket, F(name))
SP_FIELDS(DeleteBucket, F(name))
SP_FIELDS(SetBucket, F(name), F(run_if_version_is), F(set))
SP_FIELDS(NameTargets, F(base))
SP_FIELDS(AddTargetGroup, F(name), F(protocol))
SP_FIELDS(DeleteTargetGroup, F(name))
SP_FIELDS(AddPortal, F(group), F(ip), F(port), F(prefix), F(home), F(fixed))
SP_FIELDS(DeletePortal, F(address))
SP_FIELDS(PutTargetHost, F(name), F(create), F(user), F(secret), F(target_user), F(target_secret),
          F(add_networks), F(remove_networks))
SP_FIELDS(DeleteTargetHost, F(name))
SP_FIELDS(PutExport, F(volume), F(group), F(add_hosts), F(remove_hosts), F(open), F(read_only),
          F(force), F(physical_block_bytes))
SP_FIELDS(DeleteExport, F(volume))
SP_FIELDS(MoveExport, F(volume), F(to))
SP_FIELDS(PutShare, F(row), F(create), F(force))
SP_FIELDS(SetReservation, F(row), F(client), F(generation))
SP_FIELDS(ReturnHome, F(client), F(start_id))
SP_FIELDS(SetCoding, F(group), F(data), F(after_ms), F(bytes_per_second))
SP_FIELDS(ColumnFilled, F(band), F(revision), F(position), F(disk))
#undef F
#undef SP_FIELDS

namespace {

constexpr uint8_t command_format = 1;

struct CommandKind {
  uint8_t number;
  std::string_view name;
};

template <class C>
constexpr CommandKind kind_of() {
  if constexpr (std::is_same_v<C, InitCluster>)
    return {1, "InitCluster"};
  else if constexpr (std::is_same_v<C, PutNode>)
    return {2, "PutNode"};
  else if constexpr (std::is_same_v<C, NodeUp>)
    return {3, "NodeUp"};
  else if constexpr (std::is_same_v<C, NodeDown>)
    return {4, "NodeDown"};
  else if constexpr (std::is_same_v<C, ServiceUp>)
    return {5, "ServiceUp"};
  else if constexpr (std::is_same_v<C, ServiceDown>)
    return {6, "ServiceDown"};
  else if constexpr (std::is_same_v<C, DiskFailed>)
    return {7, "DiskFailed"};
  else if constexpr (std::is_same_v<C, DiskReturned>)
    return {8, "DiskReturned"};
  else if constexpr (std::is_same_v<C, DescribeDisk>)
    return {9, "DescribeDisk"};
  else if constexpr (std::is_same_v<C, ForgetDisk>)
    return {10, "ForgetDisk"};
  else if constexpr (std::is_same_v<C, AddNode>)
    return {11, "AddNode"};
  else if constexpr (std::is_same_v<C, RemoveNode>)
    return {12, "RemoveNode"};
  else if constexpr (std::is_same_v<C, SetNodeVoting>)
    return {13, "SetNodeVoting"};
  else if constexpr (std::is_same_v<C, RaiseFeatureLevel>)
    return {14, "RaiseFeatureLevel"};
  else if constexpr (std::is_same_v<C, NoteTime>)
    return {15, "NoteTime"};
  else if constexpr (std::is_same_v<C, BeginEra>)
    return {16, "BeginEra"};
  else if constexpr (std::is_same_v<C, CareForDisk>)
    return {17, "CareForDisk"};
  else if constexpr (std::is_same_v<C, TakeDiskOut>)
    return {18, "TakeDiskOut"};
  else if constexpr (std::is_same_v<C, BeginMaintenance>)
    return {24, "BeginMaintenance"};
  else if constexpr (std::is_same_v<C, EndMaintenance>)
    return {25, "EndMaintenance"};
  else if constexpr (std::is_same_v<C, AcceptLoss>)
    return {26, "AcceptLoss"};
  else if constexpr (std::is_same_v<C, RetargetSets>)
    return {27, "RetargetSets"};
  else if constexpr (std::is_same_v<C, TrashVolume>)
    return {70, "TrashVolume"};
  else if constexpr (std::is_same_v<C, RestoreVolume>)
    return {71, "RestoreVolume"};
  else if constexpr (std::is_same_v<C, PurgeVolumes>)
    return {72, "PurgeVolumes"};
  else if constexpr (std::is_same_v<C, RedateSnapshot>)
    return {73, "RedateSnapshot"};
  else if constexpr (std::is_same_v<C, SetActivated>)
    return {20, "SetActivated"};
  else if constexpr (std::is_same_v<C, SetPromote>)
    return {21, "SetPromote"};
  else if constexpr (std::is_same_v<C, SetEvict>)
    return {22, "SetEvict"};
  else if constexpr (std::is_same_v<C, UpdatePlacementGroup>)
    return {30, "UpdatePlacementGroup"};
  else if constexpr (std::is_same_v<C, DeletePlacementGroup>)
    return {31, "DeletePlacementGroup"};
  else if constexpr (std::is_same_v<C, PutTemplate>)
    return {32, "PutTemplate"};
  else if constexpr (std::is_same_v<C, DeleteTemplate>)
    return {33, "DeleteTemplate"};
  else if constexpr (std::is_same_v<C, ChangeTemplate>)
    return {34, "ChangeTemplate"};
  else if constexpr (std::is_same_v<C, LimitVolumes>)
    return {35, "LimitVolumes"};
  else if constexpr (std::is_same_v<C, CreateVolume>)
    return {40, "CreateVolume"};
  else if constexpr (std::is_same_v<C, UpdateVolume>)
    return {41, "UpdateVolume"};
  else if constexpr (std::is_same_v<C, DeleteVolume>)
    return {42, "DeleteVolume"};
  else if constexpr (std::is_same_v<C, OpenCut>)
    return {43, "OpenCut"};
  else if constexpr (std::is_same_v<C, CloseCut>)
    return {44, "CloseCut"};
  else if constexpr (std::is_same_v<C, CloneVolume>)
    return {45, "CloneVolume"};
  else if constexpr (std::is_same_v<C, RevertVolume>)
    return {46, "RevertVolume"};
  else if constexpr (std::is_same_v<C, UpdateSnapshot>)
    return {47, "UpdateSnapshot"};
  else if constexpr (std::is_same_v<C, SpliceLayers>)
    return {48, "SpliceLayers"};
  else if constexpr (std::is_same_v<C, FreezeVolume>)
    return {49, "FreezeVolume"};
  else if constexpr (std::is_same_v<C, Reassign>)
    return {50, "Reassign"};
  else if constexpr (std::is_same_v<C, AttachmentReady>)
    return {51, "AttachmentReady"};
  else if constexpr (std::is_same_v<C, AttachmentGone>)
    return {52, "AttachmentGone"};
  else if constexpr (std::is_same_v<C, MoveVolume>)
    return {55, "MoveVolume"};
  else if constexpr (std::is_same_v<C, NotePass>)
    return {56, "NotePass"};
  else if constexpr (std::is_same_v<C, CancelMove>)
    return {57, "CancelMove"};
  else if constexpr (std::is_same_v<C, BeginPass>)
    return {58, "BeginPass"};
  else if constexpr (std::is_same_v<C, ReassignBeside>)
    return {80, "ReassignBeside"};
  else if constexpr (std::is_same_v<C, OfferDetach>)
    return {81, "OfferDetach"};
  else if constexpr (std::is_same_v<C, AttachmentKept>)
    return {82, "AttachmentKept"};
  else if constexpr (std::is_same_v<C, RevertAcross>)
    return {83, "RevertAcross"};
  else if constexpr (std::is_same_v<C, NameTargets>)
    return {90, "NameTargets"};
  else if constexpr (std::is_same_v<C, AddTargetGroup>)
    return {91, "AddTargetGroup"};
  else if constexpr (std::is_same_v<C, DeleteTargetGroup>)
    return {92, "DeleteTargetGroup"};
  else if constexpr (std::is_same_v<C, AddPortal>)
    return {93, "AddPortal"};
  else if constexpr (std::is_same_v<C, DeletePortal>)
    return {94, "DeletePortal"};
  else if constexpr (std::is_same_v<C, PutTargetHost>)
    return {95, "PutTargetHost"};
  else if constexpr (std::is_same_v<C, DeleteTargetHost>)
    return {96, "DeleteTargetHost"};
  else if constexpr (std::is_same_v<C, PutExport>)
    return {97, "PutExport"};
  else if constexpr (std::is_same_v<C, DeleteExport>)
    return {98, "DeleteExport"};
  else if constexpr (std::is_same_v<C, MoveExport>)
    return {99, "MoveExport"};
  else if constexpr (std::is_same_v<C, PutShare>)
    return {100, "PutShare"};
  else if constexpr (std::is_same_v<C, SetReservation>)
    return {101, "SetReservation"};
  else if constexpr (std::is_same_v<C, ReturnHome>)
    return {102, "ReturnHome"};
  else if constexpr (std::is_same_v<C, SetCoding>)
    return {110, "SetCoding"};
  else if constexpr (std::is_same_v<C, ColumnFilled>)
    return {111, "ColumnFilled"};
  else if constexpr (std::is_same_v<C, CreateBucket>)
    return {60, "CreateBucket"};
  else if constexpr (std::is_same_v<C, DeleteBucket>)
    return {61, "DeleteBucket"};
  else
    return {62, "SetBucket"};
}

template <size_t... I>
std::optional<Command> decode_numbered(uint8_t number, Bytes body, std::index_sequence<I...>) {
  std::optional<Command> command;
  const auto attempt = [&]<class C>(std::type_identity<C>) {
    if (kind_of<C>().number != number) return;
    if (auto value = decode_value<C>(body)) command.emplace(std::move(*value));
  };
  (attempt(std::type_identity<std::variant_alternative_t<I, Command>>{}), ...);
  return command;
}

}  // namespace

std::vector<std::byte> encode(const Command& command) {
  Writer out;
  Encoder encoder(out);
  std::visit(
      [&]<class C>(const C& c) {
        out.number(command_format).number(kind_of<C>().number);
        encoder.put(c);
      },
      command);
  return std::move(out).take();
}

std::optional<Command> decode(Bytes bytes) {
  if (bytes.size() < 2 || std::to_integer<uint8_t>(bytes[0]) != command_format) return std::nullopt;
  return decode_numbered(std::to_integer<uint8_t>(bytes[1]), bytes.subspan(2),
                         std::make_index_sequence<std::variant_size_v<Command>>{});
}

std::string_view name(const Command& command) {
  return std::visit([]<class C>(const C&) { return kind_of<C>().name; }, command);
}

namespace {

bool is_newer(const Limits& limits) { return limits.per_gib || limits.guaranteed_iops != 0; }

// Limits for each GiB or of all volumes of a template, guarantees, and snapshots that go with their
// last child, came with moves.
bool has_newer_field(const Command& command) {
  const auto binds = [](const auto& one) { return one.delete_at_s == with_last_child; };
  return std::visit(
      [&]<class C>(const C& c) {
        if constexpr (std::is_same_v<C, OpenCut>)
          return std::any_of(c.items.begin(), c.items.end(), binds);
        else if constexpr (std::is_same_v<C, UpdateSnapshot>)
          return binds(c);
        else if constexpr (std::is_same_v<C, CreateVolume> || std::is_same_v<C, CloneVolume>)
          return is_newer(c.limits);
        else if constexpr (std::is_same_v<C, UpdateVolume>)
          return c.limits && is_newer(*c.limits);
        else if constexpr (std::is_same_v<C, PutTemplate> || std::is_same_v<C, ChangeTemplate>)
          return is_newer(c.row.limits);
        else
          return std::is_same_v<C, MoveVolume> || std::is_same_v<C, BeginPass> ||
                 std::is_same_v<C, NotePass> || std::is_same_v<C, CancelMove> ||
                 std::is_same_v<C, LimitVolumes>;
      },
      command);
}

// What came with rescue and care: eras, trials of disks, maintenance, the trash, losses, balancing.
bool is_of_healing(const Command& command) {
  return std::visit(
      []<class C>(const C&) {
        return std::is_same_v<C, BeginEra> || std::is_same_v<C, CareForDisk> ||
               std::is_same_v<C, TakeDiskOut> || std::is_same_v<C, BeginMaintenance> ||
               std::is_same_v<C, EndMaintenance> || std::is_same_v<C, AcceptLoss> ||
               std::is_same_v<C, RetargetSets> || std::is_same_v<C, TrashVolume> ||
               std::is_same_v<C, RestoreVolume>;
      },
      command);
}

bool is_of_clouds(const Command& command) {
  return std::visit(
      []<class C>(const C& c) {
        if constexpr (std::is_same_v<C, CreateVolume> || std::is_same_v<C, CloneVolume>)
          return c.limits.iops_in_thousandths;
        else if constexpr (std::is_same_v<C, UpdateVolume>)
          return c.limits && c.limits->iops_in_thousandths;
        else if constexpr (std::is_same_v<C, PutTemplate> || std::is_same_v<C, ChangeTemplate>)
          return c.row.limits.iops_in_thousandths;
        else if constexpr (std::is_same_v<C, MoveVolume>)
          return c.pace.iops_in_thousandths;
        else
          return std::is_same_v<C, ReassignBeside> || std::is_same_v<C, OfferDetach> ||
                 std::is_same_v<C, AttachmentKept> || std::is_same_v<C, RevertAcross>;
      },
      command);
}

bool is_of_targets(const Command& command) {
  const uint8_t number = std::visit([]<class C>(const C&) { return kind_of<C>().number; }, command);
  return number >= kind_of<NameTargets>().number && number <= kind_of<ReturnHome>().number;
}

}  // namespace

uint32_t feature_level_of(const Command& command) {
  if (const auto* raise = std::get_if<RaiseFeatureLevel>(&command)) return raise->level;
  if (std::holds_alternative<NoteTime>(command)) return level_of_clock;
  if (is_of_healing(command)) return level_of_care;
  if (std::holds_alternative<PurgeVolumes>(command) ||
      std::holds_alternative<RedateSnapshot>(command))
    return level_of_premises;
  if (is_of_clouds(command)) return level_of_clouds;
  if (is_of_targets(command)) return level_of_targets;
  if (std::holds_alternative<SetCoding>(command) || std::holds_alternative<ColumnFilled>(command))
    return level_of_coding;
  if (has_newer_field(command)) return level_of_moves;
  if (std::holds_alternative<FreezeVolume>(command)) return 5;
  if (std::holds_alternative<SpliceLayers>(command)) return level_of_merges;
  const bool third = std::holds_alternative<OpenCut>(command) ||
                     std::holds_alternative<CloseCut>(command) ||
                     std::holds_alternative<CloneVolume>(command) ||
                     std::holds_alternative<RevertVolume>(command) ||
                     std::holds_alternative<UpdateSnapshot>(command);
  if (third) return 3;
  const bool second = std::holds_alternative<AddNode>(command) ||
                      std::holds_alternative<RemoveNode>(command) ||
                      std::holds_alternative<SetNodeVoting>(command) ||
                      std::holds_alternative<ChangeTemplate>(command);
  return second ? 2 : 1;
}

}  // namespace sp::map
