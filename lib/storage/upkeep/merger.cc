#include "storage/upkeep/merger.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::upkeep {

namespace {
constexpr uint32_t objects_looked_at = 256;    // in one step
constexpr uint32_t looks_max = 32;             // with one tick, while there is nothing to move
constexpr uint32_t blocks_moved_max = 128;     // of a set, at a time
constexpr uint32_t blocks_in_reserve_max = 8;  // the same on a full disk
constexpr uint32_t sets_merging_max = 8;       // of a server, with blocks on their way
constexpr uint64_t spare_percent = 10;   // of its disk, which a merge of coded blocks leaves free
constexpr uint32_t load_waits_max = 20;  // ticks that a pass waits for the holes of one object
constexpr io::Duration rest_first = std::chrono::milliseconds(100);
constexpr io::Duration rest_longest = std::chrono::seconds(20);
constexpr io::Duration stuck_after = std::chrono::seconds(5);

// Behind this come the objects of the layer.
ObjectId before(VolumeId layer) { return {layer - 1, UINT32_MAX}; }
}  // namespace

bool Merger::busy() const { return state_ != Pieces::none || primary_.decided_to() < ordered_to_; }

bool Merger::tick() {
  MapFacts& facts = primary_.context().facts;
  const map::Map& map = primary_.context().map();
  const std::vector<map::Merge>& merges = facts.merges(map);
  const uint64_t ghosts = facts.ghosts_hash(map);
  if (std::exchange(ghosts_, ghosts) != ghosts) {
    const auto find = [&](VolumeId from) {
      return std::lower_bound(merges.begin(), merges.end(), from,
                              [](const map::Merge& merge, VolumeId id) { return merge.from < id; });
    };
    const auto is_gone = [&](VolumeId id) {
      const auto found = find(id);
      return found == merges.end() || found->from != id;
    };
    std::erase_if(empty_, is_gone);
    std::erase_if(resting_, [&](const auto& entry) { return is_gone(entry.first); });
    std::erase_if(lowered_, [&](const auto& entry) { return !map.layers.contains(entry.first); });
    finished_ = false;
    // What has begun goes on when it is the same still.
    const auto found = find(at_.from);
    if (found == merges.end() || found->from != at_.from || found->into != at_.into) {
      end_pieces();
      at_ = {};
    } else {
      lower_.below = map::below_with_lost(map, at_.group, at_.into);
    }
  }
  if (merges.empty() || finished_) return busy();
  if (open_reads_ > 0 || primary_.decided_to() < ordered_to_) return true;
  if (state_ == Pieces::read) {
    write_below();
  } else if (state_ == Pieces::written) {
    take_away();
  } else {
    // One tick for each of those that are empty would be too slow for many volumes in rotation.
    for (uint32_t looks = 0; looks < looks_max && !busy(); ++looks) {
      if (at_.from == 0 && !choose(merges)) return looks > 0;
      look();
      if (found_) break;
    }
  }
  return true;
}

bool Merger::choose(const std::vector<map::Merge>& merges) {
  const map::Map& map = primary_.context().map();
  for (const map::Merge& merge : merges) {
    const VolumeId into = merge.group == primary_.set().group ? target(merge) : 0;
    if (into == 0) continue;
    at_ = merge;
    at_.into = into;
    lower_ = {into, map::below_with_lost(map, merge.group, into)};
    begin_pass();
    return true;
  }
  finished_ = resting_.empty();
  return false;
}

// Where its content may go now; 0: nowhere. Those between the two have to be empty: they come
// first. One of them that cannot be emptied takes it instead, or the row would grow for ever above
// it.
VolumeId Merger::target(const map::Merge& merge) const {
  if (empty_.count(merge.from) != 0) return 0;
  if (const auto found = resting_.find(merge.from);
      found != resting_.end() && primary_.context().now() < found->second.until)
    return 0;
  const map::Map& map = primary_.context().map();
  VolumeId layer = map::parent_of(map, merge.from);
  while (layer != merge.into && empty_.count(layer) != 0) layer = map::parent_of(map, layer);
  const auto stuck = resting_.find(layer);
  const bool may =
      layer == merge.into || (stuck != resting_.end() && stuck->second.pause >= stuck_after);
  return may ? layer : 0;
}

