// Exposure: whether the credentials of a store can destroy its objects. Providers describe rights
// in many ways, so the check tries it, on one small object of its own. Only a denial counts as
// protection. Thread rule: one reactor.
#pragma once
#include "backup/stores/object_store.h"

namespace sp::stores {

struct Exposure {
  enum class Versions { none, deletable, kept };  // what was there before a change
  bool overwrites = false, deletes = false;
  Versions versions = Versions::none;
  bool destroys() const { return (overwrites || deletes) && versions != Versions::kept; }
};

// `versions`: the same store, in which each old version is an object whose name begins like the
// original. `number`: random. The object stays if the store does not let it go.
Task<Result<Exposure>> find_exposure(ObjectStore& store, ObjectStore& versions, uint64_t number);

}  // namespace sp::stores
