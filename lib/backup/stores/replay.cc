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
  const StoredSnapshot* snapshot;
  size_t index;    // of the part
  uint64_t limit;  // the volume was later cut off here
  const PartName& part() const { return snapshot->parts[index]; }
};

std::vector<ReplayStep> steps_of(const Chain& chain, const ReplayStart& start) {
  std::vector<ReplayStep> steps;
  uint64_t limit = UINT64_MAX;
  for (size_t link = chain.size(); link-- > start.link;) {
    const StoredSnapshot& snapshot = chain[link];
    const uint64_t blocks = (snapshot.size_bytes + limits::block_bytes - 1) / limits::block_bytes;
    limit = std::min(limit, blocks * limits::block_bytes);
    for (size_t i = snapshot.parts.size(); i-- > 0;)
      if (link != start.link || start.offset == 0 || snapshot.parts[i].end > start.offset)
        steps.push_back({&snapshot, i, limit});
  }
  std::ranges::reverse(steps);
  return steps;
}

Task<Status> replay_part(io::Reactor& reactor, Index& index, ReplayStep step,
                         Result<std::string> content, ReplayTarget& target) {
  if (!content.ok()) co_return content.error();
  PartReader reader(*step.snapshot, step.index, std::move(content).value());
  for (uint64_t bytes = 0;;) {
    auto next = reader.next();
    if (!next.ok())
      co_return std::move(next).error().with(data_folder(index.cluster(), step.snapshot->identity) +
                                             step.part().to_text());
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

}  // namespace

Task<Result<std::string>> get_part(Index& index, std::string identity, PartName part) {
  return get_checked(index.store(), data_folder(index.cluster(), identity) + part.to_text(),
                     part.size_bytes, [part](std::string_view content) {
                       return content.size() == part.size_bytes &&
                              crc64(as_bytes(content)) == part.crc;
                     });
}

Task<Result<std::vector<Chain>>> get_chains(Index& index, std::string id) {
  SP_AWAIT(const PointFile last, index.get_point(id));
  std::vector<Chain> chains;
  chains.reserve(last.snapshots.size());
  for (const StoredSnapshot& snapshot : last.snapshots) chains.emplace_back(1, snapshot);
  for (auto earlier = last.chain.rbegin(); earlier != last.chain.rend(); ++earlier) {
    SP_AWAIT(const PointFile file, index.get_point(*earlier));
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
                    ReplayTarget& target, Progress progress) {
  const std::vector<ReplayStep> steps = steps_of(chain, start);
  uint64_t done = 0, total = 0;
  for (const ReplayStep& step : steps) total += step.part().size_bytes;
  std::deque<Task<Result<std::string>>> gets;
  size_t asked = 0;
  for (const ReplayStep& step : steps) {
    for (; asked < steps.size() && gets.size() <= gets_ahead; ++asked)
      gets.push_back(get_part(index, steps[asked].snapshot->identity, steps[asked].part()));
    if (progress) progress(chain.back().name, done, total);
    SP_AWAIT_VALUE(auto content, std::move(gets.front()));
    gets.pop_front();
    SP_AWAIT_VALUE(Status status, replay_part(reactor, index, step, std::move(content), target));
    if (!status.ok() && status.error().code() == Code::damaged)
      status = target.damaged(status.error());
    SP_CO_CHECK(status);
    done += step.part().size_bytes;
  }
  if (progress) progress(chain.back().name, total, total);
  co_return {};
}

}  // namespace sp::stores
