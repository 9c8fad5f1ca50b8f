// Index: the points and notes of one cluster in a store, as far as their names tell.
//
// A point exists from the moment that its file is complete. The spare copy is written after the
// file, and deleted before it. So a bad file with a spare is damage, and a bad file without one is
// an interrupted upload. Thread rule: one reactor. The Index outlives its tasks.
#pragma once
#include "backup/stores/format.h"
#include "backup/stores/read_ahead.h"

namespace sp::stores {

// Code::not_found without the marker: the path is wrong, or a file system is not mounted.
Task<Status> check_marker(ObjectStore& store);
// The ids of the clusters that have a folder. Without any, the errors of check_marker().
Task<Result<Names>> list_clusters(ObjectStore& store);

// One object that should have this size. Code::damaged, which names it, if it is missing or cut, or
// if `is_intact` refuses it. `early`: what ReadAhead has of it; the store is not asked if that is
// intact.
Task<Result<std::string>> get_checked(ObjectStore& store, std::string path, uint64_t size_bytes,
                                      std::function<bool(std::string_view)> is_intact,
                                      std::string early = {});

struct IndexEntry {
  PointName name;
  std::optional<uint64_t> file_bytes, spare_bytes;  // nothing: it is not listed
  int64_t changed_s = 0;
};

class Index {
 public:
  enum class Copy { file, spare };
  Index(ObjectStore& store, std::string cluster) : store_(&store), cluster_(std::move(cluster)) {}
  Task<Status> read();

  ObjectStore& store() const { return *store_; }
  const std::string& cluster() const { return cluster_; }
  const std::map<std::string, IndexEntry>& entries() const { return entries_; }  // by id
  const std::vector<IndexEntry>& unfinished() const { return unfinished_; }
  const std::multimap<std::string, NoteName>& notes() const { return notes_; }  // by id
  const IndexEntry* with_key(const std::string& key) const;  // the newest; null: none
  bool is_damaged(const std::string& id) const;              // by a note, or it is missing
  // The last note `ended` or `gone` of a chain, if it is newer than `serial`; else null.
  const NoteName* ending(const std::string& full_id, uint64_t serial) const;
  std::string folder_of(Copy copy) const;
  // Both do nothing for a copy that is not listed.
  void expect(ReadAhead& ahead, const std::string& id, Copy copy) const;
  Task<std::string> get_early(ReadAhead& ahead, const std::string& id, Copy copy) const;

  Task<Result<std::string>> get_copy(IndexEntry entry, Copy copy, std::string early = {});
  // From either copy; Code::damaged.
  Task<Result<PointFile>> get_point(std::string id, std::string early = {});
  Task<Status> restore_copy(IndexEntry entry, Copy copy);  // from the other one
  // Sets the id. With the serial 0, the point becomes the newest one.
  Task<Status> add_point(PointName name, PointFile file);
  Task<Status> add_note(std::string id, NoteName::Kind kind, int64_t time_s);
  // The two halves of add_note(), for a note that counts here even if the store does not get it.
  NoteName assume_note(const std::string& id, NoteName::Kind kind, int64_t time_s);
  Task<Status> put_note(const NoteName& note);
  Task<Status> remove_point(std::string id);

 private:
  void take_listing(const Objects& objects, Copy copy);
  const NoteName* last_note(const std::string& id, NoteName::Kind one, NoteName::Kind other) const;

  ObjectStore* store_;
  std::string cluster_;
  std::map<std::string, IndexEntry> entries_;
  std::multimap<std::string, std::string> ids_by_key_;
  std::vector<IndexEntry> unfinished_;
  std::multimap<std::string, NoteName> notes_;
  uint64_t serial_last_ = 0;
};

}  // namespace sp::stores
