// How a store with damaged metadata becomes an intact one (store/damage.h). Its state is corrected
// in memory, and a checkpoint writes that.
#include <algorithm>

#include "platform/base/planted.h"
#include "storage/store/store_impl.h"

namespace sp::store {

void State::regroup(const std::function<SetId(SetId, ObjectId)>& set_for) {
  std::vector<Undecided> writes;
  for (auto& [id, state] : sets_) {
    move_objects(id, [&, from = id](ObjectId object) { return set_for(from, object); });
    for (Undecided& write : std::exchange(state.undecided, {})) writes.push_back(std::move(write));
  }
  std::ranges::stable_sort(writes, {}, [](const Undecided& one) { return one.record.version; });
  for (Undecided& write : writes) {
    write.record.set = write.owner->set;
    set(write.record.set).undecided.push_back(std::move(write));
  }
}

namespace {

Version newest_ordered(const SetState& set) {
  Version newest;
  for (const Object& object : set.objects) newest = std::max(newest, object.changed);
  for (const Undecided& write : set.undecided)
    if (!is_early(write.record.version)) newest = std::max(newest, write.record.version);
  return newest;
}

// If the record of a drop was lost, writes that were never decided have left tombstones and
// operations. These would keep right blocks out, and answer retries of clients.
void correct_sets(State& state, const Rewrite& how, uint64_t tail) {
  state.regroup(how.set_of);
  for (const SetId id : how.sets) state.set(id);
  for (auto& [id, set] : state.sets()) {
    state.decide(id, std::max(set.decided, how.decides_all(id) ? newest_ordered(set) : Version()));
    if (!how.decides_all(id)) state.forget(id, Version::from_packed(UINT64_MAX));
    set.operations.clear();
    state.put_set(how.record_of(set.record.value_or(SetRecord{.set = id})), tail);
  }
  state.say_again().clear();
}

void correct_table(SlotTable& table, const Damage& damage, uint64_t tail) {
  for (const Damage::Page& page : damage.lost_pages) {
    SP_ASSERT(!table.is_bit_page(page.number));
    table.pages().pin(page.number);  // it cannot be read again
    if (!table.pages().is_whole(page.number)) table.pages().fill(page.number, {});
    table.load_page_state(page.number, page.sequence, tail);
    table.mark_dirty(page.number, tail);
  }
  if (table.uses_owned_bits())
    for (uint32_t page = table.table_page_count(); page < table.page_count(); ++page)
      table.mark_dirty(page, tail);
  table.rebuild_free();
}

}  // namespace

void StoreImpl::rewrite(const Rewrite& how, io::DiskDone done) {
  SP_ASSERT(damage_ && options_.verify_only && options_.tolerates == Tolerance::all);
  LogPosition position = recovered_;
  correct_sets(state_, how, position.tail_lsn);
  correct_table(state_.table(), *damage_, position.tail_lsn);
  // The first round names a session before it that never was. So the log is damaged, whatever was
  // wrong before, until the checkpoint has freed all older pages.
  if (!SP_PLANTED_BUG(store_rewrite_hides_damage)) ++position.session;
  options_.verify_only = false;
  const auto end = [this, call = std::make_shared<io::DiskDone>(std::move(done))](Status status) {
    options_.verify_only = true;
    discarder_.stop();
    call->call_once(std::move(status));
  };
  const auto started = [this, end](Status status) {
    if (!status.ok()) return end(std::move(status));
    checkpoint(end);
  };
  // Table pages that were read may still be in a volatile cache.
  disk_->flush([this, started, from = std::make_shared<LogPosition>(position)](Status status) {
    if (!status.ok()) return started(std::move(status));
    start(*from, started, nullptr);
  });
}

void rewrite(Store& store, const Rewrite& how, io::DiskDone done) {
  static_cast<StoreImpl&>(store).rewrite(how, std::move(done));
}

}  // namespace sp::store
