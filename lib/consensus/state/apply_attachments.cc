// Attachments, whose generations fence clients, and the key-value store.
#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/share_options.h"
#include "cluster/map/target_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/layers.h"
#include "consensus/state/targets.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::state {
namespace {

using namespace sp::map;
using Key = AttachmentKey;

constexpr size_t bucket_key_bytes_max = 1023;

bool contains(const std::vector<ClientId>& clients, ClientId client) {
  return std::find(clients.begin(), clients.end(), client) != clients.end();
}

std::string who(const Draft& draft, VolumeId volume) {
  const Volume* row = draft.find<Volume>(volume);
  return row == nullptr ? "volume " + id_text(draft, volume) : volume_text(draft, *row);
}

uint32_t next_generation(Draft& draft) { return ++draft.edit_cluster().generation_last; }

// Beside its owner an exported volume has readers only, and nobody takes it from the owner.
Status check_owner_stays(const Draft& draft, const Reassignment& change, bool force) {
  const ClientId owner = owner_of(draft.map(), change.volume);
  const bool harmless = change.read_write.empty() && !change.detach_all &&
                        !contains(change.detach, owner) && !contains(change.read_only, owner) &&
                        (!force || change.read_only.empty());
  return harmless ? Status() : check_not_exported(draft, who(draft, change.volume), change.volume);
}

// Attachments that do not follow a move may end: they exist only here.
Status check_change_in_doubt(const Draft& draft, const Reassignment& change) {
  if (!is_in_doubt(draft.map(), change.volume)) return {};
  const auto stays_here = [&](ClientId client) {
    const Attachment* const row = draft.find<Attachment>(Key(change.volume, client));
    return row != nullptr && !follows_move(draft.map(), *row);
  };
  if (change.read_write.empty() && change.read_only.empty() && !change.detach_all &&
      std::ranges::all_of(change.detach, stays_here))
    return {};
  return check_not_in_doubt(draft, who(draft, change.volume), change.volume);
}

Status check_reassignment(const Draft& draft, const Reassignment& change, bool force) {
  if (draft.find<Volume>(change.volume) == nullptr)
    return Error(Code::not_found, who(draft, change.volume) + " does not exist");
  SP_CHECK(check_change_in_doubt(draft, change));
  if (is_snapshot(draft.map(), change.volume)) {
    if (!change.read_write.empty())
      return Error(Code::refused,
                   who(draft, change.volume) +
                       " is a snapshot; attach it read-only, or make a volume of it");
    if (!change.read_only.empty())
      SP_CHECK(check_not_in_cut(draft, who(draft, change.volume), change.volume));
  }
  const Move* const move = draft.find<Move>(change.volume);
  if (move != nullptr && move->cut != 0 && move->last && change.read_write.size() > 1)
    return Error(Code::transient,
                 who(draft, change.volume) + " is changing its disks just now; try again soon");
  // The mover always uses force.
  if (!force && !change.read_write.empty() &&
      move_that_needs(draft.map(), change.volume) != nullptr)
    return Error(Code::refused, who(draft, change.volume) +
                                    " is the copy of a volume that is being moved; attach that");
  std::set<ClientId> named;
  for (const auto* list : {&change.read_write, &change.read_only, &change.detach})
    for (const ClientId client : *list)
      if (!named.insert(client).second)
        return Error(Code::invalid, who(draft, change.volume) + ": client " +
                                        std::to_string(client) + " is named twice; name it once");
  for (const auto* list : {&change.read_write, &change.read_only})
    for (const ClientId client : *list)
      if (draft.find<Node>(service_of_client(client).node) == nullptr &&
          draft.find<ClientHost>(client) == nullptr)
        return Error(Code::not_found, who(draft, change.volume) + ": client " +
                                          std::to_string(client) +
                                          " is not on a node of this cluster");
  return {};
}

// Another client that has it read-write and keeps it.
Status check_exclusive(const Draft& draft, const Reassignment& change) {
  if (change.read_write.empty()) return {};
  for (const Attachment& row : attachments_of(draft, change.volume)) {
    const bool named =
        contains(change.read_write, row.client) || contains(change.read_only, row.client);
    if (row.rights != Rights::read_write || named || change.detach_all ||
        contains(change.detach, row.client))
      continue;
    const std::string client = "client " + std::to_string(row.client);
    const auto service = draft.map().services.find(draft.map().service_of(row.client));
    const bool is_down = service == draft.map().services.end() || !service->second.up;
    const char* const advice = is_down        ? ", which is down; start it, or use force"
                               : row.leaves() ? "; wait, or use force"
                                              : "; detach it there, or use force";
    if (row.leaves())
      return Error(Code::transient,
                   who(draft, change.volume) + " is still being detached from " + client + advice);
    return Error(Code::refused,
                 who(draft, change.volume) + " is attached read-write at " + client + advice);
  }
  return {};
}

void detach(Draft& draft, const Reassignment& change, bool force) {
  for (const Attachment& row : attachments_of(draft, change.volume)) {
    const bool attached_anew =
        contains(change.read_write, row.client) || contains(change.read_only, row.client);
    // No list shows the attachment of a mover, and it ends only with the copy.
    const bool is_among_all = change.detach_all && row.device != mover_device;
    if (attached_anew || !(is_among_all || contains(change.detach, row.client))) continue;
    if (force && !SP_PLANTED_BUG(state_forced_detach_waits))
      draft.erase<Attachment>(Key(change.volume, row.client));
    else
      draft.edit<Attachment>(Key(change.volume, row.client)).state = AttachmentState::detaching;
  }
}

// Somebody may have the device open.
bool is_presented(const Attachment& row) { return !row.device.empty(); }

// An attachment at sp-block outlives the process that made its device, and the map learns late that
// a process has ended. So `ready` is taken back, and only the one that runs now says it again.
void ask_for_device(Draft& draft, const Attachment& row) {
  if (serves_clouds(draft) && draft.map().service_of(row.client).instance == 1 &&
      row.state == AttachmentState::ready)
    draft.edit<Attachment>(Key(row.volume, row.client)).state = AttachmentState::requested;
}

Status attach(Draft& draft, VolumeId volume, ClientId client, Rights rights, bool force) {
  const Key key(volume, client);
  const Attachment* known = draft.find<Attachment>(key);
  if (known != nullptr && !force) {
    const bool detaching = known->leaves();
    if (known->rights == rights && !detaching) {
      ask_for_device(draft, *known);
      return {};
    }
    // A new generation would fence whoever has the device open.
    if (is_careful(draft) && known->rights == rights) {
      draft.edit<Attachment>(key).state = AttachmentState::requested;
      return {};
    }
    if (is_careful(draft) && is_presented(*known))
      return Error(Code::refused,
                   who(draft, volume) + " is attached " +
                       (known->rights == Rights::read_write ? "read-write" : "read-only") +
                       " at client " + std::to_string(client) +
                       " already; detach it there first, or use force");
  }
  uint16_t position = known != nullptr ? known->position : 0;
  if (known == nullptr) {
    SP_TRY(position, free_position(draft, client));
  }
  Attachment& row = draft.edit<Attachment>(key);
  row.volume = volume;
  row.client = client;
  row.rights = rights;
  row.state = AttachmentState::requested;
  row.position = position;
  row.device.clear();
  row.generation = next_generation(draft);
  row.device_generation = 0;
  row.pulls = false;
  return {};
}

// A forced attach leaves no right as it was: other writers lose theirs, readers get a new
// generation.
void fence(Draft& draft, const Reassignment& change) {
  for (const Attachment& row : attachments_of(draft, change.volume)) {
    if (contains(change.read_write, row.client) || contains(change.read_only, row.client)) continue;
    const Key key(change.volume, row.client);
    if (row.rights == Rights::read_write) {
      draft.erase<Attachment>(key);
      continue;
    }
    draft.edit<Attachment>(key).generation = next_generation(draft);
    draft.edit<Attachment>(key).device_generation = 0;
  }
}

bool has_no_process(const Draft& draft, const Attachment& row) {
  const ServiceId id = draft.map().service_of(row.client);
  const Service* service = draft.find<Service>(id);
  return id.instance != 1 && (service == nullptr || !service->up);
}

// A process may ask for a volume before it registers. As a reader it is in nobody's way.
void drop_abandoned_users(Draft& draft, const Reassignment& change) {
  const bool spares =
      draft.map().cluster.feature_level >= level_of_client_hosts && !change.detach_all;
  for (const Attachment& row : attachments_of(draft, change.volume)) {
    const bool may_be_starting = row.rights == Rights::read_only &&
                                 row.state == AttachmentState::requested &&
                                 !contains(change.detach, row.client);
    if (has_no_process(draft, row) && !(spares && may_be_starting))
      draft.erase<Attachment>(Key(change.volume, row.client));
  }
}

Status reassign(Draft& draft, const Reassignment& change, bool force) {
  SP_CHECK(check_reassignment(draft, change, force));
  SP_CHECK(check_owner_stays(draft, change, force));
  drop_abandoned_users(draft, change);
  if (!force) SP_CHECK(check_exclusive(draft, change));
  detach(draft, change, force);
  if (force && (!change.read_write.empty() || !change.read_only.empty())) fence(draft, change);
  for (const ClientId client : change.read_write)
    SP_CHECK(attach(draft, change.volume, client, Rights::read_write, force));
  for (const ClientId client : change.read_only)
    SP_CHECK(attach(draft, change.volume, client, Rights::read_only, force));
  return {};
}

// The last pass of a move holds the writes of one client (BeginPass).
Status check_writers_of_move(const Draft& draft, VolumeId volume) {
  const Move* const move = draft.find<Move>(volume);
  if (move == nullptr || move->cut == 0 || !move->last) return {};
  const std::vector<Attachment> rows = attachments_of(draft, volume);
  const auto writes = [](const Attachment& row) { return row.rights == Rights::read_write; };
  if (std::count_if(rows.begin(), rows.end(), writes) <= 1) return {};
  return Error(Code::transient,
               who(draft, volume) + " is changing its disks just now; try again soon");
}

Status reassign_beside(Draft& draft, const Reassignment& change, bool force) {
  SP_CHECK(check_reassignment(draft, change, false));
  SP_CHECK(check_owner_stays(draft, change, false));
  if (force && !change.detach_all && change.detach.empty()) return reassign(draft, change, true);
  drop_abandoned_users(draft, change);
  detach(draft, change, force);
  if (!change.read_write.empty() && SP_PLANTED_BUG(state_second_writer_fences_first))
    fence(draft, change);
  for (const Rights rights : {Rights::read_write, Rights::read_only}) {
    for (const ClientId client :
         rights == Rights::read_write ? change.read_write : change.read_only) {
      const Attachment* const known = draft.find<Attachment>(Key(change.volume, client));
      const bool anew = force && known != nullptr && known->rights != rights;
      SP_CHECK(attach(draft, change.volume, client, rights, anew));
    }
  }
  return change.read_write.empty() ? Status() : check_writers_of_move(draft, change.volume);
}

Status check_generation(const Draft& draft, VolumeId volume, ClientId client, uint32_t generation) {
  const Attachment* row = draft.find<Attachment>(Key(volume, client));
  const std::string text = who(draft, volume) + " at client " + std::to_string(client);
  if (row == nullptr) return Error(Code::not_found, text + " is not attached");
  if (row->generation != generation)
    return Error(Code::stale, text + ": generation " + std::to_string(generation) +
                                  " was replaced by " + std::to_string(row->generation));
  return {};
}

}  // namespace

