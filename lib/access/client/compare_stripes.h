// The part of client/compare.h for coded data: the servers of both columns of parity of each band
// hold them against the data, a few stripes with each request. Thread rule: one reactor; callbacks
// run in a later turn.
#pragma once
#include <functional>

#include "access/client/compare.h"

namespace sp::client {

// Adds to `result`. `progress`: some stripes were compared.
[[nodiscard]] std::unique_ptr<Comparing> compare_stripes(io::Host& host, member::Member& member,
                                                         std::shared_ptr<Servers> servers,
                                                         Comparison result,
                                                         std::function<void()> progress,
                                                         Callback<void(Comparison)> done);

}  // namespace sp::client
