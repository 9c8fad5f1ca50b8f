#include "access/vhost/park_linux.h"

#include <sys/ioctl.h>

#include <cerrno>

// A message starts with one byte, its depth, and its first file is the entrance of the park. With a
// depth above 0, its last file is the handle of another park, which holds the rest of the files.

namespace sp::vhost {

Result<Park> Park::create() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
    return os::system_error("create a socket pair", errno);
  return Park(os::Fd(ends[0]), os::Fd(ends[1]));
}

// Removes all messages but `count`, which is 0 or 1. Returns the size of what is left.
size_t Park::keep_last(size_t count) {
  while (true) {
    const ssize_t first = ::recv(handle_.number(), nullptr, 0, MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT);
    int all = 0;
    if (first <= 0 || ::ioctl(handle_.number(), FIONREAD, &all) != 0) return 0;
    if (count == 1 && first == all) return static_cast<size_t>(first);
    ::recv(handle_.number(), nullptr, 0, MSG_DONTWAIT);
  }
}

Status Park::append(Bytes bytes, std::vector<int> files) {
  files.insert(files.begin(), entrance_.number());
  uint8_t depth = 0;
  os::Fd deeper;
  while (files.size() > parcel_files_max) {
    SP_TRY(Park rest, create());
    const auto moved = std::span(files).last(parcel_files_max);
    SP_CHECK(send_parcel(rest.entrance_, struct_bytes(depth), moved));
    files.resize(files.size() - parcel_files_max);
    deeper = std::move(rest.handle_);
    files.push_back(deeper.number());
    ++depth;
  }
  Writer message;
  return send_parcel(entrance_, message.number(depth).raw(bytes).view(), files);
}

Status Park::save(Bytes bytes, std::vector<int> files) {
  Status appended = append(bytes, std::move(files));
  keep_last(appended.ok() ? 1 : 0);
  return appended;
}

Result<Park> Park::load(os::Fd handle, Parcel& content) {
  const Error empty(Code::not_found, "the previous process has saved nothing");
  Park park(std::move(handle), {});
  const size_t size = park.keep_last(1);
  if (size == 0) return empty;
  SP_TRY(Parcel saved, receive_parcel(park.handle_, size, MSG_PEEK | MSG_DONTWAIT));
  for (auto depth = sp::load<uint8_t>(saved.bytes); depth > 0 && !saved.files.empty(); --depth) {
    SP_TRY(Parcel rest, receive_parcel(saved.files.back(), 1, MSG_PEEK | MSG_DONTWAIT));
    saved.files.pop_back();
    for (os::Fd& file : rest.files) saved.files.push_back(std::move(file));
  }
  if (saved.files.empty()) return empty;
  park.entrance_ = std::move(saved.files.front());
  saved.files.erase(saved.files.begin());
  saved.bytes.erase(saved.bytes.begin());
  content = std::move(saved);
  return park;
}

}  // namespace sp::vhost
