// Draft: the map while one command is being applied. Rows are changed in place; the row as it was
// is kept, so that a refused command leaves nothing behind and an accepted one yields exactly the
// rows that differ, with the change of the content hash. Invariant: every change of the map goes
// through `edit` or `erase`.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/map/field_codec.h"
#include "cluster/map/rows.h"
#include "cluster/map/tenant_rules.h"
#include "consensus/state/rows_before.h"

namespace sp::map {
class TenantSums;
}

namespace sp::state {

class DiskIndex;

class Draft {
 public:
  using VolumeNames = std::map<std::string, VolumeId, std::less<>>;
  using Attached = std::set<std::pair<ClientId, VolumeId>>;  // the keys of all attachments

  // The indexes are of the map before the command. Where one is null, the table is searched.
  Draft(map::Map& map, const VolumeNames& names, const Attached* attached = nullptr,
        const DiskIndex* disks = nullptr, const map::TenantSums* tenants = nullptr)
      : map_(map), names_(names), attached_(attached), disks_(disks), tenants_(tenants) {}

  const map::Map& map() const { return map_; }
  // The volume of this name before the command, or 0. (Map::find_volume looks through all of them.)
  VolumeId volume_named(std::string_view name) const {
    const auto found = names_.find(name);
    return name.empty() || found == names_.end() ? 0 : found->second;
  }

  // The attachments that a client has at this moment, by volume.
  std::vector<map::Attachment> attachments_at(ClientId client) const;
  // The disks that a server has at this moment, up or down.
  std::set<DiskId> disks_of(ServiceId server) const;
  // The disk sets that mention one of these disks at this moment, by id.
  std::vector<const map::DiskSet*> sets_on(const std::set<DiskId>& disks) const;
  map::TenantUsage usage_of(const std::string& tenant) const;  // at this moment

  template <class Row>
  const Row* find(const typename map::Rows<Row>::Key& key) const {
    const auto& rows = map::Rows<Row>::in(std::as_const(map_));
    const auto found = rows.find(key);
    return found == rows.end() ? nullptr : &found->second;
  }
  // The row to change; a new one when there is none (the caller sets its key fields).
  template <class Row>
  Row& edit(const typename map::Rows<Row>::Key& key) {
    remember<Row>(key);
    return map::Rows<Row>::in(map_)[key];
  }
  template <class Row>
  void erase(const typename map::Rows<Row>::Key& key) {
    remember<Row>(key);
    map::Rows<Row>::in(map_).erase(key);
  }
  map::Cluster& edit_cluster() {
    if (!cluster_) cluster_ = map_.cluster;
    return map_.cluster;
  }

  void roll_back() {
    if (cluster_) map_.cluster = *cluster_;
    map::for_each_row_type([&]<class Row>(std::type_identity<Row>) {
      for (auto& [key, row] : before<Row>()) {
        if (row)
          map::Rows<Row>::in(map_)[key] = std::move(*row);
        else
          map::Rows<Row>::in(map_).erase(key);
      }
    });
  }

  // The rows that differ, in the order of table and key; hash_change is what the content hash grows
  // by (wrapping).
  std::vector<map::Change> changes(uint64_t& hash_change) const {
    std::vector<map::Change> out;
    hash_change = 0;
    const auto add = [&](const map::Change& old, map::Change now) {
      if (old.row == now.row) return;
      hash_change += map::row_hash(now) - map::row_hash(old);
      out.push_back(std::move(now));
    };
    if (cluster_) add(map::to_change(*cluster_), map::to_change(map_.cluster));
    map::for_each_row_type([&]<class Row>(std::type_identity<Row>) {
      for (const auto& [key, row] : before<Row>()) {
        const Row* now = find<Row>(key);
        add(row ? map::to_change(*row) : map::to_removal<Row>(key),
            now ? map::to_change(*now) : map::to_removal<Row>(key));
      }
    });
    return out;
  }
  const RowsBefore& rows_before() const { return before_; }
  RowsBefore take_rows_before() && { return std::move(before_); }

 private:
  template <class Row>
  RowsBefore::Table<Row>& before() {
    return before_.of<Row>();
  }
  template <class Row>
  const RowsBefore::Table<Row>& before() const {
    return before_.of<Row>();
  }
  template <class Row>
  void remember(const typename map::Rows<Row>::Key& key) {
    auto& rows = before<Row>();
    if (rows.contains(key)) return;
    const Row* row = find<Row>(key);
    rows.emplace(key, row ? std::optional<Row>(*row) : std::nullopt);
  }

  map::Map& map_;
  const VolumeNames& names_;
  const Attached* attached_;
  const DiskIndex* disks_;
  const map::TenantSums* tenants_;
  std::optional<map::Cluster> cluster_;
  RowsBefore before_;
};

}  // namespace sp::state
