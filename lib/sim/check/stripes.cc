#include "sim/check/stripes.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <set>

#include "cluster/map/band_rules.h"
#include "cluster/map/striping.h"
#include "cluster/stripe/head.h"
#include "platform/base/checksum.h"
#include "platform/base/probe.h"
#include "sim/check/stripe_view.h"

namespace sp::sim {

namespace {

using BlockWords = std::array<uint64_t, limits::block_bytes / sizeof(uint64_t)>;
using ColumnBlocks = std::vector<store::BlockState>;

// Eight elements of GF(2^8) with the polynomial 0x11d.
constexpr uint64_t twice(uint64_t bytes) {
  const uint64_t high = bytes & 0x8080808080808080ull;
  return (bytes ^ high) << 1 ^ (high >> 7) * 0x1d;
}

class BandCheck {
 public:
  BandCheck(const Cluster& cluster, const StripeView& view, const map::Band& band)
      : cluster_(cluster),
        view_(view),
        map_(view.map()),
        band_(band),
        coding_(map_.codings.at(band.id.group)),
        k_(coding_.data),
        set_count_(map::modulus_of(map_, map::set_of_band(band.id, k_, 0))) {}

  std::string execute() {
    for (uint32_t position = 0; position < k_; ++position)
      if (auto wrong = look_at_set(position); !wrong.empty()) return wrong;
    for (const auto& [stripe, named] : stripes_)
      if (auto wrong = check(stripe, named); !wrong.empty()) return stripe_text(stripe) + wrong;
    if (auto wrong = debris(); !wrong.empty()) return wrong;
    if (!may_code()) return "";
    if (auto wrong = waste(); !wrong.empty()) return wrong;
    return uncoded();
  }

 private:
  struct Named {
    uint16_t shift = 0;
    std::map<uint32_t, stripe::Part> parts;  // by position
  };

  const map::DiskSet& set_at(uint32_t position) const {
    return map_.sets.at(map::set_of_band(band_.id, k_, position));
  }
  const std::vector<StoredBlock>& held(DiskId disk, SetId set) const {
    static const std::vector<StoredBlock> none;
    const auto content = cluster_.contents().find(disk);
    if (content == cluster_.contents().end()) return none;
    const auto found = content->second.sets.find(set);
    return found == content->second.sets.end() ? none : found->second;
  }

  std::string look_at_set(uint32_t position) {
    const map::DiskSet& set = set_at(position);
    for (const StoredBlock& block : held(set.acting.front(), set.id)) {
      const stripe::Kind kind = stripe::kind_of(block.object);
      if (kind == stripe::Kind::holes) continue;
      if (kind != stripe::Kind::content && kind != stripe::Kind::notes)
        return fmt::format("set {} holds a part of a column", set.id.index);
      const ObjectId object = kind == stripe::Kind::content
                                  ? block.object
                                  : stripe::noted_by({block.object, block.block}, set_count_);
      const uint16_t shift = stripe::shift_of(object.index, set.id, set_count_);
      const stripe::Unit unit = stripe::unit_of(object, shift, k_);
      if (kind == stripe::Kind::content) {
        ++plain_[unit][position];
        continue;
      }
      const auto note = view_.note(set.acting, set.id, object);
      if (!note || note->parts.empty())
        return fmt::format("the note of object {} of layer {} {}", object.index, object.volume,
                           note ? "names nothing" : "is damaged on every copy");
      counts_[unit] += (note->blocks() & ~view_.present(set.acting.front(), object)).count();
      for (const stripe::Part& part : note->parts) {
        Named& named = stripes_[{unit, part.shelf, part.number}];
        named.shift = shift;
        named.parts[position] = part;
      }
    }
    return "";
  }

  // Without what is under another number: that is debris.
  ColumnBlocks take(uint32_t position, ObjectId object, Version number) {
    ColumnBlocks blocks = view_.blocks(band_.columns[position], object);
    std::erase_if(blocks, [number](const auto& block) { return block.version != number; });
    needed_.emplace(object, number);
    return blocks;
  }

  std::string check(const stripe::Stripe& stripe, const Named& named) {
    if (std::ranges::count(band_.columns, 0) != 0) return "";  // there is no disk for it
    std::vector<ColumnBlocks> columns;
    for (uint32_t position = 0; position < band_.columns.size(); ++position)
      columns.push_back(take(position, stripe::object_of(stripe, k_, position), stripe.number));
    stripe::Head head{stripe.number, named.shift, std::vector<stripe::BlockSet>(k_)};
    std::vector<uint64_t> crcs;
    for (uint32_t position = 0; position < k_; ++position) {
      for (const store::BlockState& block : columns[position]) {
        head.members[position].set(block.block);
        crcs.push_back(block.crc);
      }
    }
    for (const auto& [position, part] : named.parts) {
      const stripe::BlockSet& there = head.members[position];
      if (part.k != k_ || part.had != there.count() || (part.blocks & ~there).any())
        return fmt::format(": column {} on disk {} has {} blocks, its note says {}", position,
                           band_.columns[position], there.count(), part.had);
    }
    for (const auto& [position, part] : named.parts) {
      if (part.all != head.all() || part.rows != head.rows())
        return fmt::format(" has {} blocks in {} rows, the note of member {} says {} in {}",
                           head.all(), head.rows(), position, part.all, part.rows);
    }
    const Buffer encoded = stripe::encode(head, crcs);
    for (uint32_t position = k_; position < band_.columns.size(); ++position) {
      const auto heads = take(position, stripe::head_of(stripe, k_, position), stripe.number);
      const auto& rows = columns[position];
      if (rows.size() != head.rows() || rows.back().block + 1u != head.rows() ||
          heads.size() != head.blocks())
        return fmt::format(": column {} on disk {} has {} of {} rows, and {} of {} blocks of head",
                           position, band_.columns[position], rows.size(), head.rows(),
                           heads.size(), head.blocks());
      for (size_t i = 0; i < heads.size(); ++i) {
        const Bytes block = encoded.bytes().subspan(i * limits::block_bytes, limits::block_bytes);
        if (heads[i].block != i || heads[i].crc != crc64(block))
          return fmt::format(": the head in column {} is not that of its data", position);
      }
    }
    for (uint32_t row = 0; row < head.rows(); ++row)
      if (!adds_up(stripe, columns, row))
        return fmt::format(": the parity of row {} is not that of its data", row);
    SP_PROBE(sim_stripe_checked);
    return "";
  }

