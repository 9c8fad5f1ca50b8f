// ByteSource and ByteSink: a pipe or file as streams are read from and written to it. Descriptors:
// fd_stream_linux.h; memory in tests.
//
// One call at a time; completions run in a later turn; memory given must stay valid until then.
// Thread rule: one reactor.
#pragma once
#include <cstdint>

#include "platform/base/bytes.h"
#include "platform/base/callback.h"
#include "platform/base/result.h"

namespace sp::replicate {

class ByteSource {
 public:
  virtual ~ByteSource() = default;
  // At least one byte, or 0 at the end.
  virtual void read(MutableBytes into, Callback<void(Result<size_t>)> done) = 0;
  // Goes over a hole of a file that begins here: how many bytes, which are zeros; 0: there is none,
  // as far as is known.
  virtual uint64_t skip_hole() { return 0; }
};

class ByteSink {
 public:
  virtual ~ByteSink() = default;
  // `head`, then `body`. Code::closed when nobody reads any more.
  virtual void write(Bytes head, Bytes body, Callback<void(Status)> done) = 0;
  // As many zeros: a hole where that can be.
  virtual void write_zeros(uint64_t size, Callback<void(Status)> done) = 0;
  // Nothing follows. It is where it is to be, as far as the kernel says.
  virtual void finish(Callback<void(Status)> done) = 0;
};

}  // namespace sp::replicate
