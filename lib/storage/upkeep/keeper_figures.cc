// What the Keeper tells of the columns: figures, open work, and comparisons that were asked for.
#include <algorithm>

#include "cluster/map/band_rules.h"
#include "storage/serve/columns.h"
#include "storage/upkeep/keeper.h"

namespace sp::upkeep {

namespace {
constexpr size_t objects_counted_max = 256;  // in one tick
constexpr uint32_t compares_max = 16;
}  // namespace

void Keeper::layer_removed(DiskId disk) {
  for (auto at = duties_.lower_bound({disk, {}}); at != duties_.end() && at->first.first == disk;
       ++at)
    uncounted_.insert(at->first);
}

// Columns that have changed, in turn.
void Keeper::count_blocks() {
  for (size_t left = objects_counted_max; left > 0 && (count_ || !uncounted_.empty());) {
    if (!count_) {
      const auto next = uncounted_.upper_bound(counted_last_);
      counted_last_ = next == uncounted_.end() ? *uncounted_.begin() : *next;
      uncounted_.erase(counted_last_);
      count_ = Count{};
    }
    const auto seat = seat_of(context_, counted_last_.first, counted_last_.second);
    std::vector<ObjectId> objects;
    if (seat && seat->is_open())
      objects = seat->disk.store->changed_objects(seat->set(), {}, count_->cursor, left);
    for (const ObjectId object : objects) {
      stripe::BlockSet present;
      seat->disk.store->add_present(object, 0, limits::blocks_per_object, present);
      count_->blocks += present.count();
      count_->cursor = object;
    }
    if (objects.size() == left) return;
    left -= objects.size() + 1;
    if (const auto duty = duties_.find(counted_last_); duty != duties_.end())
      duty->second.blocks = count_->blocks;
    count_.reset();
  }
}

std::vector<wire::ColumnNews> Keeper::news() {
  std::vector<wire::ColumnNews> all;
  std::map<std::pair<DiskId, GroupId>, wire::ColumnNews> filled;
  for (const auto& [key, duty] : duties_) {
    const std::pair place(key.first, key.second.band.group);
    if (all.empty() || std::pair(all.back().disk, all.back().group) != place)
      all.push_back({place.first, place.second});
    wire::ColumnNews& news = all.back();
    news.blocks += duty.blocks;
    news.stripes_lost += duty.lost.size();
    news.stripes_wrong += duty.wrong.size();
    if (!duty.fills) continue;
    if (const auto earlier = filled_.extract(place); !earlier.empty()) {
      news.stripes_all += earlier.mapped().stripes_all;
      news.stripes_made += earlier.mapped().stripes_all;
      news.bytes_made += earlier.mapped().bytes_made;
      filled[place] = earlier.mapped();
    }
    news.stripes_all += duty.stripes_all;
    news.stripes_made += duty.stripes_made;
    news.bytes_made += duty.bytes_made;
    if (news.waits_for.empty() && !duty.trouble.empty())
      news.waits_for = map::band_text(key.second.band) + ": " + duty.trouble;
  }
  filled_ = std::move(filled);
  return all;
}

std::string Keeper::open_work() const {
  std::string text;
  size_t count = 0;
  for (const auto& [key, duty] : duties_) {
    if (!duty.pass && !duty.pass_again && duty.looks.empty() && duty.step == 0 && !duty.fills)
      continue;
    if (count++ > 0) continue;
    text = "column " + std::to_string(key.second.position) + " of " +
           map::band_text(key.second.band) + " on disk " + std::to_string(key.first) +
           (duty.fills ? " is being filled" : " is being looked at") +
           (duty.trouble.empty() ? "" : " (" + duty.trouble + ")");
  }
  if (count > 1) text += ", and " + std::to_string(count - 1) + " more";
  if (count > 0) return text;
  if (!steps_.empty()) return std::to_string(steps_.size()) + " steps";
  const bool follows = (follows_all_ && !context_.map().bands.empty()) || !bands_changed_.empty();
  return follows ? "the map has changed" : "";
}

void Keeper::compare(const wire::CheckColumn& request,
                     std::function<void(const wire::CheckColumnReply&)> answer) {
  wire::CheckColumnReply refusal;
  const auto seat = seat_of(context_, request.disk, request.column);
  if (!seat || !seat->serves() || request.column.position < seat->k())
    refusal.text = "is not that column of parity by the map of its server";
  else if (request.from >= stripe::behind_all_units)
    refusal.text = "has no such stripes";
  else if (compares_ >= compares_max)
    refusal.text = "is busy with other comparisons";
  if (!refusal.text.empty()) return answer(refusal);
  ++compares_;
  run(*seat, {KeeperStep::Mode::compare, request.from, stripe::behind_all_units},
      [this, key = Key(request.disk, request.column),
       answer = std::move(answer)](const KeeperStep::Outcome& outcome) {
        --compares_;
        if (const auto duty = duties_.find(key); duty != duties_.end())
          duty->second.wrong.insert(outcome.wrong.begin(), outcome.wrong.end());
        for (const stripe::Stripe& stripe : outcome.wrong)
          context_.columns->on_scrubbed(key.first, key.second, stripe);
        wire::CheckColumnReply reply;
        reply.ok = outcome.listed;
        reply.to = outcome.to;
        reply.compared = static_cast<uint32_t>(outcome.compared);
        reply.left_out = static_cast<uint32_t>(outcome.unchecked.size());
        reply.differing = static_cast<uint32_t>(outcome.differences.size());
        reply.text = outcome.differences.empty() ? outcome.trouble : outcome.differences.front();
        answer(reply);
      });
}

}  // namespace sp::upkeep