std::vector<Attachment> attachments_of(const Draft& draft, VolumeId volume) {
  std::vector<Attachment> rows;
  const auto& all = draft.map().attachments;
  for (auto at = all.lower_bound({volume, 0}); at != all.end() && at->first.first == volume; ++at)
    rows.push_back(at->second);
  return rows;
}

Result<uint16_t> free_position(const Draft& draft, ClientId client) {
  std::vector<bool> used(limits::attachments_per_client_max);
  for (const Attachment& row : draft.attachments_at(client)) used[row.position] = true;
  const auto found = std::find(used.begin(), used.end(), false);
  if (found == used.end())
    return Error(Code::no_space, "client " + std::to_string(client) +
                                     " has 1024 volumes attached, which is the most; detach some");
  return static_cast<uint16_t>(found - used.begin());
}

void drop_abandoned(Draft& draft, VolumeId volume) {
  for (const Attachment& row : attachments_of(draft, volume))
    if (has_no_process(draft, row)) draft.erase<Attachment>(Key(volume, row.client));
}

void ask_for_devices(Draft& draft, ClientId client) {
  for (const Attachment& row : draft.attachments_at(client)) ask_for_device(draft, row);
}

Status apply_one(Draft& draft, const Reassign& command) {
  for (const Reassignment& change : command.volumes)
    SP_CHECK(reassign(draft, change, command.force));
  return {};
}

