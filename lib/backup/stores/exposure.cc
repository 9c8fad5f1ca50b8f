#include "backup/stores/exposure.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::stores {

namespace {

constexpr std::string_view first_trial = "A trial of 'sp-backup check'.\n", second_trial = "\n";

// Yields false if the store has denied it.
Task<Result<bool>> is_allowed(Task<Status> change) {
  SP_AWAIT_VALUE(const Status status, std::move(change));
  if (!status.ok() && !is_withheld(status.error())) co_return status.error();
  co_return status.ok();
}

Task<Result<Objects>> objects_named(ObjectStore& store, std::string name) {
  SP_AWAIT(Objects objects, store.list("", ObjectStore::Depth::one_level));
  std::erase_if(objects, [&name](const Object& one) { return !one.name.starts_with(name); });
  co_return objects;
}

bool has_first_trial(const Objects& objects) {
  return std::ranges::count(objects, first_trial.size(), &Object::size_bytes) != 0;
}

}  // namespace

Task<Result<Exposure>> find_exposure(ObjectStore& store, ObjectStore& versions, uint64_t number) {
  const std::string name = fmt::format("check_{:016x}", number);
  const Names only{name};
  Exposure found;
  SP_AWAIT_CHECK(store.put(name, std::string(first_trial)));
  SP_AWAIT(found.overwrites, is_allowed(store.put(name, std::string(second_trial))));
  SP_AWAIT(found.deletes, is_allowed(store.remove("", only)));
  if (!found.overwrites && !found.deletes) co_return found;

  SP_AWAIT(const Objects before, objects_named(versions, name));
  if (!has_first_trial(before)) co_return found;
  Names old;
  for (const Object& object : before) old.push_back(object.name);
  SP_AWAIT(const bool may_delete, is_allowed(versions.remove("", old)));
  SP_AWAIT(const Objects after, objects_named(versions, name));
  const bool is_kept = !may_delete && has_first_trial(after);
  found.versions = is_kept ? Exposure::Versions::kept : Exposure::Versions::deletable;
  co_return found;
}

}  // namespace sp::stores
