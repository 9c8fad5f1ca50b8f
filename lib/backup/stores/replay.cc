#include "backup/stores/replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/io/waits.h"

namespace sp::stores {

namespace {

constexpr size_t gets_ahead = 2;
constexpr uint64_t bytes_per_turn = 1U << 20;

struct ReplayStep {
  size_t link;
  const StoredSnapshot* snapshot;
  size_t index;    // of the part
  uint64_t limit;  // the volume was later cut off here
  const PartName& part() const { return snapshot->parts[index]; }
};

std::string path_of_part(const Index& index, const std::string& identity, const PartName& part) {
  return data_folder(index.cluster(), identity) + part.to_text();
}

std::vector<ReplayStep> steps_of(const Chain& chain, const ReplayStart& start) {
  std::vector<ReplayStep> steps;
  uint64_t limit = UINT64_MAX;
  for (size_t link = chain.size(); link-- > start.link;) {
    const StoredSnapshot& snapshot = chain[link];
    limit = std::min(limit, snapshot.block_bytes());
    for (size_t i = snapshot.parts.size(); i-- > 0;)
      if (link != start.link || start.offset == 0 || snapshot.parts[i].end > start.offset)
        steps.push_back({link, &snapshot, i, limit});
  }
  std::ranges::reverse(steps);
  return steps;
}

Task<Status> replay_part(io::Reactor& reactor, Index& index, ReplayStep step, std::string content,
                         ReplayTarget& target) {
  PartReader reader(*step.snapshot, step.index, std::move(content));
  for (uint64_t bytes = 0;;) {
    auto next = reader.next();
    if (!next.ok())
      co_return std::move(next).error().with(
          path_of_part(index, step.snapshot->identity, step.part()));
    std::optional<Record>& record = *next;
    if (!record || record->offset >= step.limit) break;
    record->size = std::min(record->size, step.limit - record->offset);
    if (record->type == replicate::RecordType::zeros && SP_PLANTED_BUG(stores_skips_zeros))
      continue;
    SP_AWAIT_CHECK(target.write(*record));
    bytes += record->content.size();
    if (bytes < bytes_per_turn) continue;
    bytes = 0;
    SP_AWAIT_DONE(io::next_turn(reactor));
  }
  SP_AWAIT_RETURN(target.reached(*step.snapshot, step.part().end));
}

Task<Status> salvage_data(PartSource& source, PartPlace place, Extent extent, ReplayTarget& target,
                          Extents& lost) {
  for (uint64_t at = extent.offset; at < extent.end(); at += limits::io_bytes_max) {
    const uint64_t size = std::min<uint64_t>(extent.end() - at, limits::io_bytes_max);
    const Record record{replicate::RecordType::data, at, size, Buffer::zeroed(size)};
    SP_AWAIT(const Losses losses,
             copy_from_part(source, place, at, record.content.mutable_bytes().first(size)));
    for (const Loss& loss : losses) append_extent(lost, {loss.offset, loss.size});
    SP_AWAIT_CHECK(target.write(record));
  }
  co_return {};
}

Task<Status> salvage_part(io::Reactor& reactor, Index& index, Chain& chain, ReplayStep step,
                          Error damage, ReplayTarget& target) {
  MemoryCache cache;
  PartSource source(reactor, index, cache);
  SP_AWAIT(const auto part, source.open({step.snapshot, step.index}));
  Extents lost;
  for (Extent extent : part->extents) {
    if (extent.offset >= step.limit) break;
    extent.size = std::min(extent.size, step.limit - extent.offset);
    const Record zeros{replicate::RecordType::zeros, extent.offset, extent.size, {}};
    if (extent.kind == Extent::Kind::lost) append_extent(lost, {extent.offset, extent.size});
    if (extent.kind == Extent::Kind::zeros) SP_AWAIT_CHECK(target.write(zeros));
    if (extent.kind == Extent::Kind::data)
      SP_AWAIT_CHECK(salvage_data(source, part->place, extent, target, lost));
  }
  ChainReader reader(source, chain);
  SP_AWAIT(lost, reader.still_used(step.link, lost));
  SP_AWAIT_DONE(io::next_turn(reactor));  // not inside what is destroyed here
  if (!lost.empty()) SP_CO_CHECK(target.lost(lost, damage));
  SP_AWAIT_RETURN(target.reached(*step.snapshot, step.part().end));
}

}  // namespace

Task<Result<std::string>> get_part(Index& index, std::string identity, PartName part,
                                   std::string early) {
  const auto is_intact = [part](std::string_view content) {
    return content.size() == part.size_bytes && crc64(as_bytes(content)) == part.crc;
  };
  return get_checked(index.store(), path_of_part(index, identity, part), part.size_bytes, is_intact,
                     std::move(early));
}

void expect_parts(ReadAhead& ahead, const Index& index, const StoredSnapshot& snapshot) {
  for (const PartName& part : snapshot.parts)
    ahead.expect(path_of_part(index, snapshot.identity, part), part.size_bytes);
}

Task<Result<std::vector<Chain>>> get_chains(Index& index, std::string id) {
  SP_AWAIT(const PointFile last, index.get_point(id));
  std::vector<Chain> chains;
  chains.reserve(last.snapshots.size());
  for (const StoredSnapshot& snapshot : last.snapshots) chains.emplace_back(1, snapshot);
  const Names earlier(last.chain.rbegin(), last.chain.rend());
  ReadAhead ahead(index.store());
  for (const std::string& one : earlier) index.expect(ahead, one, Index::Copy::file);
  for (const std::string& one : earlier) {
    SP_AWAIT_VALUE(std::string early, index.get_early(ahead, one, Index::Copy::file));
    SP_AWAIT(const PointFile file, index.get_point(one, std::move(early)));
    for (Chain& chain : chains)
      if (const StoredSnapshot* const base = file.find(chain.back().base)) chain.push_back(*base);
  }
  for (Chain& chain : chains) {
    if (!chain.back().base.empty())
      co_return Error(Code::damaged,
                      fmt::format("the base of {} is in no point of its chain", chain.back().name));
    std::ranges::reverse(chain);
  }
  co_return chains;
}

Task<Status> replay(io::Reactor& reactor, Index& index, Chain chain, ReplayStart start,
                    ReplayTarget& target, Progress progress, ReadAhead* shared) {
  const std::vector<ReplayStep> steps = steps_of(chain, start);
  ReadAhead own(index.store());
  ReadAhead& ahead = shared != nullptr ? *shared : own;
  for (const ReplayStep& step : steps)
    own.expect(path_of_part(index, step.snapshot->identity, step.part()), step.part().size_bytes);
  uint64_t done = 0, total = 0;
  for (const ReplayStep& step : steps) total += step.part().size_bytes;
  std::deque<Task<Result<std::string>>> gets;
  size_t asked = 0;
  for (const ReplayStep& step : steps) {
    for (; asked < steps.size() && gets.size() <= gets_ahead; ++asked) {
      const std::string& identity = steps[asked].snapshot->identity;
      const PartName& part = steps[asked].part();
      SP_AWAIT_VALUE(std::string early, ahead.get(path_of_part(index, identity, part)));
      gets.push_back(get_part(index, identity, part, std::move(early)));
    }
    if (progress) progress(chain.back().name, done, total);
    SP_AWAIT_VALUE(auto content, std::move(gets.front()));
    gets.pop_front();
    if (content.ok()) {
      SP_AWAIT_CHECK(replay_part(reactor, index, step, std::move(content).value(), target));
    } else if (content.error().code() != Code::damaged) {
      co_return content.error();
    } else if (!target.skips_part(content.error())) {
      SP_AWAIT_CHECK(salvage_part(reactor, index, chain, step, content.error(), target));
    }
    done += step.part().size_bytes;
  }
  if (progress) progress(chain.back().name, total, total);
  co_return {};
}

}  // namespace sp::stores
