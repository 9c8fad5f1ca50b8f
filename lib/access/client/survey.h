// Survey: which objects of a volume or snapshot are worth a look_up(): those that may have content,
// or may have changed since an earlier snapshot. Each disk set is asked for its own, so that what
// did not change costs next to nothing: a pass over a volume of many TiB takes as long as there is
// something to copy. One bit of memory for each object. Thread rule: one reactor; the completion
// never inside the call.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "access/client/inventory.h"

namespace sp::client {

class Survey : public std::enable_shared_from_this<Survey> {
 public:
  // Of the objects from `first` to before `end`. The inventory outlives it.
  Survey(Inventory& inventory, uint32_t first, uint32_t end, VolumeId since);
  // Once. Errors as of Inventory::list; a server that cannot say leaves all objects to look at.
  void run(Callback<void(Status)> done);
  // The first one from there on that has to be looked at; `end` when there is none. After run().
  uint32_t next(uint32_t object) const;

 private:
  void go_on();
  void ask(uint32_t object);
  void take(uint32_t object, Status status, const ObjectList& list);

  Inventory& inventory_;
  uint32_t first_, end_;
  VolumeId since_;
  Callback<void(Status)> done_;
  uint32_t stride_ = 0;     // 0: not known yet
  uint32_t next_set_ = 0;   // whose first object is this one
  uint32_t open_ = 0;       // questions
  bool all_ = false;        // every object is to be looked at
  std::vector<bool> some_;  // from first_ on
  std::optional<Error> error_;
};

}  // namespace sp::client
