// Catalogue: the recovery points in a store, from their files. It keeps no lists of parts, so its
// memory does not grow with the volumes. Thread rule: one reactor. It outlives its tasks.
#pragma once
#include "backup/stores/data_listing.h"
#include "backup/stores/index.h"
#include "backup/volumecare/estate.h"

namespace sp::stores {

// In an Estate of stored points, they look as if they came from a site of this name.
constexpr char stored_site[] = "store";

struct StoredPoint {
  Index* index = nullptr;
  PointName name;
  PointFile file;  // without parts
  uint64_t stored_bytes = 0;
  bool seems_to_lack_data = false;  // only with Filter::compares_data
  bool builds_on_unreadable = false;
  std::vector<uint64_t> snapshot_bytes{};  // the share of each snapshot in `stored_bytes`

  std::string tag(const char* key) const;  // of its first snapshot
  std::string entity() const { return care::entity_from_tag(tag(care::tag::entity)); }
  std::string slot() const { return tag(care::tag::slot); }
  bool is_full() const { return file.chain.empty(); }
  const std::string& full_id() const { return is_full() ? name.id : file.chain.front(); }
  bool is_damaged() const;  // it is known of this point, or of one that it builds on
};

class Catalogue {
 public:
  struct Filter {
    std::string cluster{};       // empty: all
    std::string entity{};        // as people name it; files of other machines may be left unread
    bool compares_data = false;  // the names and sizes of all parts with the point files
  };
  struct Unreadable {
    Index* index;
    PointName name;
    Error why;  // Code::damaged, or is_withheld()
  };

  explicit Catalogue(ObjectStore& store) : store_(store) {}
  Catalogue(const Catalogue&) = delete;
  Task<Status> read(Filter filter);
  Task<Status> read_indexes();  // and no point file
  // Only the points with a higher serial, in no order. The index outlives the Catalogue.
  Task<Status> read_above(Index& index, uint64_t serial);

  std::map<std::string, Index>& indexes() { return indexes_; }        // of all clusters
  const std::vector<StoredPoint>& points() const { return points_; }  // the oldest first
  const std::vector<Unreadable>& unreadable() const { return unreadable_; }
  bool has_key(const std::string& key) const;

  // Of a point that was stored twice it has one copy: the newest intact one.
  care::Estate estate(care::Config config, bool only_full_copies = false) const;
  const StoredPoint& stored(const care::Point& of_estate) const;
  // `entity` and `point` as for care::find_points(). An empty `point` means all with that name, and
  // an empty `entity` all in the store. Code::not_found; Code::invalid if several machines fit.
  Result<std::vector<const StoredPoint*>> find(const std::string& entity,
                                               const std::string& point) const;

 private:
  Task<Status> read_files(Index& index, std::vector<IndexEntry> entries);
  Task<Status> list_data(std::string cluster);
  void sort_points();

  ObjectStore& store_;
  std::map<std::string, Index> indexes_;
  std::vector<StoredPoint> points_;
  std::vector<Unreadable> unreadable_;
  std::optional<DataListing> data_;  // while it is being read
};

}  // namespace sp::stores
