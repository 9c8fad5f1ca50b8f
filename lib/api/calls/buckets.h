// The calls of the key-value store.
#pragma once
#include "api/call.h"

namespace sp::api {

struct Bucket {
  std::string name{};
  uint64_t version = 0;
  std::map<std::string, std::string> pairs{};
  void fields(Schema& v) {
    v("name", name);
    v("version", version);
    v("pairs", pairs);
  }
};

struct BucketList {
  static constexpr CallInfo call{"GET", "KV/List/{bucket}", "List all keys and values in a bucket.",
                                 needs(Role::viewer)};
  using Answer = Bucket;
  std::string bucket{};
  void fields(Schema& v) { v.path(bucket); }
};

struct BucketCreate {
  static constexpr CallInfo call{"POST", "KV/Create/{bucket}", "Create a bucket.",
                                 needs(Role::volumes)};
  std::string bucket{};
  void fields(Schema& v) { v.path(bucket, as::bucket); }
};

struct BucketDelete {
  static constexpr CallInfo call{"POST", "KV/Delete/{bucket}", "Delete a bucket.",
                                 needs(Role::volumes)};
  std::string bucket{};
  void fields(Schema& v) { v.path(bucket, as::bucket); }
};

struct BucketSet {
  static constexpr CallInfo call{"POST", "KV/Set/{bucket}", "Set keys in a bucket.",
                                 needs(Role::volumes)};
  std::string bucket{};
  Deferred<std::map<std::string, std::string>> set{};  // an empty value deletes its key
  std::optional<uint64_t> run_if_version_is{};
  void fields(Schema& v) {
    v.path(bucket, as::bucket);
    v("runIfVersionIs", run_if_version_is, as::range(0, INT64_MAX));
    v("set", set);
  }
};

}  // namespace sp::api
