// MemoryStore: an ObjectStore that does all that the interface allows. Operations fail before or
// after their effect, and an unfinished put leaves a cut object, or one with a hole.
// Thread rule: one simulated world.
#pragma once
#include "backup/stores/object_store.h"
#include "model/year/model_cluster.h"

namespace sp::year {

class MemoryStore final : public stores::ObjectStore {
 public:
  struct Stored {
    std::string content;
    int64_t changed_s = 0;
    bool operator==(const Stored&) const = default;
  };
  struct Faults {
    uint32_t failing_percent = 0;
    bool is_full = false, refuses_deletions = false;
    bool lists_no_points = false, joins_backwards = false;
  };
  explicit MemoryStore(Calendar& calendar) : calendar_(calendar) {}

  Task<Status> put(std::string path, std::string content) override;
  Task<Result<std::string>> get(std::string folder, stores::Names names, size_t bytes_max) override;
  Task<Result<std::string>> get_range(std::string path, uint64_t offset, size_t size) override;
  Task<Result<stores::Objects>> list(std::string folder, Depth depth) override;
  Task<Status> remove(std::string folder, stores::Names names) override;

  std::map<std::string, Stored> objects;
  Faults faults;
  int64_t archived_before_s = 0;  // older objects are listed, and cannot be read
  uint64_t downloaded_parts = 0;
  uint64_t steps = 0;  // each operation has one before its effect, and a change one after it

 private:
  Task<Status> step();
  Result<std::string> content_of(const std::string& path) const;  // empty: there is none
  uint64_t below(uint64_t limit) { return calendar_.host.host().random.below(limit); }
  Calendar& calendar_;
};

}  // namespace sp::year