Status apply_one(Draft& draft, const ReassignBeside& command) {
  for (const Reassignment& change : command.volumes) {
    SP_CHECK(reassign_beside(draft, change, command.forced.contains(change.volume)));
    for (const ClientId client : change.read_write) {
      const ClientHost* const host = draft.find<ClientHost>(client);
      if (host != nullptr && host->home != 0)
        draft.edit<Attachment>({change.volume, client}).pulls =
            command.pulled.contains(change.volume);
    }
  }
  return {};
}

Status apply_one(Draft& draft, const OfferDetach& command) {
  for (const Reassignment& change : command.volumes) {
    SP_CHECK(check_owner_stays(draft, change, false));
    SP_CHECK(check_change_in_doubt(draft, change));
    for (const ClientId client : change.detach) {
      const Key key(change.volume, client);
      if (draft.find<Attachment>(key) != nullptr)
        draft.edit<Attachment>(key).state = AttachmentState::offered;
    }
  }
  return {};
}

Status apply_one(Draft& draft, const AttachmentKept& command) {
  SP_CHECK(check_generation(draft, command.volume, command.client, command.generation));
  Attachment& row = draft.edit<Attachment>(Key(command.volume, command.client));
  if (row.state != AttachmentState::offered)
    return Error(Code::stale, who(draft, command.volume) + ": client " +
                                  std::to_string(command.client) + " has no choice to make");
  row.state = AttachmentState::requested;
  return {};
}

