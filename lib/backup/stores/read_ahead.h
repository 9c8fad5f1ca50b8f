// ReadAhead: downloads many small objects with one request, because a request costs as much as
// megabytes do. It reports no errors. What it yields is unchecked, and whoever finds that wrong
// reads the object by itself. Thread rule: one reactor, and one get() at a time. The store outlives
// this object, and this object its tasks.
#pragma once
#include <map>

#include "backup/stores/object_store.h"

namespace sp::stores {

constexpr uint64_t small_object_bytes_max = 2U << 20;

class ReadAhead {
 public:
  explicit ReadAhead(ObjectStore& store) : store_(store) {}
  // In the order of the later calls of get(). Large objects are left out.
  void expect(std::string path, uint64_t size_bytes);
  Task<std::string> get(std::string path);  // empty: it has not come with others

 private:
  struct Expected {
    std::string path;
    uint64_t size_bytes = 0;
  };
  Task<> download(std::vector<Expected> batch);

  ObjectStore& store_;
  std::vector<Expected> expected_;
  std::map<std::string, size_t> places_;        // in expected_, by path
  size_t asked_to_ = 0;                         // in expected_
  std::map<std::string, std::string> arrived_;  // of the last request, by path
};

}  // namespace sp::stores
