#include "storage/upkeep/member_set.h"

namespace sp::upkeep {

namespace {
constexpr size_t stuck_max = 4096;
constexpr int stuck_rests = 3;  // of the coder's longest
}  // namespace

const map::Band* MemberSet::band() const {
  const map::Coding* const row = coding();
  if (row == nullptr) return nullptr;
  return map::band_of(context().map(), map::column_of_set(id(), row->data).band);
}

bool MemberSet::is_quiet(ObjectId object) const {
  return disk().store->changed(object) <= pace_.quiet_to(id(), decided_to());
}

void MemberSet::stick(ObjectId object) {
  const io::Instant now = context().now();
  std::erase_if(stuck_until_, [now](const auto& entry) { return entry.second <= now; });
  if (stuck_until_.size() < stuck_max)
    stuck_until_[object] = now + stuck_rests * context().tuning.coder_rest_max;
}

bool MemberSet::is_stuck(ObjectId object) const {
  const auto found = stuck_until_.find(object);
  return found != stuck_until_.end() && context().now() < found->second;
}

ServiceId leader_of(Context& context, SetId set) {
  const map::DiskSet* const row = context.row(set);
  return row == nullptr || row->acting.empty() ? ServiceId()
                                               : context.place(row->acting.front()).server;
}

}  // namespace sp::upkeep
