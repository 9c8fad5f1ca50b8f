// The fields of every row type and command part, as one list each: the codec, the content hash and
// the SQLite columns are made from it. A field list is part of the format, and the codec is
// positional: a released field is never removed, moved or given another type.
//
// A visitor is called as v("column", field) for each field and v.hex("column", field) for random
// 64-bit numbers, which people read in hexadecimal.
//
// A released list grows by v.since(level, "column", field) at its end. Such a field is "set" when
// it is not T{}, and takes no byte until one is set (map/field_codec.h). So neither an upgrade nor
// raising the level changes a row, its hash, a delta, a saved state or a command in a log; a row
// changes when a command sets the field. A command in which one is set, also in a row that it
// carries, needs that level and is refused below it. Who adds a field has to:
//  1. give it a level that is not released, and the default T{}, meaning "as before". It is no part
//     of the key, and its type has == and a column form (state/columns.h);
//  2. see that apply_one sets it only from that level on, where the value is not from such a field
//     of the command: older nodes refuse a row in which it is set;
//  3. keep it where a command replaces a whole row, since older proposers send it unset;
//  4. raise schema_version (state/database.cc): the database then gets the new column;
//  5. add a sample with it to tests/unit/cluster/map/format_test.cc, and let the simulator set it.
#pragma once
#include <concepts>
#include <type_traits>

#include "cluster/map/map.h"

namespace sp::map {

template <class R, class Row>
concept SameRow = std::same_as<std::remove_const_t<R>, Row>;

template <class V, SameRow<Cluster> R>
void fields(V& v, R& row) {
  v.hex("id", row.id);
  v("name", row.name);
  v("feature_level", row.feature_level);
  v("incarnation", row.incarnation);
  v("volume_last", row.volume_last);
  v("group_last", row.group_last);
  v("generation_last", row.generation_last);
  v("active_mgmt", row.active_mgmt);
  v.since(9, "drained_networks", row.drained_networks);
  v.since(9, "reloads", row.reloads);
  v.since(9, "healing_off", row.healing_off);
  v.since(9, "heal_after_s", row.heal_after_s);
  v.since(9, "move_bytes_per_second", row.move_bytes_per_second);
  v.since(9, "splitting_off", row.splitting_off);
  v.since(9, "recovery_key", row.recovery_key);
  v.since(9, "recovery_serial", row.recovery_serial);
  v.since(9, "encrypts_disks", row.encrypts_disks);
  v.since(9, "encryption_paused", row.encryption_paused);
  v.since(9, "trust_version", row.trust_version);
  v.since(9, "node_keys_required", row.node_keys_required);
  v.since(9, "api_tls_required", row.api_tls_required);
  v.since(9, "data_encrypted", row.data_encrypted);
  v.since(9, "aes_256", row.aes_256);
  v.since(level_of_outages, "outages", row.outages);
}

template <class V, SameRow<Node> R>
void fields(V& v, R& row) {
  v("id", row.id);
  v("name", row.name);
  v("fault_set", row.fault_set);
  v("voting", row.voting);
  v("up", row.up);
  v("address", row.address);
  v.since(9, "other_addresses", row.other_addresses);
  v.since(12, "room", row.room);
}

template <class V, SameRow<Service> R>
void fields(V& v, R& row) {
  v("id", row.id);
  v("up", row.up);
  v.hex("start_id", row.start_id);
  v("address", row.address);
  v("version", row.version);
  v("started_ms", row.started_ms);
  v.since(level_of_reach, "unreachable", row.unreachable);
}

template <class V, SameRow<Disk> R>
void fields(V& v, R& row) {
  v("id", row.id);
  v("server", row.server);
  v("up", row.up);
  v("failure", row.failure);
  v.hex("uuid", row.uuid);
  v("capacity_bytes", row.capacity_bytes);
  v("device", row.device);
  v("model", row.model);
  v("serial", row.serial);
  v("description", row.description);
  v("solid_state", row.solid_state);
}

template <class V, SameRow<PlacementGroup> R>
void fields(V& v, R& row) {
  v("name", row.name);
  v("disks", row.disks);
}

template <class V, SameRow<Template> R>
void fields(V& v, R& row) {
  v("name", row.name);
  v("copies", row.copies);
  v("min_copies", row.min_copies);
  v("place_all", row.place_all);
  v("place_tail", row.place_tail);
  v("place_head", row.place_head);
  v("size_bytes", row.size_bytes);
  plain_fields(v, row.limits);
  v("allocation_group", row.group);
  v.since(12, "min_copies_next", row.min_copies_next);
  v.since(level_of_fine_limits, "fine_limits", row.limits.fine);
}

template <class V, SameRow<AllocationGroup> R>
void fields(V& v, R& row) {
  v("id", row.id);
  v("template_name", row.template_name);
  v("set_count", row.set_count);
  v("copies", row.copies);
  v("min_copies", row.min_copies);
  v("warning", row.warning);
  v.since(9, "first_set_count", row.first_set_count);
  v.since(9, "sets_wanted", row.sets_wanted);
}

template <class V, SameRow<DiskSet> R>
void fields(V& v, R& row) {
  v("allocation_group", row.id.group);
  v("set_index", row.id.index);
  v("epoch", row.epoch);
  v("revision", row.revision);
  v("activated", row.activated);
  v("acting", row.acting);
  v("recovering", row.recovering);
  v("base", row.base);
  v("target", row.target);
}

template <class V, SameRow<Volume> R>
void fields(V& v, R& row) {
  v("id", row.id);
  v("name", row.name);
  v("size_bytes", row.size_bytes);
  v("template_name", row.template_name);
  v("allocation_group", row.group);
  v("root", row.root);
  v("created_ms", row.created_ms);
  plain_fields(v, row.limits);
  v("tags", row.tags);
  v.since(9, "tenant", row.tenant);
  v.since(9, "born_in", row.born_in);
  v.since(9, "born_as", row.born_as);
  v.since(9, "moves", row.moves);
  v.since(9, "transit", row.transit);
  v.since(level_of_fine_limits, "fine_limits", row.limits.fine);
  fields(v, row.temporary);
}

template <class V, SameRow<Attachment> R>
void fields(V& v, R& row) {
  v("volume", row.volume);
  v("client", row.client);
  v("rights", row.rights);
  v("state", row.state);
  v("generation", row.generation);
  v("position", row.position);
  v("device", row.device);
  v.since(9, "device_generation", row.device_generation);
  v.since(9, "pulls", row.pulls);
}

template <class V, SameRow<KeyValueBucket> R>
void fields(V& v, R& row) {
  v("name", row.name);
  v("version", row.version);
  v("pairs", row.pairs);
}

}  // namespace sp::map
