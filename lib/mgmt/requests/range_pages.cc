#include "mgmt/requests/range_pages.h"

#include <algorithm>
#include <deque>

#include "access/client/survey.h"

namespace sp::mgmt {

namespace {

constexpr size_t look_ups_open_max = 32;

using ChangedBlocks = Task<Result<client::BlockSet>>;

ChangedBlocks changed_blocks_of(client::Inventory& inventory, uint32_t object, VolumeId since) {
  return ChangedBlocks::from_callback([&](auto done) {
    const auto blocks = std::make_shared<client::ObjectBlocks>();
    inventory.look_up(object, since, *blocks, [blocks, done](Status status) {
      if (!status.ok()) return done(std::move(status).error());
      done(blocks->changed);
    });
  });
}

Task<Status> run_survey(client::Survey& survey) {
  return Task<Status>::from_callback([&](auto done) { survey.run(done); });
}

// Advances the page to the end of the object, or to `end` if that comes first.
void add_object_ranges(api::SnapshotRanges& page, uint32_t object, const client::BlockSet& blocks,
                       uint64_t end) {
  const uint64_t begin = uint64_t{object} * limits::object_bytes;
  end = std::min<uint64_t>(end, begin + limits::object_bytes);
  for (uint64_t at = std::max(begin, page.next); at < end; at += limits::block_bytes) {
    if (!blocks.test((at - begin) / limits::block_bytes)) continue;
    if (page.ranges.empty() || page.ranges.back().offset + page.ranges.back().size != at)
      page.ranges.push_back({at, 0});
    page.ranges.back().size += limits::block_bytes;
  }
  page.next = end;
}

}  // namespace

Task<Status> fill_range_page(client::Inventory& inventory, RangeQuery query,
                             api::SnapshotRanges& page) {
  // To the servers, each block behind the end of the other snapshot has changed. So a page stops at
  // that end, and the pages behind it compare with nothing.
  const VolumeId since = page.next < query.since_bytes ? query.since : 0;
  const auto first = static_cast<uint32_t>(page.next / limits::object_bytes);
  uint64_t end = std::min(page.size, (uint64_t{first} + query.objects_max) * limits::object_bytes);
  if (since != 0) end = std::min(end, query.since_bytes);
  const auto behind = static_cast<uint32_t>((end - 1) / limits::object_bytes + 1);

  const auto survey = std::make_shared<client::Survey>(inventory, first, behind, since);
  SP_AWAIT_CHECK(run_survey(*survey));
  std::deque<ChangedBlocks> open;
  uint32_t to_ask = survey->next(first);
  for (uint32_t object = to_ask; object < behind; object = survey->next(object + 1)) {
    for (; to_ask < behind && open.size() < look_ups_open_max; to_ask = survey->next(to_ask + 1))
      open.push_back(changed_blocks_of(inventory, to_ask, since));
    ChangedBlocks oldest = std::move(open.front());
    open.pop_front();
    SP_AWAIT(const client::BlockSet blocks, std::move(oldest));
    add_object_ranges(page, object, blocks, end);
    if (page.ranges.size() >= query.ranges_enough) co_return {};
  }
  page.next = end;
  co_return {};
}

}  // namespace sp::mgmt
