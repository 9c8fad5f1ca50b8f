// Joint: several reads of blocks that are answered together. Thread rule: one reactor.
#pragma once
#include <algorithm>
#include <optional>
#include <vector>

#include "storage/store/store.h"

namespace sp::serve {

using BlocksRead = Result<std::vector<store::BlockRead>>;
using ReadDone = Callback<void(BlocksRead)>;

struct Joint {
  std::vector<store::BlockRead> blocks;
  size_t open = 0;
  std::optional<Error> error;
  ReadDone done;

  // One of them, whose first block is the `at`-th of all.
  void end(size_t at, BlocksRead read) {
    if (!read.ok())
      error = read.error();
    else
      std::copy(read->begin(), read->end(), blocks.begin() + static_cast<std::ptrdiff_t>(at));
    if (--open != 0) return;
    if (error)
      done(*error);
    else
      done(std::move(blocks));
  }
};

}  // namespace sp::serve
