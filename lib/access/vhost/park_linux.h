// Park: keeps bytes and any number of open files for a successor of this process.
//
// They lie as one message in the queue of a socket pair. Another process holds one end of the pair,
// the handle. save() appends the new message before it removes the old one, and load() takes the
// newest and removes it never. So this process may be killed at any moment. Thread rule: one
// thread.
#pragma once
#include <vector>

#include "access/vhost/parcel_linux.h"

namespace sp::vhost {

class Park {
 public:
  static Result<Park> create();
  // `content` receives what was saved last. An error: nothing was saved, or the last save failed.
  static Result<Park> load(os::Fd handle, Parcel& content);

  const os::Fd& handle() const { return handle_; }
  // After an error the park is empty: a successor must not continue from an older state.
  Status save(Bytes bytes, std::vector<int> files);
  void clear() { keep_last(0); }

 private:
  Park(os::Fd handle, os::Fd entrance)
      : handle_(std::move(handle)), entrance_(std::move(entrance)) {}
  Status append(Bytes bytes, std::vector<int> files);
  size_t keep_last(size_t count);

  os::Fd handle_, entrance_;
};

}  // namespace sp::vhost
