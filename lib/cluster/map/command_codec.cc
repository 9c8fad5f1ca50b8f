// The codec of commands: a version byte, the command's number, its fields. Numbers and field orders
// are in logs: they are never changed or reused.
#include "cluster/map/command.h"

#include <algorithm>

#include "cluster/map/command_text.h"
#include "cluster/map/command_visit.h"
#include "cluster/map/field_codec.h"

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
SP_FIELDS(DrainNetwork, F(network), F(drained))
SP_FIELDS(ReloadAddresses, F(reloads))
SP_FIELDS(RaiseFeatureLevel, F(level), v.since(10, "healing_off", c.healing_off),
          v.since(10, "splitting_off", c.splitting_off))
SP_FIELDS(ServiceUp, F(service), F(disks))
SP_FIELDS(ServiceDown, F(service), F(start_id))
SP_FIELDS(DiskFailed, F(disk), F(start_id), F(why))
SP_FIELDS(DiskReturned, F(disk), F(start_id))
SP_FIELDS(DescribeDisk, F(disk), F(description))
SP_FIELDS(ForgetDisk, F(disk))
SP_FIELDS(ForgetServer, F(service))
SP_FIELDS(SetActivated, F(set), F(epoch))
SP_FIELDS(SetPromote, F(set), F(revision), F(disk))
SP_FIELDS(SetEvict, F(set), F(epoch), F(disk), F(lost), v.since(12, "is_cut_off", c.is_cut_off))
SP_FIELDS(UpdatePlacementGroup, F(name), F(rename), F(add), F(remove))
SP_FIELDS(DeletePlacementGroup, F(name))
SP_FIELDS(PutTemplate, F(row), F(set_count), F(create), F(name_before))
SP_FIELDS(ChangeTemplate, F(read), F(row))
SP_FIELDS(DeleteTemplate, F(name))
SP_FIELDS(LimitVolumes, F(template_name))
SP_FIELDS(CreateVolume, F(name), F(size_bytes), F(template_name), F(limits), F(tags), F(created_ms),
          v.since(9, "tenant", c.tenant))
SP_FIELDS(UpdateVolume, F(volume), F(rename), F(size_bytes), F(shrink_ok), F(limits), F(tags),
          v.since(level_of_fine_limits, "temporary", c.temporary))
SP_FIELDS(EndTemporaryLimits, F(volume), F(until_ms))
SP_FIELDS(DeleteVolume, F(volume))
SP_FIELDS(OpenCut::Item, F(volume), F(name), F(tags), F(delete_at_s))
SP_FIELDS(OpenCut, F(items), F(created_ms))
SP_FIELDS(CloseCut, F(cut), F(taken))
SP_FIELDS(CloneVolume, F(snapshot), F(name), F(size_bytes), F(limits), F(tags), F(created_ms),
          v.since(9, "tenant", c.tenant), v.since(12, "has_no_tenant", c.has_no_tenant),
          v.since(12, "passes_quota", c.passes_quota))
SP_FIELDS(RevertVolume, F(volume), F(snapshot))
SP_FIELDS(UpdateSnapshot, F(snapshot), F(delete_at_s))
SP_FIELDS(SpliceLayers, F(layers))
SP_FIELDS(NoteTime, F(now_ms))
SP_FIELDS(NoteOutage, F(outages))
SP_FIELDS(BeginEra, F(id), F(begun_ms))
SP_FIELDS(CareForDisk, F(disk), F(drain), F(scrub_paused), F(scrub), F(test), F(now_ms),
          v.since(10, "allow_reads", c.allow_reads))
SP_FIELDS(TakeDiskOut, F(disk), F(start_id), F(why), F(retire), F(anyway), F(now_ms),
          v.since(10, "suspend", c.suspend))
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
SP_FIELDS(NoteOutdated, F(disk), F(start_id))
SP_FIELDS(AcceptOutdated, F(accepted_ms))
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
SP_FIELDS(ReassignBeside, F(volumes), F(forced), v.since(9, "pulled", c.pulled))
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
SP_FIELDS(NoteReach, F(client), F(start_id), F(unreachable))
SP_FIELDS(NoteAuditLoss, F(row))
SP_FIELDS(PutSecretKey, F(revision), F(row))
SP_FIELDS(ResealSecrets, F(revision), F(rows))
SP_FIELDS(NoteWiped, F(node), F(round))
SP_FIELDS(CreateToken, F(row))
SP_FIELDS(UpdateToken, F(id), F(expires_ms), F(networks), F(allows_plain_http), F(rules),
          F(volumes), F(resume), F(end_old), v.since(10, "volumes_elsewhere", c.volumes_elsewhere))