Status apply_one(Draft& draft, const AttachmentReady& command) {
  SP_CHECK(check_generation(draft, command.volume, command.client, command.generation));
  Attachment& row = draft.edit<Attachment>(Key(command.volume, command.client));
  if (row.leaves())
    return Error(Code::stale, who(draft, command.volume) + " is being detached from client " +
                                  std::to_string(command.client));
  row.state = AttachmentState::ready;
  row.device = command.device;
  if (const Share* const share = draft.find<Share>(command.volume);
      share != nullptr && share->owner == command.client) {
    for (const char* once : {share_option::erase, share_option::only_empty})
      if (draft.find<Share>(command.volume)->options.contains(once))
        draft.edit<Share>(command.volume).options.erase(once);
  }
  return {};
}

Status apply_one(Draft& draft, const AttachmentGone& command) {
  SP_CHECK(check_generation(draft, command.volume, command.client, command.generation));
  const Key key(command.volume, command.client);
  const Attachment& row = *draft.find<Attachment>(key);
  if (owner_of(draft.map(), command.volume) == command.client)
    return check_not_exported(draft, who(draft, command.volume), command.volume);
  if (is_careful(draft) && row.state == AttachmentState::requested && is_presented(row))
    return Error(Code::stale, who(draft, command.volume) + " is to stay at client " +
                                  std::to_string(command.client));
  draft.erase<Attachment>(key);
  return {};
}

Status apply_one(Draft& draft, const CreateBucket& command) {
  SP_CHECK(check_name("bucket", command.name, NameStyle::dotted));
  if (draft.find<KeyValueBucket>(command.name) != nullptr)
    return Error(Code::exists, "bucket '" + command.name + "' exists already");
  draft.edit<KeyValueBucket>(command.name).name = command.name;
  return {};
}

Status apply_one(Draft& draft, const DeleteBucket& command) {
  if (draft.find<KeyValueBucket>(command.name) == nullptr)
    return Error(Code::not_found, "bucket '" + command.name + "' does not exist");
  draft.erase<KeyValueBucket>(command.name);
  return {};
}

Status apply_one(Draft& draft, const SetBucket& command) {
  const std::string text = "bucket '" + command.name + "'";
  if (draft.find<KeyValueBucket>(command.name) == nullptr)
    return Error(Code::not_found, text + " does not exist; create it first");
  KeyValueBucket& row = draft.edit<KeyValueBucket>(command.name);
  if (command.run_if_version_is && *command.run_if_version_is != row.version &&
      !SP_PLANTED_BUG(state_bucket_version_not_compared))
    return Error(Code::stale, text + " is at version " + std::to_string(row.version) + ", not " +
                                  std::to_string(*command.run_if_version_is) + "; read it again");
  for (const auto& [key, value] : command.set) {
    if (key.empty() || key.size() > bucket_key_bytes_max)
      return Error(Code::invalid, text + ": keys are 1 to 1023 bytes long");
    if (value.size() > limits::kv_value_bytes_max)
      return Error(Code::invalid, text + ": the value of '" + key + "' is larger than 1 MiB");
    if (value.empty())
      row.pairs.erase(key);
    else
      row.pairs[key] = value;
  }
  if (row.pairs.size() > limits::kv_keys_per_bucket_max)
    return Error(Code::no_space, text + " would have more than 65536 keys; delete some");
  ++row.version;
  return {};
}

}  // namespace sp::state
