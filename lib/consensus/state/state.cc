#include "consensus/state/state.h"

#include <algorithm>
#include <map>
#include <utility>

#include "cluster/map/field_codec.h"
#include "cluster/map/rows.h"
#include "cluster/map/tenant_sums.h"
#include "consensus/state/apply.h"
#include "consensus/state/database.h"
#include "consensus/state/disk_index.h"
#include "consensus/state/draft.h"
#include "consensus/state/snapshot_slicer.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"

namespace sp::state {
namespace {

constexpr size_t unwritten_rows_max = 10'000;

uint64_t hash_of(const map::Map& map) {
  uint64_t sum = 0;
  for (const map::Change& row : map::rows(map)) sum += map::row_hash(row);
  return sum;
}

uint64_t hash_of_secrets(const map::Map& map) {
  uint64_t sum = 0;
  for (const auto& [name, row] : map.host_secrets) sum += map::row_hash(map::to_change(row));
  return sum;
}

class SqliteState final : public State {
 public:
  SqliteState(std::unique_ptr<Database> database, map::Map map, uint64_t content_hash)
      : database_(std::move(database)), map_(std::move(map)), content_hash_(content_hash) {
    name_volumes();
    list_attachments();
  }

  Applied apply(uint64_t index, const map::Command& command) override {
    SP_ASSERT_OP(index, >, map_.index);
    Applied applied;
    Draft draft(map_, volume_names_, &attached_, &disks_, &tenants_);
    applied.status = state::apply(draft, command);
    if (applied.status.ok()) {
      uint64_t hash_change = 0;
      applied.changes = draft.changes(hash_change);
      content_hash_ += hash_change;
      disks_.follow(draft.rows_before(), map_);
      tenants_.follow(map_, applied.changes);
      if (slicer_) slicer_->changed(std::move(draft).take_rows_before());
    } else {
      if (!SP_PLANTED_BUG(state_keeps_refused_changes)) draft.roll_back();
    }
    map_.index = index;
    follow_names(applied.changes);
    follow_attachments(applied.changes);
    const auto is_secret = [](const auto& row) { return row.table == map::Table::host_secret; };
    if (std::ranges::any_of(applied.changes, is_secret)) secrets_hash_ = hash_of_secrets(map_);
    keep(applied.changes);
    return applied;
  }

  uint64_t applied_index() const override { return map_.index; }
  uint64_t content_hash() const override { return content_hash_; }
  const map::Map& map() const override { return map_; }
  VolumeId volume_named(std::string_view name) const override {
    const auto found = volume_names_.find(name);
    return name.empty() || found == volume_names_.end() ? 0 : found->second;
  }
  const std::optional<Error>& database_error() const override { return database_error_; }
  void catch_up() override {
    if (database_error_) write_unwritten();
  }

  std::vector<std::byte> snapshot() const override { return encode_snapshot(map_); }
  void begin_snapshot(size_t expected_bytes) override { slicer_.emplace(map_, expected_bytes); }
  std::optional<std::vector<std::byte>> snapshot_slice(size_t bytes) override {
    SP_ASSERT(slicer_.has_value());
    auto snapshot = slicer_->next(bytes);
    if (snapshot) slicer_.reset();
    return snapshot;
  }

  Status restore(Bytes snapshot) override {
    const Error damaged(Code::damaged,
                        "state snapshot of " + std::to_string(snapshot.size()) +
                            " bytes is malformed; fetch it again from another voter");
    if (snapshot.size() < sizeof(uint64_t)) return damaged;
    const Bytes body = snapshot.first(snapshot.size() - sizeof(uint64_t));
    if (load<uint64_t>(snapshot.last(sizeof(uint64_t))) != crc64(body)) return damaged;
    auto map = map::decode_map(body);
    if (!map) return damaged;
    const uint64_t content_hash = hash_of(*map);
    slicer_.reset();
    map_ = std::move(*map);
    list_attachments();
    disks_ = DiskIndex(map_);
    tenants_ = map::TenantSums(map_);
    content_hash_ = content_hash;
    secrets_hash_ = hash_of_secrets(map_);
    unwritten_.clear();
    all_unwritten_ = true;
    write_unwritten();
    if (!SP_PLANTED_BUG(state_names_not_restored)) name_volumes();
    return {};
  }