SP_FIELDS(RotateToken, F(id), F(digest), F(old_until_ms))
SP_FIELDS(RevokeToken, F(id), F(now_ms), F(force))
SP_FIELDS(NoteTokenUse::Use, F(id), F(digest), F(used_ms), F(from))
SP_FIELDS(NoteTokenUse, F(uses))
SP_FIELDS(PutTenant, F(row), F(create))
SP_FIELDS(DeleteTenant, F(name))
SP_FIELDS(SetVolumeTenant, F(volume), F(tenant))
SP_FIELDS(ChangeSystem, F(before), F(rows), F(removed))
SP_FIELDS(AddGuests, F(clients))
SP_FIELDS(SetGuestKeys::Guest, F(client), F(key), F(next_key), F(is_removed))
SP_FIELDS(SetGuestKeys, F(home), F(guests))
SP_FIELDS(SetVisits, F(owner), F(beacons), F(trust), F(numbers))
SP_FIELDS(BeginDeparture, F(row))
SP_FIELDS(CancelDeparture, F(id))
SP_FIELDS(ReadForDeparture, F(id), F(client), F(snapshots))
SP_FIELDS(BeginDeparturePass, F(id), F(hold_ms), F(begun_ms))
SP_FIELDS(EndDeparturePass, F(id), F(cut))
SP_FIELDS(HandOver, F(id), F(hold), F(snapshots), F(checksum))
SP_FIELDS(EndDeparture, F(id), F(has_arrived))
SP_FIELDS(DropForwards, F(keys))
SP_FIELDS(RetireOutdated::Item, F(volume), F(moves))
SP_FIELDS(RetireOutdated, F(owner), F(items), F(serial_last))
SP_FIELDS(ExpectArrival, F(id), F(from), F(clients))
SP_FIELDS(BeginCopy::Item, F(family), F(target), F(since), F(size_bytes), F(template_name))
SP_FIELDS(Mark, F(incarnation), F(era), F(era_id), F(index))
SP_FIELDS(BeginCopy, F(id), F(mover), F(pace), F(items), F(source_state))
SP_FIELDS(EndCopy::Item, F(family), F(target), F(generation), F(snapshot_bytes))
SP_FIELDS(EndCopy, F(id), F(items))
SP_FIELDS(PrepareArrival, F(id), F(manifest))
SP_FIELDS(Arrive, F(id), F(manifest), F(generation_last))
SP_FIELDS(EndArrival, F(id), F(from), F(keeps_data))
SP_FIELDS(FindImages, F(id), F(images))
SP_FIELDS(GrantExports::Item, F(mark), F(may_write), F(is_ended))
SP_FIELDS(GrantExports, F(items))
SP_FIELDS(NoteRemoteExports, F(rows), F(behind), F(generation_seen), F(unmarked))
SP_FIELDS(ChangeDirectory, F(owner), F(revision), F(index), F(epoch), F(added), F(removed))
SP_FIELDS(ChangeShadows, F(added), F(removed))
SP_FIELDS(SetCoding, F(group), F(data), F(after_ms), F(bytes_per_second))
SP_FIELDS(ColumnFilled, F(band), F(revision), F(position), F(disk))
SP_FIELDS(SetRecoveryKey, F(key), F(replace), F(now_ms))
SP_FIELDS(EncryptDisks, F(disks), F(all), F(paused))
SP_FIELDS(ReportDiskEncryption, F(row), F(uuid), F(start_id))
SP_FIELDS(SetHealing, F(healing_off), F(heal_after_s), F(move_bytes_per_second), F(splitting_off))
SP_FIELDS(HealDisks, F(disks), F(undo), F(now_ms), v.since(10, "group", c.group))
SP_FIELDS(SplitSets, F(group), F(set_count), F(count))
SP_FIELDS(WantSets, F(group), F(count))
SP_FIELDS(EnrolKey, F(node), F(key), F(keyless), F(now_ms))
SP_FIELDS(FinishRotation, F(node), F(key), F(now_ms))
SP_FIELDS(EndInvitation, F(node), F(key))
SP_FIELDS(RotateKey, F(node))
SP_FIELDS(RevokeKey, F(node), F(now_ms))
SP_FIELDS(InviteNode, F(node), F(key), F(roles), F(until_ms))
SP_FIELDS(AddHost, F(host), F(name), F(key), F(until_ms), v.since(12, "room", c.room))
SP_FIELDS(SetHostRoom, F(host), F(room))
SP_FIELDS(RemoveHost, F(host), F(force))
SP_FIELDS(HostUp, F(host), F(start_id), F(beacon), F(address), F(version), F(started_ms))
SP_FIELDS(HostDown, F(host), F(start_id), F(beacon))
SP_FIELDS(SetNodeRoles, F(node), F(roles))
SP_FIELDS(SetSecurity, F(node_keys_required), F(api_tls_required), F(data_encrypted), F(aes_256))
#undef F
#undef SP_FIELDS