uint64_t Merger::lowered(const std::vector<VolumeId>& layers) const {
  uint64_t times = 0;
  for (const auto& [layer, count] : lowered_)
    if (std::binary_search(layers.begin(), layers.end(), layer)) times += count;
  return times;
}

void Merger::begin_pass() {
  cursor_ = before(at_.from);
  found_ = moved_ = false;
}

void Merger::end_pass() {
  if (found_ && !moved_) {
    // Holes that are being read, a block that no copy has whole, a full disk.
    Rest& rest = resting_[at_.from];
    rest.pause = std::clamp(rest.pause * 2, rest_first, rest_longest);
    rest.until = primary_.context().now() + rest.pause;
    at_ = {};
    return;
  }
  resting_.erase(at_.from);
  if (found_) return begin_pass();
  SP_PROBE(serve_ghost_merged);
  empty_.insert(at_.from);
  at_ = {};
}

void Merger::look() {
  const VolumeId holes = at_.from | map::hole_bit;
  const bool first_part = cursor_ < before(holes);
  const VolumeId part = first_part ? at_.from : holes;
  Content& content = orders_.content();
  auto objects = content.changed_objects({}, cursor_, 1);
  if (!objects.empty() && objects.front().volume == part)  // not those of other layers
    objects = content.changed_objects({}, cursor_, objects_looked_at);
  // Holes that are fetched now may have left the memory by the next pass, so this one waits for
  // them. The objects behind are visited all the same, which fetches theirs side by side.
  bool waits = false;
  for (const ObjectId object : objects) {
    if (object.volume != part) break;
    const uint64_t misses = primary_.layers().misses();
    if (!visit(object.index)) return;  // from here again
    if (waits) continue;
    waits = primary_.layers().misses() != misses && ++load_waits_ < load_waits_max;
    if (waits) continue;
    cursor_ = object;
    load_waits_ = 0;
  }
  if (waits) return;
  if (objects.size() == objects_looked_at && objects.back().volume == part) return;
  if (first_part)
    cursor_ = before(holes);
  else if (state_ == Pieces::none)
    end_pass();
}

// A merge changes what the snapshots of all layers in the row would show.
bool Merger::may_change_row() const {
  const map::Map& map = primary_.context().map();
  for (VolumeId layer = at_.from; layer != 0; layer = map::parent_of(map, layer)) {
    if (!orders_.may_free(layer)) return false;
    if (layer == at_.into) break;
  }
  return true;
}

// Orders the next step of this object, if it can. False: no more can be ordered now.
bool Merger::visit(uint32_t index) {
  const ObjectId upper{at_.from, index};
  const std::optional<BlockSet> known = present(upper);
  const bool has_holes = orders_.content().plain(holes_of(upper), 0, 1).any();
  if (known && known->none() && !has_holes) return true;
  found_ = true;
  if (!known) return true;
  if (!may_change_row()) return false;
  const BlockSet& content = *known;
  const auto unseen = sweeper_.unseen(at_.from, index);
  if (!unseen) return true;
  if ((content & *unseen).any()) return discard(upper, content & *unseen);
  return has_holes ? move_holes(upper, content) : move_content(upper, content);
}

