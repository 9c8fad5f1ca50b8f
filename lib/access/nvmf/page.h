// Page: a structure that the specifications give as a table of byte offsets, while it is filled.
// It begins as zeros. A plain value.
#pragma once
#include <vector>

#include "platform/base/assert.h"
#include "platform/base/bytes.h"

namespace sp::nvmf {

class Page {
 public:
  explicit Page(size_t size = 0) : bytes_(size) {}

  template <class T>
  void put(size_t offset, std::type_identity_t<T> value) {
    put_bytes(offset, struct_bytes(value));
  }
  void put_bytes(size_t offset, Bytes bytes) {
    SP_ASSERT_OP(offset + bytes.size(), <=, bytes_.size());
    std::ranges::copy(bytes, bytes_.data() + offset);
  }
  // Cut, or filled up with spaces.
  void put_text(size_t offset, size_t size, std::string text) {
    text.resize(size, ' ');
    put_bytes(offset, as_bytes(text));
  }
  // Where the new zeros begin.
  size_t grow(size_t more) {
    bytes_.resize(bytes_.size() + more);
    return bytes_.size() - more;
  }
  Bytes bytes() const { return bytes_; }
  bool operator==(const Page&) const = default;

 private:
  std::vector<std::byte> bytes_;
};

// The caller has checked the size.
template <class T>
T field_at(Bytes bytes, size_t offset) {
  return load<T>(bytes.subspan(offset));
}

}  // namespace sp::nvmf