namespace {

constexpr uint8_t command_format = 1;
constexpr uint8_t authored_format = 2;  // the Author follows, and then a command of format 1

struct CommandRow {
  std::string_view name;
  uint32_t level = 0;
};

CommandRow command_row(uint8_t number) {
  switch (number) {
#define SP_COMMAND(TYPE, NUMBER, LEVEL) \
  case NUMBER:                          \
    return {#TYPE, LEVEL};
#include "cluster/map/commands.def"
#undef SP_COMMAND
    default: return {};
  }
}

template <class C>
std::optional<Command> decode_command(Bytes body) {
  C command{};
  if (!decode_into(body, command)) return std::nullopt;
  return Command(std::move(command));
}

std::optional<Command> decode_without_author(Bytes bytes) {
  if (bytes.size() < 2 || std::to_integer<uint8_t>(bytes[0]) != command_format) return std::nullopt;
  switch (std::to_integer<uint8_t>(bytes[1])) {
#define SP_COMMAND(TYPE, NUMBER, LEVEL) \
  case NUMBER:                          \
    return decode_command<TYPE>(bytes.subspan(2));
#include "cluster/map/commands.def"
#undef SP_COMMAND
    default: return std::nullopt;
  }
}

// Limits for each GiB and guarantees came with moves.
uint32_t level_of_limits(const Limits& limits) {
  if (limits.iops_in_thousandths) return level_of_clouds;
  return limits.per_gib || limits.guaranteed_iops != 0 ? level_of_moves : 0;
}

// The level that a value in the command asks for, or 0.
uint32_t level_of_values(const Command& command) {
  const auto binds = [](const auto& one) { return one.delete_at_s == with_last_child; };
  if (const auto* c = command.get_if<OpenCut>())
    return std::any_of(c->items.begin(), c->items.end(), binds) ? level_of_moves : 0;
  if (const auto* c = command.get_if<UpdateSnapshot>()) return binds(*c) ? level_of_moves : 0;
  if (const auto* c = command.get_if<CreateVolume>()) return level_of_limits(c->limits);
  if (const auto* c = command.get_if<CloneVolume>()) return level_of_limits(c->limits);
  if (const auto* c = command.get_if<UpdateVolume>())
    return c->limits ? level_of_limits(*c->limits) : 0;
  if (const auto* c = command.get_if<PutTemplate>()) return level_of_limits(c->row.limits);
  if (const auto* c = command.get_if<ChangeTemplate>()) return level_of_limits(c->row.limits);
  if (const auto* c = command.get_if<MoveVolume>()) return level_of_limits(c->pace);
  return 0;
}

}  // namespace

std::vector<std::byte> encode(const Command& command) {
  Writer out;
  if (command.author() != nullptr) Encoder(out.number(authored_format)).put(*command.author());
  out.number(command_format).number(command.number());
  encode_whole(out, [&command](Encoder& encoder) {
    visit(command, [&encoder](const auto& c) { encoder.put(c); });
  });
  return std::move(out).take();
}

std::optional<Command> decode(Bytes bytes) {
  Reader in(bytes);
  if (in.number<uint8_t>() != authored_format) return decode_without_author(bytes);
  Author author;
  Decoder decoder(in);
  decoder.get(author);
  if (decoder.failed()) return std::nullopt;
  std::optional<Command> command = decode_without_author(in.rest());
  if (command) command->set_author(std::move(author));
  return command;
}

CommandText describe(const Command& command) {
  CommandDescriber describer;
  visit(command, [&describer](const auto& c) { describer.put(c); });
  return std::move(describer.text);
}

std::string_view name(const Command& command) { return command_row(command.number()).name; }

uint32_t feature_level_of(const Command& command) {
  if (const auto* raise = command.get_if<RaiseFeatureLevel>())
    return std::max(raise->level, level_of_fields(*raise));
  const uint32_t of_fields = visit(command, [](const auto& c) { return level_of_fields(c); });
  return std::max({command_row(command.number()).level, level_of_values(command), of_fields});
}

}  // namespace sp::map