bool Merger::move_holes(ObjectId upper, const BlockSet& content) {
  Layers& layers = primary_.layers();
  const auto holes = layers.shown_holes(upper);
  if (!holes) return true;
  const BlockSet zeros = *holes & ~content;
  const ObjectId lower{at_.into, upper.index};
  BlockSet uncovered;
  if (!lower_.below.empty() && zeros.any()) {
    if (!layers.ready(lower_, lower.index) || !layers.readable(lower_, lower.index)) return true;
    uncovered = layers.uncovered(lower_, lower.index, 0, limits::blocks_per_object) & zeros;
  }
  const std::optional<BlockSet> below = zeros.any() ? present(lower) : zeros;
  if (!below) return true;
  const BlockSet covered = *below & zeros;
  if (uncovered.none() && covered.none()) {
    SP_PROBE(serve_holes_merged);
    return discard(holes_of(upper), BlockSet(1));
  }
  if (uncovered.any()) {
    DiskId disk = 0;
    if (orders_.room() == 0) return false;
    if (primary_.room_for(1, disk, Use::hole) != Space::Answer::enough) return true;
    primary_.order_holes(lower, uncovered);
    ordered_to_ = primary_.last_version();
    moved_ = true;
  }
  return discard(lower, covered);
}

bool Merger::move_content(ObjectId upper, const BlockSet& content) {
  if (pieces_.empty() && primary_.context().merging >= sets_merging_max) return false;
  DiskId disk = 0;
  const bool has_room =
      primary_.room_for(blocks_moved_max, disk, Use::growth) == Space::Answer::enough;
  const uint32_t most = has_room ? blocks_moved_max : blocks_in_reserve_max;
  // One by one when the last pass came to nothing: a block that no copy has whole keeps none back.
  const uint32_t longest = resting_.count(at_.from) == 0 ? most : 1;
  uint32_t blocks = 0;
  for (const Piece& piece : pieces_) blocks += piece.count;
  for (uint32_t first = 0; first < content.size(); ++first) {
    if (!content.test(first)) continue;
    if (blocks >= most || pieces_.size() >= orders_.room_of_set()) return false;
    uint32_t end = first + 1;
    while (end < content.size() && content.test(end) && end - first < longest &&
           blocks + (end - first) < most)
      ++end;
    if (pieces_.empty()) ++primary_.context().merging;
    state_ = Pieces::read;
    pieces_.push_back(
        {upper.index, static_cast<uint16_t>(first), static_cast<uint16_t>(end - first), {}, {}});
    blocks += end - first;
    read(pieces_.size() - 1);
    first = end - 1;
  }
  return true;
}

void Merger::read(size_t number) {
  Piece& piece = pieces_[number];
  piece.data = Buffer::allocate(size_t{piece.count} * limits::block_bytes);
  ++open_reads_;
  orders_.content().read({at_.from, piece.index}, piece.first, piece.count,
                         piece.data.mutable_bytes(), true, false,
                         [weak = primary_.weak(), this, number, round = round_,
                          data = piece.data](const Result<std::vector<store::BlockRead>>& read) {
                           const auto alive = weak.lock();
                           if (!alive || round != round_) return;
                           --open_reads_;
                           if (!read.ok()) return;
                           std::vector<uint64_t> crcs;
                           for (const auto& block : *read)
                             if (!block.version.is_zero()) crcs.push_back(block.crc);
                           if (crcs.size() == pieces_[number].count)
                             pieces_[number].crcs = std::move(crcs);
                         });
  if (SP_PLANTED_BUG(serve_merge_takes_away_first))
    discard({at_.from, piece.index}, piece.first, piece.count);
}

// Coded blocks become three copies until they are coded again. Clients need the last space more.
Space::Answer Merger::spare_room_for(uint32_t blocks) {
  const store::Space own = orders_.disk().store->space();
  if ((own.blocks_used + blocks) * 100 > own.blocks_total * (100 - spare_percent))
    return Space::Answer::full;
  return orders_.room_for(blocks);
}

// Plain blocks give their space back at once, so they may borrow from the reserve for discards.
// Only a merge frees a disk that is full of objects.
Space::Answer Merger::room_for_pieces() {
  uint32_t blocks = 0;
  bool is_plain = true;
  for (const Piece& piece : pieces_) {
    blocks += piece.count;
    const BlockSet plain =
        orders_.content().plain({at_.from, piece.index}, piece.first, piece.count);
    is_plain = is_plain && plain.count() == piece.count;
  }
  if (!is_plain) {
    if (const Space::Answer spare = spare_room_for(blocks); spare != Space::Answer::enough)
      return spare;
  }
  DiskId disk = 0;
  const Space::Answer room = primary_.room_for(blocks, disk, Use::growth);
  if (room != Space::Answer::full || !is_plain || blocks > blocks_in_reserve_max) return room;
  return primary_.room_for(2 * blocks, disk, Use::hole);  // as much again stays for discards
}

