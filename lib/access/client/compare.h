// Compare: asks every acting copy of every disk set for the digest of all that it holds decided,
// and says where copies differ. Meaningful at rest only: while writes go on, copies are a few
// milliseconds apart, so a set that differs is asked again a few times before it is named. Then
// the parity of each stripe is held against its data (client/compare_stripes.h). Thread rule: one
// reactor; the callback runs in a later turn.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "access/client/volume.h"
#include "cluster/map/map.h"

namespace sp::client {

struct Comparison {
  uint64_t sets = 0, copies = 0, blocks = 0;  // compared; blocks counts one copy of each set
  uint64_t degraded = 0;                      // sets with fewer copies than their template wants
  uint64_t stripes = 0;           // of which both columns of parity were held against the data
  uint64_t stripes_left_out = 0;  // a column is away, lost or damaged
  struct Difference {
    SetId set;
    std::string what;      // "disk 3: 17 blocks, disk 5: 16 blocks", or why a copy does not answer
    bool silent = false;   // only that: the copies that answer are the same
    bool of_band = false;  // `set` is a band
  };
  std::vector<Difference> differences;
};

class Comparing {
 public:
  virtual ~Comparing() = default;  // gives up
  // `progress`: it goes on; stripes take as long as reading them does.
  [[nodiscard]] static std::unique_ptr<Comparing> start(
      io::Host& host, member::Member& member, std::shared_ptr<Servers> servers,
      Callback<void(Comparison)> done, std::function<void()> progress = [] {});
};

}  // namespace sp::client
