#include "storage/store/reclaimer.h"

#include <algorithm>
#include <utility>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "platform/io/buggify.h"
#include "storage/store/bounds.h"
#include "storage/store/record_views.h"

namespace sp::store {

Reclaimer::Reclaimer(ReclaimedLog& log, const Parts& parts)
    : log_(log),
      host_(parts.host),
      disk_(parts.disk),
      layout_(parts.layout),
      options_(parts.options),
      state_(parts.state),
      loader_(parts.loader),
      builder_(parts.builder),
      log_pages_(disk::log_page_count(layout_)),
      home_images_(Buffer::allocate(
          std::min<size_t>(options_.home_batch_pages, state_.table().page_count()) * page_bytes)) {}

void Reclaimer::give_up_checkpoints(std::vector<Store::Done>& calls) {
  for (auto* const list : {&checkpoints_waiting_, &checkpoints_active_})
    for (Store::Done& done : std::exchange(*list, {})) calls.push_back(std::move(done));
}

bool Reclaimer::begin_if_due() {
  if (step_ != Step::idle || log_.has_failed()) return false;
  if (!checkpoints_waiting_.empty()) {
    target_ = log_.next_lsn();
    checkpoints_active_ = std::move(checkpoints_waiting_);
    checkpoints_waiting_.clear();
  } else if (log_.log_used() > log_pages_ / 2 ||
             (log_.log_used() > 8 && SP_BUGGIFY(store_reclaim_early, host_))) {
    constexpr uint64_t step_pages_max = (128 << 20) / page_bytes;  // else it takes long pauses
    const uint64_t step = std::clamp<uint64_t>(log_pages_ / 8, 1, step_pages_max);
    target_ = std::min(log_.next_lsn(), tail_ + step);
  } else if (state_.table().pages().wants_relief() && !state_.table().pages().relief(1).empty()) {
    SP_PROBE(store_table_pages_relieved);
    target_ = tail_;  // nothing leaves the log
    relief_ = true;
  } else {
    return false;
  }
  step_ = Step::logging;
  homes_from_ = 0;
  step_begins_ = true;
  return true;
}

bool Reclaimer::is_urgent() const {
  return log_.log_used() > log_pages_ * 3 / 4 || !checkpoints_active_.empty();
}

void Reclaimer::collect(uint32_t pages_limit) {
  if (!is_urgent()) pages_limit = std::min(pages_limit, builder_.pages() + gentle_reclaim_pages);
  if (collect_sets(pages_limit) && collect_tombstones(pages_limit)) collect_homes(pages_limit);
}

bool Reclaimer::collect_operations(SetId id, SetState& set, uint32_t pages_limit) {
  for (;;) {
    const auto due = set.operations.logged_before(target_, entries_per_record);
    if (due.empty()) return true;
    const size_t bytes =
        sizeof(RecordHeader) + sizeof(SetVersionBody) + due.size() * sizeof(OperationEntry);
    if (builder_.pages_with(1, bytes) > pages_limit) return false;
    std::vector<OperationEntry> entries;
    for (const KnownOperation* known : due)
      entries.push_back(
          {known->version.packed(), known->id.number, known->id.generation, known->id.client, 0});
    const SetVersionBody head{0, id.packed(), static_cast<uint32_t>(entries.size())};
    const uint64_t lsn = builder_.append(RecordKind::operations, 0,
                                         {struct_bytes(head), std::as_bytes(std::span(entries))});
    set.operations.logged_again(due, lsn);
  }
}

bool Reclaimer::collect_sets(uint32_t pages_limit) {
  for (auto& [id, set] : state_.sets()) {
    for (auto* writes : {&set.dropping, &set.undecided}) {
      for (Undecided& write : *writes) {
        if (write.lsn >= target_) continue;
        if (SP_PLANTED_BUG(store_undecided_leave_with_log)) {
          write.lsn = target_;
          continue;
        }
        SP_PROBE(store_undecided_said_again);
        if (!log_.log_again(write.record, write.slots, pages_limit, write.lsn)) return false;
        write.overtaken = false;
        const WriteRecord& record = write.record;
        state_.overtake(id, record.object, record.first_block, record.block_count, record.version);
      }
    }
    if (set.record && set.record_lsn < target_) {
      const SetBody body = set_body_of(*set.record);
      if (builder_.pages_with(1, sizeof(RecordHeader) + sizeof body) > pages_limit) return false;
      set.record_lsn = builder_.append(RecordKind::set, 0, {struct_bytes(body)});
    }
    if (!set.decided.is_zero() && set.decided_lsn < target_) {
      const SetVersionBody body{set.decided.packed(), id.packed(), 0};
      if (builder_.pages_with(1, sizeof(RecordHeader) + sizeof body) > pages_limit) return false;
      set.decided_lsn = builder_.append(RecordKind::decide, 0, {struct_bytes(body)});
    }
    if (!collect_operations(id, set, pages_limit)) return false;
  }
  return true;
}

bool Reclaimer::collect_tombstones(uint32_t pages_limit) {
  while (!state_.tombstones().empty() && state_.tombstones().begin()->first < target_) {
    Object& object = *state_.find(state_.tombstones().begin()->second);
    if (SP_PLANTED_BUG(store_tombstones_leave_with_log)) {
      state_.set_tombstone_lsn(object, target_);
      continue;
    }
    SP_PROBE(store_tombstone_said_again);
    std::vector<RangeEntry> entries;
    for (const DiscardRange& range : object.ranges())
      entries.push_back({range.version.packed(), range.first, range.count, 0});
    ObjectBody head{object.floor().packed(), object.set.packed(), object.id.volume, object.id.index,
                    0};
    const size_t records = entries.size() / ranges_per_record + 1;
    const size_t bytes = sizeof(RecordHeader) + sizeof head +
                         std::min(entries.size(), ranges_per_record) * sizeof(RangeEntry);
    if (builder_.pages_with(records, bytes) > pages_limit) return false;
    uint64_t first_lsn = 0;
    for (size_t at = 0; first_lsn == 0 || at < entries.size(); at += head.count) {
      head.count = static_cast<uint32_t>(std::min(ranges_per_record, entries.size() - at));
      const uint64_t lsn = builder_.append(
          RecordKind::tombstone, 0,
          {struct_bytes(head), std::as_bytes(std::span(entries).subspan(at, head.count))});
      if (first_lsn == 0) first_lsn = lsn;
    }
    state_.set_tombstone_lsn(object, first_lsn);
  }
  return true;
}

bool Reclaimer::collect_homes(uint32_t pages_limit) {
  SlotTable& table = state_.table();
  struct Item {
    uint32_t page;
    bool opens;
  };
  std::vector<Item> items;
  std::vector<HomeEntry> entries;
  const size_t fit = size_t{pages_limit} * entries_per_record;  // more than do
  const auto open = [&](uint32_t page, uint64_t since) {
    if (table.state(page).intent_open) return true;
    items.push_back({page, true});
    entries.push_back({table.next_sequence(page), since, page, 0});
    return items.size() < fit;
  };
  table.dirty().for_each_before(target_, open, homes_from_);
  const size_t changed = items.size();
  const bool all_changed = changed < fit;
  if (all_changed) {
    table.intents().for_each_before(target_, [&](uint32_t page, uint64_t) {
      const auto state = table.state(page);
      if (state.intent_open || (state.dirty_since != 0 && state.dirty_since < target_)) return true;
      items.push_back({page, false});
      entries.push_back({state.sequence, home_complete, page, 0});
      return items.size() < fit;
    });
  }
  const bool all = items.size() < fit;
  if (std::exchange(relief_, false))
    for (const uint32_t page : table.pages().relief(std::min(relief_pages_max, fit)))
      if (const uint64_t since = table.state(page).dirty_since; since >= target_) open(page, since);
  for (size_t at = 0; at < items.size();) {
    const size_t count = std::min(entries_per_record, items.size() - at);
    if (builder_.pages_with(1, sizeof(RecordHeader) + count * sizeof(HomeEntry)) > pages_limit)
      return false;
    // What an opening found unfinished is finished by the first reclaim after it.
    const bool tells =
        std::exchange(step_begins_, false) && homes_are_told_ && log_.can_save_index();
    const uint64_t lsn = builder_.append(RecordKind::homes, tells ? flag_homes_before_done : 0,
                                         {std::as_bytes(std::span(entries).subspan(at, count))});
    for (size_t i = at; i < at + count; i++) {
      table.set_intent(items[i].page, lsn, items[i].opens);
      if (items[i].opens) pages_.push_back(items[i].page);
      if (i < changed) homes_from_ = items[i].page + 1;
    }
    at += count;
  }
  if (all_changed) homes_from_ = table.page_count();
  return all;
}

// Whether something still needs log pages below lsn, apart from table pages whose images are
// announced.
bool Reclaimer::anything_before(uint64_t lsn) {
  const SlotTable& table = state_.table();
  if (homes_from_ < table.page_count()) return true;
  // What was written before and is committed only now may have changed a page that was passed.
  table.dirty().for_each_before(lsn, [&](uint32_t page, uint64_t) {
    if (!table.state(page).intent_open) homes_from_ = page;
    return table.state(page).intent_open;
  });
  if (homes_from_ < table.page_count() || table.intents().any_before(lsn)) return true;
  if (const uint64_t removal = log_.removal_lsn(); removal != 0 && removal < lsn) return true;
  if (!state_.tombstones().empty() && state_.tombstones().begin()->first < lsn) return true;
  for (const Commit& commit : state_.commits())
    if (commit.lsn < lsn) return true;
  for (const SayAgain& write : state_.say_again())
    if (write.lsn < lsn) return true;
  for (const auto& [id, set] : state_.sets()) {
    if (set.record && set.record_lsn < lsn) return true;
    if (!set.decided.is_zero() && set.decided_lsn < lsn) return true;
    const auto older = [lsn](const auto& item) { return item.lsn < lsn; };
    if (std::any_of(set.undecided.begin(), set.undecided.end(), older)) return true;
    if (std::any_of(set.dropping.begin(), set.dropping.end(), older)) return true;
    if (set.operations.any_logged_before(lsn)) return true;
  }
  return false;
}

std::vector<Store::Done> Reclaimer::round_durable(uint64_t published_tail) {
  if (step_ == Step::logging) {
    if (anything_before(target_)) return {};  // another round follows
    std::sort(pages_.begin(), pages_.end());
    step_ = Step::homes;
    pages_at_ = 0;
    blocks_since_homes_ = 0;
    write_homes_soon();
  } else if (step_ == Step::publishing && published_tail >= target_) {
    step_ = Step::idle;
    return std::exchange(checkpoints_active_, {});
  }
  return {};
}

// One batch a turn, after the calls of that turn. Each block that was written may have changed a
// page, and the batch makes up for that.
void Reclaimer::write_homes_soon() {
  host_.reactor.post_last(lifetime_.guard([this] {
    if (log_.has_failed()) return;
    const uint64_t gentle = gentle_home_pages + std::exchange(blocks_since_homes_, 0);
    home_batch_ = std::min<uint64_t>(options_.home_batch_pages, is_urgent() ? UINT64_MAX : gentle);
    write_homes();
  }));
}

void Reclaimer::write_homes() {
  SlotTable& table = state_.table();
  const size_t end = std::min(pages_.size(), pages_at_ + home_batch_);
  const auto step = [this](Status status) { homes_step(std::move(status)); };
  if (pages_at_ == end) {
    is_flushing_ = true;
    if (SP_PLANTED_BUG(store_moves_tail_unflushed)) {
      host_.reactor.post(lifetime_.guard([this] { homes_step(Status{}); }));
      return;
    }
    disk_.flush(step);
    return;
  }
  const std::span batch = std::span(pages_).subspan(pages_at_, end - pages_at_);
  if (!std::all_of(batch.begin(), batch.end(),
                   [this](uint32_t page) { return loader_.is_here(page); })) {
    loader_.load(disk_, batch, [this](Result<PagePins> loaded) {
      if (log_.has_failed()) return;
      if (!loaded.ok()) return log_.fail(std::move(loaded).error());
      images_pins_.push_back(std::move(loaded).value());
      write_homes();
    });
    return;
  }
  for (size_t i = pages_at_; i < end; i++)
    table.take_image(
        pages_[i], home_images_.mutable_bytes().subspan((i - pages_at_) * page_bytes, page_bytes));
  images_pins_.clear();
  table.pages().trim();
  const auto offset_of = [&](size_t i) {
    return table_home_offset(layout_, pages_[i], table.state(pages_[i]).sequence);
  };
  writes_open_ = 1;
  const size_t first = pages_at_;
  pages_at_ = end;
  for (size_t i = first; i < end;) {
    size_t run = 1;
    while (i + run < end && offset_of(i + run) == offset_of(i) + run * page_bytes) run++;
    writes_open_++;
    bytes_written_ += run * page_bytes;
    disk_.write(offset_of(i),
                home_images_.bytes().subspan((i - first) * page_bytes, run * page_bytes), step);
    i += run;
  }
  writes_open_--;
}

void Reclaimer::homes_step(Status status) {
  if (log_.has_failed()) return;
  if (!status.ok()) {
    log_.fail(std::move(status).error().with("writing table pages"));
    return;
  }
  if (!is_flushing_) {
    if (--writes_open_ == 0) write_homes_soon();
    return;
  }
  is_flushing_ = false;
  for (const uint32_t page : pages_) state_.table().home_written(page);
  pages_.clear();
  homes_are_told_ = homes_are_told_ || target_ > tail_;
  tail_ = std::max(tail_, target_);
  step_ = Step::publishing;
  log_.publish_tail();
}

}  // namespace sp::store
