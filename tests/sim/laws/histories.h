// The histories of a volume, for law 2. Each ends with the same kind of content: the volume "db" of
// the template "law" has data in all its objects, and no other volume or snapshot can read that.
// Thread rule: the world's.
#pragma once
#include <map>
#include <span>
#include <string>

#include "sim/laws/law.h"
#include "sim/workload/visitor.h"

namespace sp::sim::laws {

// The user of one volume at a time, who knows what "db" must hold.
class Author {
 public:
  static constexpr uint32_t objects = 8;  // one for each disk set
  static constexpr uint32_t blocks = 64;  // with data, at the start of each object

  explicit Author(Case& one_) : one(one_), visitor(one.cluster, 0, one.advance()) {}
  static uint64_t block_at(uint32_t object, uint32_t block) {
    return uint64_t{object} * limits::blocks_per_object + block;
  }

  Status call(const std::string& path, const std::string& json = "");
  Status create(const std::string& volume, const std::string& template_name = "law",
                uint32_t object_count = objects);
  Status snapshot(const std::string& volume, const std::string& name);
  Status clone(const std::string& snapshot, const std::string& name);
  Status purge_snapshot(const std::string& name);

  Status open(const std::string& volume, client::Writer writer = client::Writer::host);
  Status close();
  Status write(uint64_t first, uint32_t count);
  Status write_each(uint32_t count, uint32_t object_count = objects);  // at the start of objects
  Status discard_each(uint32_t count);
  Status begin(const std::string& volume, const std::string& template_name = "law");  // with data
  Status verify();

  Case& one;
  Visitor visitor;
  std::map<uint64_t, uint64_t> stamps;  // by block; 0: discarded

 private:
  uint64_t stamp_last_ = 0;
  bool is_open_ = false;
};

struct History {
  const char* name;
  Status (*live)(Author& author);  // "db" is open afterwards
};
std::span<const History> histories();

}  // namespace sp::sim::laws