void Merger::write_below() {
  // Of what cannot be read the rest of the object waits for the next pass.
  const uint32_t last = pieces_.back().index;
  const size_t before = pieces_.size();
  std::erase_if(pieces_, [](const Piece& piece) { return piece.crcs.empty(); });
  if (pieces_.size() != before) cursor_ = std::max(cursor_, ObjectId{at_.from, last});
  if (pieces_.empty()) return end_pieces();
  Space::Answer room = room_for_pieces();
  // This server's part of a reserve may be smaller than a batch. The next pass takes the rest.
  while (room == Space::Answer::full && pieces_.size() > 1) {
    pieces_.pop_back();
    room = room_for_pieces();
  }
  if (room == Space::Answer::unknown) return;
  if (room == Space::Answer::full) {
    cursor_ = std::max(cursor_, ObjectId{at_.from, last});
    return end_pieces();
  }
  if (orders_.room_of_set() < pieces_.size()) return;
  for (Piece& piece : pieces_) {
    OrderedWrite& write =
        primary_.new_write(false, {at_.into, piece.index}, piece.first, piece.count);
    write.prepare.crcs = std::move(piece.crcs);
    write.data = std::move(piece.data);
    ordered_to_ = write.prepare.record.version;
    primary_.send_upkeep(write);
  }
  state_ = Pieces::written;
  moved_ = true;
  ++lowered_[at_.into];
}

void Merger::take_away() {
  while (!pieces_.empty() && orders_.room_of_set() > 0) {
    const uint32_t index = pieces_.back().index;
    BlockSet blocks;
    for (const Piece& piece : pieces_)
      if (piece.index == index) blocks |= run_of(piece.first, piece.count);
    const Space::Answer room = uncode({at_.from, index}, blocks);
    if (room == Space::Answer::full) return end_pieces();
    if (room == Space::Answer::unknown || orders_.room_of_set() == 0) return;
    const Piece piece = std::move(pieces_.back());
    pieces_.pop_back();
    discard({at_.from, piece.index}, piece.first, piece.count);
  }
  if (pieces_.empty()) end_pieces();
}

void Merger::end_pieces() {
  if (std::exchange(state_, Pieces::none) != Pieces::none) --primary_.context().merging;
  pieces_.clear();
  open_reads_ = 0;
  ++round_;
}

std::optional<BlockSet> Merger::present(ObjectId object) const {
  Content& content = orders_.content();
  if (!content.notes().ready_soon(object) || content.unreadable(object) != nullptr)
    return std::nullopt;
  return content.present(object);
}

Space::Answer Merger::uncode(ObjectId object, const BlockSet& blocks) {
  const Version before = orders_.ordered_to();
  const Space::Answer room = orders_.uncode(object, blocks);
  if (orders_.ordered_to() == before) return room;
  ordered_to_ = orders_.ordered_to();
  moved_ = true;
  return room;
}

// False: not all of them could be ordered.
bool Merger::discard(ObjectId object, const BlockSet& blocks) {
  if (blocks.none()) return true;
  if (const Space::Answer room = uncode(object, blocks); room != Space::Answer::enough)
    return room == Space::Answer::full;  // then it waits for the next pass
  return each_run(blocks, [&](uint16_t first, uint16_t count) {
    if (orders_.room() == 0) return false;
    discard(object, first, count);
    return true;
  });
}

void Merger::discard(ObjectId object, uint16_t first, uint16_t count) {
  OrderedWrite& write = primary_.new_write(true, object, first, count);
  ordered_to_ = write.prepare.record.version;
  moved_ = true;
  primary_.send_upkeep(write);
}

}  // namespace sp::upkeep
