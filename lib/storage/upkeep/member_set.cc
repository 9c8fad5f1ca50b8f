#include "storage/upkeep/member_set.h"

namespace sp::upkeep {

namespace {
constexpr size_t nearly_cold_divisor = 16;
constexpr size_t stuck_max = 4096;
constexpr int stuck_rests = 3;  // of the coder's longest
}  // namespace

const map::Band* MemberSet::band() const {
  const map::Coding* const row = coding();
  if (row == nullptr) return nullptr;
  return map::band_of(context().map(), map::column_of_set(id(), row->data).band);
}

void MemberSet::ordered(const wire::CopyRecord& record) {
  if (coding() != nullptr)
    recent_.add(record.object, record.block_count, record.version, decided_to());
  else if (!recent_.is_empty())
    recent_ = {};
}

bool MemberSet::is_quiet(ObjectId object) const {
  const Version quiet_to = pace_.quiet_to(id(), decided_to());
  const std::optional<uint32_t> recent = recent_.blocks_after(object, quiet_to);
  if (disk().store->changed(object) <= quiet_to) return true;
  return recent && *recent > 0 && *recent * nearly_cold_divisor <= content().plain(object).count();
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
