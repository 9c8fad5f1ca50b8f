#include "storage/serve/block_source.h"

#include <algorithm>

#include "platform/base/checksum.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"

namespace sp::serve {

store::BlockSet BlockSource::present(ObjectId object, uint16_t first, uint16_t count) const {
  store::BlockSet blocks;
  disk_.store->add_present(object, first, count, blocks);
  if (!undecided_) return blocks;
  for (const wire::CopyRecord& record : *undecided_) {
    if (record.object != object) continue;
    const size_t end = std::min<size_t>(first + count, record.first_block + record.block_count);
    for (size_t block = std::max(first, record.first_block); block < end; ++block)
      blocks.set(block, !record.discard);
  }
  return blocks;
}

const wire::CopyRecord* BlockSource::newest_record(ObjectId object, uint32_t block) const {
  const auto found =
      std::find_if(undecided_->rbegin(), undecided_->rend(), [&](const wire::CopyRecord& record) {
        return record.object == object && block - record.first_block < record.block_count;
      });
  return found == undecided_->rend() ? nullptr : &*found;
}

void BlockSource::read(ObjectId object, uint16_t first, uint16_t count, MutableBytes into,
                       bool careful, bool compare, ReadDone done) const {
  if (!undecided_)
    return read_decided(object, first, count, into, careful, compare, std::move(done));
  const auto joint =
      std::make_shared<Joint>(Joint{std::vector<store::BlockRead>(count), 0, {}, std::move(done)});
  for (size_t at = 0, to = 0; at < count; at = to) {
    const auto block = static_cast<uint16_t>(first + at);
    const wire::CopyRecord* const record = newest_record(object, block);
    to = at + 1;
    while (to < count && newest_record(object, static_cast<uint32_t>(first + to)) == record) ++to;
    const MutableBytes run =
        into.subspan(at * limits::block_bytes, (to - at) * limits::block_bytes);
    const auto ended = [joint, at](BlocksRead read) { joint->end(at, std::move(read)); };
    ++joint->open;
    if (record != nullptr)
      read_record(*record, block, run, ended);
    else
      read_decided(object, block, static_cast<uint16_t>(to - at), run, careful, compare, ended);
  }
}

void BlockSource::read_decided(ObjectId object, uint16_t first, uint16_t count, MutableBytes into,
                               bool careful, bool compare, ReadDone done) const {
  if (!careful) return disk_.store->read_by_sums(object, first, count, into, std::move(done));
  if (!undecided_)
    return careful_read(context_, disk_, set_, object, first, count, into, compare, nullptr,
                        std::move(done));
  const auto lost = std::make_shared<LostBlocks>();
  lost->wait_for_absent = lost->wait_for_leaving = false;
  auto ended = [lost, object, box = std::make_unique<ReadDone>(std::move(done))](BlocksRead read) {
    if (!read.ok() || lost->blocks.empty()) return box->call_once(std::move(read));
    box->call_once(Error(Code::damaged, block_text(object, lost->blocks.front()) +
                                            " is damaged, and its other copies are offline"));
  };
  careful_read(context_, disk_, set_, object, first, count, into, compare, lost, std::move(ended));
}

// Code::not_found: the record has not reached the store yet, or was decided meanwhile.
void BlockSource::read_record(const wire::CopyRecord& record, uint16_t first, MutableBytes into,
                              ReadDone done) const {
  auto box = std::make_unique<ReadDone>(std::move(done));
  const size_t count = into.size() / limits::block_bytes;
  if (record.discard) {
    std::ranges::fill(into, std::byte{});
    const store::BlockRead zeros{{}, crc64(into.first(limits::block_bytes))};
    return context_.host.reactor.post(
        [zeros, count, box = std::move(box)] { box->call_once(std::vector(count, zeros)); });
  }
  const size_t skipped = size_t{first} - record.first_block;
  auto ended = [version = record.version, count, into, box = std::move(box)](
                   const Result<Buffer>& data, const std::vector<uint64_t>& crcs) {
    if (!data.ok()) return box->call_once(data.error());
    std::ranges::copy(data->bytes(), into.begin());
    std::vector<store::BlockRead> blocks(count);
    for (size_t i = 0; i < count; ++i) blocks[i] = {version, crcs.at(i)};
    box->call_once(std::move(blocks));
  };
  disk_.store->read_undecided(set_, record.version, skipped, count, std::move(ended));
}

}  // namespace sp::serve
