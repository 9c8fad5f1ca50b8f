// NbdExtents: what a range of an export consists of, data and holes in turns, as base:allocation
// tells it: from the inventory of the device, without reading. It answers for the beginning of the
// range at least, and for as much of the rest as is known soon and fits into a reply; clients ask
// for what is missing. Where the servers cannot say, all is data.
//
// What was written before the question is data in the answer. Internal to lib/access/attach. The
// owner keeps it until it is done, or the device has gone. Thread rule: the reactor's.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "access/client/inventory.h"
#include "access/client/survey.h"
#include "platform/base/callback.h"

namespace sp::attach {

struct NbdExtent {
  uint64_t size = 0;
  bool hole = false;
};

class NbdExtents {
 public:
  using Done = Callback<void(Result<std::vector<NbdExtent>>)>;
  static constexpr size_t extents_max = 1024;

  // The range is not empty and inside the device. With `one` only the first extent is wanted.
  NbdExtents(client::Inventory& inventory, uint64_t offset, uint64_t size, bool one);
  // Once. `done` never inside the call; the last thing that happens here.
  void run(Done done);

 private:
  static constexpr size_t look_ups_max = 32;     // at a time
  static constexpr uint32_t objects_max = 1024;  // looked up for one answer
  static constexpr uint32_t objects_few = 8;     // as quickly looked up as surveyed

  void go_on();
  void survey();
  void look_up();
  void take_looked_up();
  void add(uint64_t end, bool hole);  // from where the extents end so far
  bool is_enough() const;
  void failed(Error error);
  void finish();

  client::Inventory& inventory_;
  const uint64_t end_;
  const bool one_;
  Done done_;
  uint64_t at_;  // known up to here
  std::vector<NbdExtent> extents_;
  std::shared_ptr<client::Survey> survey_;
  bool surveyed_ = false;
  uint32_t looked_up_ = 0;  // objects, so far
  // Under way: objects in a row.
  std::array<client::ObjectBlocks, look_ups_max> blocks_;
  uint32_t first_ = 0, count_ = 0, open_ = 0;
  std::optional<Error> error_;
};

}  // namespace sp::attach