 private:
  // A database that cannot be written (a full file system, say) does not stop the agreed state,
  // which is in memory: it stays as it was, whole and older, and what it misses is noted.
  void keep(const std::vector<map::Change>& changes) {
    if (database_ == nullptr) return;
    if (!database_error_ && noted(database_->write(changes, map_.index, written_hash(), false)))
      return;
    if (all_unwritten_) return;
    for (const map::Change& change : changes) unwritten_[{change.table, change.key}] = change;
    if (unwritten_.size() <= unwritten_rows_max) return;
    unwritten_.clear();
    all_unwritten_ = true;
  }

  void write_unwritten() {
    if (database_ == nullptr) return;
    std::vector<map::Change> rows;
    if (all_unwritten_) rows = map::rows(map_);
    for (const auto& [key, change] : unwritten_) rows.push_back(change);
    if (!noted(database_->write(rows, map_.index, written_hash(), all_unwritten_))) return;
    unwritten_.clear();
    all_unwritten_ = false;
  }

  uint64_t written_hash() const { return content_hash_ - secrets_hash_; }

  bool noted(const Status& status) {
    if (status.ok())
      database_error_.reset();
    else
      database_error_ = status.error();
    return status.ok();
  }

  void name_volumes() {
    volume_names_.clear();
    for (const auto& [id, volume] : map_.volumes) name_volume(id, volume.name);
  }
  void name_volume(VolumeId id, const std::string& name) {
    volume_names_[name] = id;
    name_of_[id] = name;
  }
  void follow_names(const std::vector<map::Change>& changes) {
    for (const map::Change& change : changes) {
      if (change.table != map::Table::volume) continue;
      const VolumeId id = *map::decode_value<VolumeId>(change.key);
      if (const auto old = name_of_.find(id); old != name_of_.end()) {
        // Two rows may exchange their names in one command.
        const auto named = volume_names_.find(old->second);
        if (named != volume_names_.end() && named->second == id) volume_names_.erase(named);
        name_of_.erase(old);
      }
      if (change.row) name_volume(id, map_.volumes.at(id).name);
    }
  }

  void list_attachments() {
    attached_.clear();
    for (const auto& [key, row] : map_.attachments) attached_.emplace(key.second, key.first);
  }
  void follow_attachments(const std::vector<map::Change>& changes) {
    for (const map::Change& change : changes) {
      if (change.table != map::Table::attachment) continue;
      const auto [volume, client] = *map::decode_value<map::AttachmentKey>(change.key);
      if (change.row)
        attached_.emplace(client, volume);
      else
        attached_.erase({client, volume});
    }
  }

  std::unique_ptr<Database> database_;  // or none
  map::Map map_;
  uint64_t content_hash_;
  uint64_t secrets_hash_ = 0;  // of the rows that the database leaves out
  Draft::VolumeNames volume_names_;
  std::map<VolumeId, std::string> name_of_;
  Draft::Attached attached_;
  DiskIndex disks_{map_};
  map::TenantSums tenants_{map_};
  std::optional<SnapshotSlicer> slicer_;
  std::map<std::pair<map::Table, std::vector<std::byte>>, map::Change> unwritten_;
  bool all_unwritten_ = false;  // a snapshot replaced the state, or more is missing than is noted
  std::optional<Error> database_error_;
};

}  // namespace

std::vector<std::byte> encode_snapshot(const map::Map& map) {
  std::vector<std::byte> bytes = map::encode(map, true);
  const uint64_t crc = crc64(bytes);
  const Bytes trailer = struct_bytes(crc);
  bytes.insert(bytes.end(), trailer.begin(), trailer.end());
  return bytes;
}

Result<std::unique_ptr<State>> State::open(const std::string& path) {
  if (path.empty())
    return std::unique_ptr<State>(new SqliteState(nullptr, map::Map(), hash_of(map::Map())));
  SP_TRY(std::unique_ptr<Database> database, Database::open(path));
  SP_TRY(Database::Loaded loaded, database->load());
  const uint64_t content_hash = hash_of(loaded.map);
  if (content_hash != loaded.content_hash && !SP_PLANTED_BUG(state_believes_mixed_rows))
    return Error(Code::damaged, "state database " + path +
                                    ": its rows are not those of its content hash; it is rebuilt "
                                    "from the Raft snapshot and log");
  return std::unique_ptr<State>(
      new SqliteState(std::move(database), std::move(loaded.map), content_hash));
}

Result<std::unique_ptr<State>> State::create_empty(const std::string& path) {
  if (!path.empty()) Database::remove(path);
  return open(path);
}

}  // namespace sp::state