  // Whether a block of data that is damaged may be so, the check of the disks says.
  bool adds_up(const stripe::Stripe& stripe, const std::vector<ColumnBlocks>& columns,
               uint32_t row) const {
    BlockWords p{}, q{};
    for (uint32_t position = k_; position-- > 0;) {
      BlockWords data{};
      if (row < columns[position].size()) {
        const auto block =
            view_.content(band_.columns[position], stripe::object_of(stripe, k_, position),
                          columns[position][row].block);
        if (!block) return true;
        std::memcpy(data.data(), block->data(), limits::block_bytes);
      }
      for (size_t i = 0; i < data.size(); ++i) {
        p[i] ^= data[i];
        q[i] = twice(q[i]) ^ data[i];
      }
    }
    return columns[k_][row].crc == crc64(std::as_bytes(std::span(p))) &&
           columns[k_ + 1][row].crc == crc64(std::as_bytes(std::span(q)));
  }

  std::string debris() const {
    if (std::ranges::count(band_.columns, 0) != 0) return "";
    for (uint8_t position = 0; position < band_.columns.size(); ++position) {
      const DiskId disk = band_.columns[position];
      for (const StoredBlock& block : held(disk, map::stored_as({band_.id, position}, k_))) {
        if (!needed_.contains({block.object, block.version}))
          return fmt::format("column {} on disk {} holds {}, which no note names", position, disk,
                             stripe_text(stripe::stripe_of(block.object, block.version, k_)));
      }
    }
    return "";
  }

  bool may_code() const {
    if (coding_.bytes_per_second == 0 || !map::why_not_whole(map_, band_).empty()) return false;
    for (uint32_t position = 0; position < k_; ++position) {
      const std::vector<DiskId>& acting = set_at(position).acting;
      if (acting.size() < 3 || acting.front() != band_.columns[position]) return false;
    }
    return true;
  }

  std::string waste() const {
    std::map<stripe::Unit, size_t> stored;
    for (const auto& [stripe, named] : stripes_)
      stored[stripe.unit] += named.parts.begin()->second.all;
    for (const auto& [unit, all] : stored) {
      if (3 * counts_.at(unit) < 2 * all)
        return fmt::format("of {} coded blocks of layer {} unit {} only {} count", all, unit.layer,
                           unit.index, counts_.at(unit));
    }
    return "";
  }

  std::string uncoded() const {
    for (const auto& [unit, members] : plain_) {
      uint32_t all = 0, rows = 0;
      for (const auto& [position, count] : members) {
        all += count;
        rows = std::max(rows, count);
      }
      const size_t coded = all + 2 * (rows + stripe::head_blocks(k_, all)) + 3 * members.size();
      const bool saves_a_fifth = 5 * coded <= size_t{4} * 3 * all;
      if (saves_a_fifth || cluster_.setup.tuning.serve.codes_what_saves_nothing)
        return fmt::format("{} blocks of layer {} unit {} are quiet and not coded", all, unit.layer,
                           unit.index);
    }
    return "";
  }

  const Cluster& cluster_;
  const StripeView& view_;
  const map::Map& map_;
  const map::Band& band_;
  const map::Coding& coding_;
  const uint32_t k_, set_count_;
  std::map<stripe::Stripe, Named> stripes_;
  std::map<stripe::Unit, std::map<uint32_t, uint32_t>> plain_;  // blocks, by position
  std::map<stripe::Unit, size_t> counts_;  // blocks that are coded, and under nothing
  std::set<std::pair<ObjectId, Version>> needed_;
};

std::string left_behind(const StripeView& view, DiskId disk, const DiskContent& content) {
  const map::Map& map = view.map();
  for (const auto& [set, blocks] : content.sets) {
    const map::Coding* const coding = map::coding_of(map, set.group);
    if (map::is_column(set)) {
      const auto is_here = [&, stored = set] {
        if (view.store(disk)->set_record(stored)->complete_to.packed() != coding->made)
          return false;
        const map::Column column = map::column_stored_as(stored, coding->data);
        return map.bands.at(column.band).columns[column.position] == disk;
      };
      if (coding == nullptr || !is_here())
        return fmt::format("disk {} keeps a column that it is not, with {} blocks", disk,
                           blocks.size());
    }
    for (const StoredBlock& block : blocks) {
      if (coding == nullptr && stripe::kind_of(block.object) > stripe::Kind::holes)
        return fmt::format("disk {} has a note of layer {}, and its group codes nothing", disk,
                           map::layer_of_holes(block.object.volume));
    }
  }
  return "";
}

}  // namespace

std::string check_stripes(Cluster& cluster) {
  const StripeView view(cluster);
  for (const auto& [disk, content] : cluster.contents())
    if (auto wrong = left_behind(view, disk, content); !wrong.empty()) return wrong;
  for (const auto& [id, band] : view.map().bands)
    if (auto wrong = BandCheck(cluster, view, band).execute(); !wrong.empty())
      return fmt::format("band {} of group {}: {}", id.index, id.group, wrong);
  return "";
}

}  // namespace sp::sim
