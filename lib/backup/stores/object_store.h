// ObjectStore: where backups are kept. The real one runs rclone, and tests have one in memory.
//
// It promises little. A put that fails or is cancelled may leave all of the object, or its
// beginning. What does not exist reads and lists as empty. So callers check all that they get.
// Thread rule: one reactor. It outlives its tasks, and none is done inside the call that starts it.
#pragma once
#include <string>
#include <vector>

#include "platform/base/reason.h"
#include "platform/base/task.h"

namespace sp::stores {

struct Object {
  std::string name;  // below the listed folder; that of a folder ends with '/'
  uint64_t size_bytes = 0;
  int64_t changed_s = 0;
};
using Objects = std::vector<Object>;
using Names = std::vector<std::string>;

// The store works, and does not give this object out: it is archived, or the access is denied.
inline bool is_withheld(const Error& error) {
  return error.code() == Code::unreachable && error.reason() == Reason::forbidden;
}
// It says nothing about other objects.
inline bool is_of_one_object(const Error& error) {
  return error.code() == Code::damaged || is_withheld(error);
}

// By folder, and then by name.
inline bool comes_first_in_get(std::string_view path, std::string_view other) {
  const auto order = [](std::string_view one) {
    const size_t slash = one.rfind('/');
    return std::pair(one.substr(0, slash == std::string_view::npos ? 0 : slash), one);
  };
  return order(path) < order(other);
}

// A folder is "" or ends with '/'. Each failure has Code::unreachable, except Code::damaged for
// an object that cannot be decrypted, or that its disk cannot read.
class ObjectStore {
 public:
  enum class Depth { one_level, all_files };
  virtual ~ObjectStore() = default;

  virtual Task<Status> put(std::string path, std::string content) = 0;
  // The contents of these objects, joined, and cut off after `bytes_max`. The order is that of
  // comes_first_in_get(), but only speed may depend on it. A name may have folders.
  virtual Task<Result<std::string>> get(std::string folder, Names names, size_t bytes_max) = 0;
  // Yields fewer bytes if the object ends before.
  virtual Task<Result<std::string>> get_range(std::string path, uint64_t offset, size_t size) = 0;
  virtual Task<Result<Objects>> list(std::string folder, Depth depth) = 0;
  virtual Task<Status> remove(std::string folder, Names names) = 0;
};

}  // namespace sp::stores
