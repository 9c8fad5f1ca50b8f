#include "storage/serve/column_reader.h"

#include <algorithm>
#include <cstring>
#include <optional>

#include "cluster/map/band_rules.h"
#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "platform/base/planted.h"
#include "storage/serve/columns.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"

namespace sp::serve {

namespace {
constexpr size_t heads_kept_max = 4096;  // twice as many are remembered, 1 KiB each at most
}  // namespace

// One read, in rounds: it works out each block as far as it can, notes what else that takes, asks
// for all of this side by side, and begins again when the answers are in. Each round rules out or
// brings something, so there are few.
class ColumnReader::Read : public std::enable_shared_from_this<Read> {
 public:
  Read(ColumnReader& reader, Wish wish, bool mends, Done done)
      : reader_(reader),
        context_(reader.context_),
        wish_(std::move(wish)),
        mends_(mends),
        done_(std::move(done)) {}

  void start();

 private:
  // Ordered: of two ways to the same thing the better one counts.
  enum class Got : uint8_t { never, away, soon, yes };
  // A column, or the head on one.
  struct Source {
    DiskId disk = 0;
    Got reach = Got::soon;   // never: lost, or it has nothing of the stripe
    stripe::BlockSet lacks;  // it has said so
    stripe::BlockSet wanted;
    std::map<uint16_t, std::pair<Bytes, uint64_t>> has;
    bool list_wanted = false, listed = false;
    stripe::BlockSet list;
    std::vector<uint64_t> list_crcs;
  };

  uint32_t own() const { return wish_.column.position + (wish_.head ? map::parity_columns : 0); }
  HeadKey key() const { return {wish_.column.band.group, wish_.stripe.number}; }
  Got look(uint32_t source, uint16_t block) const;
  Got need(uint32_t source, uint16_t block);
  Got need_list(uint32_t source);
  Got need_head_block(uint16_t block, Bytes& content);
  Got need_head();
  Got need_made_head();
  Got need_listed_crc(uint16_t block, std::optional<uint64_t>& crc);
  Got need_crc(uint16_t block, uint32_t row, std::optional<uint64_t>& crc);
  Got need_row(uint32_t row, uint32_t count, std::vector<Bytes>& blocks);
  Got work_out(uint16_t block, MutableBytes into);
  Got work_out_head(uint16_t block, MutableBytes into);
  Got compute(uint32_t row, Got crc_got, std::optional<uint64_t> crc, MutableBytes into);
  void advance();
  void ask(uint32_t source, const std::vector<uint16_t>& blocks);
  void take(Source& source, const std::vector<uint16_t>& blocks,
            const Result<wire::FetchColumnReply>& reply, const Buffer& data);
  void put_right();
  void end(Result<Blocks> result);

  ColumnReader& reader_;
  Context& context_;
  Wish wish_;
  bool mends_;
  Done done_;
  uint32_t k_ = 0;
  uint64_t revision_ = 0;
  std::vector<Source> sources_;  // by position, then the two heads
  std::vector<Buffer> kept_;     // in which their blocks are
  uint32_t requests_open_ = 0;
  std::shared_ptr<const stripe::Head> head_;
  // Of the columns of data; where it is not believed, `head_` may lack members.
  Buffer made_head_;
  bool made_believed_ = false, head_believed_ = true;
  Blocks result_;
  stripe::BlockSet settled_, computed_;
};

void ColumnReader::Read::start() {
  const map::Coding* const coding = map::coding_of(context_.map(), wish_.column.band.group);
  const map::Band* const band = map::band_of(context_.map(), wish_.column.band);
  if (coding == nullptr || band == nullptr || wish_.column.position >= band->columns.size())
    return end(Error(Code::transient, "this server's map does not have the band of the stripe"));
  k_ = coding->data;
  revision_ = band->revision;
  sources_.resize(k_ + 2 * map::parity_columns);
  for (uint32_t at = 0; at < sources_.size(); ++at) {
    Source& source = sources_[at];
    source.disk = band->columns[at < band->columns.size() ? at : at - map::parity_columns];
    if (!context_.map().disk_serves(source.disk)) source.reach = Got::away;
    if (source.disk == 0 || (wish_.from_data && at >= k_)) source.reach = Got::never;
  }
  if (sources_[own()].disk == wish_.damaged_on)
    for (const uint16_t block : wish_.blocks) sources_[own()].lacks.set(block);
  if (!wish_.from_data) head_ = reader_.known_head(key());
  if (head_ && head_->members.size() != k_) head_.reset();
  result_.data = Buffer::allocate(wish_.blocks.size() * limits::block_bytes);
  result_.crcs.resize(wish_.blocks.size());
  advance();
}

ColumnReader::Read::Got ColumnReader::Read::look(uint32_t at, uint16_t block) const {
  const Source& source = sources_[at];
  if (source.has.contains(block)) return Got::yes;
  return source.lacks[block] ? Got::never : source.reach;
}

ColumnReader::Read::Got ColumnReader::Read::need(uint32_t source, uint16_t block) {
  const Got got = look(source, block);
  if (got == Got::soon) sources_[source].wanted.set(block);
  return got;
}

ColumnReader::Read::Got ColumnReader::Read::need_list(uint32_t at) {
  Source& source = sources_[at];
  if (source.listed) return Got::yes;
  source.list_wanted = source.reach == Got::soon;
  return source.reach;
}

// From a column of parity.
ColumnReader::Read::Got ColumnReader::Read::need_head_block(uint16_t block, Bytes& content) {
  const uint32_t p = k_ + map::parity_columns, q = p + 1;
  const uint32_t source = look(p, block) >= look(q, block) ? p : q;
  const Got got = need(source, block);
  if (got == Got::yes) content = sources_[source].has.at(block).first;
  return got;
}

// What the rows are made of.
ColumnReader::Read::Got ColumnReader::Read::need_head() {
  if (head_) return Got::yes;
  Bytes first;
  const Got got = need_head_block(0, first);
  if (got == Got::soon) return got;
  if (got == Got::yes) {
    auto head = stripe::decode_head(first);
    if (head && head->number == wish_.stripe.number && head->members.size() == k_) {
      head_ = std::make_shared<const stripe::Head>(std::move(*head));
      reader_.remember(key(), head_);
      return Got::yes;
    }
  }
  const Got made = need_made_head();
  if (made != Got::yes) return std::max(made, got == Got::away ? got : Got::never);
  head_ = std::make_shared<const stripe::Head>(
      stripe::decode_head(block_of(made_head_.bytes(), 0)).value_or(stripe::Head{}));
  SP_ASSERT_OP(head_->members.size(), ==, size_t{k_});
  head_believed_ = made_believed_;
  return Got::yes;
}

ColumnReader::Read::Got ColumnReader::Read::need_made_head() {
  if (made_head_) return Got::yes;
  bool soon = false, away = false;
  for (uint32_t position = 0; position < k_; ++position) {
    const Got got = need_list(position);
    soon |= got == Got::soon;
    away |= got == Got::away;
  }
  if (soon) return Got::soon;
  stripe::Head head{wish_.stripe.number, wish_.shift, {}};
  std::vector<uint64_t> crcs;
  for (uint32_t position = 0; position < k_; ++position) {
    const Source& source = sources_[position];
    head.members.push_back(source.list);
    crcs.insert(crcs.end(), source.list_crcs.begin(), source.list_crcs.end());
  }
  if (crcs.empty()) return away ? Got::away : Got::never;
  made_head_ = encode(head, crcs);
  made_believed_ = crcs.size() == wish_.all;
  return Got::yes;
}

// A column knows the checksum of a block that is damaged.
ColumnReader::Read::Got ColumnReader::Read::need_listed_crc(uint16_t block,
                                                            std::optional<uint64_t>& crc) {
  const Source& source = sources_[own()];
  if (const Got got = need_list(own()); got != Got::yes) return got;
  if (!source.list[block]) return Got::never;
  crc = source.list_crcs[stripe::row_of(source.list, block)];
  return Got::yes;
}

// What a computed block has to fit. Parity needs none where it is known what its row is made of.
ColumnReader::Read::Got ColumnReader::Read::need_crc(uint16_t block, uint32_t row,
                                                     std::optional<uint64_t>& crc) {
  if (!head_believed_) return need_listed_crc(block, crc);
  if (own() >= k_) return Got::yes;
  const size_t at = head_->crc_at(own(), row);
  Bytes content;
  const Got got = need_head_block(static_cast<uint16_t>(at / limits::block_bytes), content);
  if (got == Got::yes) crc = load<uint64_t>(content.subspan(at % limits::block_bytes));
  return got >= Got::soon ? got : std::max(got, need_listed_crc(block, crc));
}

// `count` others of the row, data first: zeros cost nothing. Nobody is asked when too few can
// answer.
ColumnReader::Read::Got ColumnReader::Read::need_row(uint32_t row, uint32_t count,
                                                     std::vector<Bytes>& blocks) {
  blocks.assign(k_ + map::parity_columns, {});
  std::vector<std::pair<uint32_t, uint16_t>> to_ask;
  uint32_t known = 0, away = 0;
  for (uint32_t position = 0; position < blocks.size(); ++position) {
    if (position == own()) continue;
    const Source& source = sources_[position];
    const std::optional<uint16_t> block = position < k_
                                              ? stripe::block_in_row(head_->members[position], row)
                                              : std::optional(static_cast<uint16_t>(row));
    Got got = block ? look(position, *block) : Got::yes;
    if (!block && !head_believed_ && !source.listed) got = source.reach;
    if (got == Got::yes)
      blocks[position] = block ? source.has.at(*block).first : stripe::zero_block();
    if (got == Got::soon && block) to_ask.emplace_back(position, *block);
    known += got == Got::yes ? 1 : 0;
    away += got == Got::away ? 1 : 0;
  }
  if (known >= count) return Got::yes;
  if (known + to_ask.size() < count)
    return known + to_ask.size() + away >= count ? Got::away : Got::never;
  for (uint32_t i = 0; known + i < count; ++i) need(to_ask[i].first, to_ask[i].second);
  return Got::soon;
}

// When the result does not fit, one of the others is wrong though it is as it was written: then
// each is left out in turn.
ColumnReader::Read::Got ColumnReader::Read::compute(uint32_t row, Got crc_got,
                                                    std::optional<uint64_t> crc,
                                                    MutableBytes into) {
  std::vector<Bytes> blocks;
  const auto fits = [&] {
    return stripe::compute_block(k_, blocks, own(), into) &&
           (!crc || crc64(into) == *crc || SP_PLANTED_BUG(rebuilt_block_unverified));
  };
  if (crc_got == Got::never) return crc_got;
  if (const Got got = std::min(need_row(row, k_, blocks), crc_got); got != Got::yes) return got;
  if (fits()) return Got::yes;
  if (const Got got = need_row(row, k_ + 1, blocks); got != Got::yes) return got;
  for (Bytes& block : blocks) {
    const Bytes left_out = std::exchange(block, {});
    if (fits()) return Got::yes;
    block = left_out;
  }
  return Got::never;
}

ColumnReader::Read::Got ColumnReader::Read::work_out_head(uint16_t block, MutableBytes into) {
  Bytes content;
  const Got got = need_head_block(block, content);
  if (got == Got::yes) std::ranges::copy(content, into.begin());
  if (got >= Got::soon) return got;
  if (const Got made = need_made_head(); made != Got::yes) return std::max(got, made);
  std::optional<uint64_t> crc;
  if (const Got known = made_believed_ ? Got::yes : need_listed_crc(block, crc); known != Got::yes)
    return std::max(got, known);
  if (size_t{block} * limits::block_bytes >= made_head_.size()) return got;
  content = block_of(made_head_.bytes(), block);
  std::ranges::copy(content, into.begin());
  return !crc || crc64(content) == *crc ? Got::yes : got;
}

// Of a block that its column does not give.
ColumnReader::Read::Got ColumnReader::Read::work_out(uint16_t block, MutableBytes into) {
  Got got = wish_.head ? work_out_head(block, into) : need_head();
  if (!wish_.head && got == Got::yes) {
    const bool is_data = own() < k_;
    const uint32_t row = is_data ? stripe::row_of(head_->members[own()], block) : block;
    std::optional<uint64_t> crc;
    got = Got::never;
    if (is_data ? head_->members[own()][block] : row < head_->rows()) {
      const Got crc_got = need_crc(block, row, crc);
      got = compute(row, crc_got, crc, into);
    }
  }
  // Whoever is away may know what the head that was made lacks.
  const auto is_away = [](const Source& source) { return source.reach == Got::away; };
  if (made_head_ && !made_believed_ && std::ranges::any_of(sources_, is_away))
    return std::max(got, Got::away);
  return got;
}

void ColumnReader::Read::advance() {
  bool away = false;
  for (size_t i = 0; i < wish_.blocks.size(); ++i) {
    const uint16_t block = wish_.blocks[i];
    if (settled_[block]) continue;
    const MutableBytes into =
        result_.data.mutable_bytes().subspan(i * limits::block_bytes, limits::block_bytes);
    Got got = need(own(), block);
    if (got == Got::yes) {
      const auto& [content, crc] = sources_[own()].has.at(block);
      std::ranges::copy(content, into.begin());
      result_.crcs[i] = crc;
    } else if (got != Got::soon) {
      got = std::max(got, work_out(block, into));
      computed_[block] = got == Got::yes;
      if (got == Got::never) std::ranges::fill(into, std::byte{});
      if (got == Got::yes) result_.crcs[i] = crc64(into);
    }
    result_.lost[block] = got == Got::never;
    settled_[block] = got == Got::yes || got == Got::never;
    away |= got == Got::away;
  }
  if (away)
    return end(Error(
        Code::transient,
        "too many disks of band " + std::to_string(wish_.column.band.index) + " are offline"));
  if (settled_.count() < wish_.blocks.size()) {
    for (uint32_t at = 0; at < sources_.size(); ++at) {
      Source& source = sources_[at];
      if (std::exchange(source.list_wanted, false)) ask(at, {});
      if (source.wanted.any()) ask(at, stripe::numbers_of(std::exchange(source.wanted, {})));
    }
    SP_ASSERT_OP(requests_open_, >, 0u);
    return;
  }
  const map::Band* const band = map::band_of(context_.map(), wish_.column.band);
  if (result_.lost.any() && (band == nullptr || band->revision != revision_))
    return end(Error(Code::transient, "the columns of the band have changed"));
  result_.computed = computed_.any();
  if (mends_ && result_.computed) put_right();
  end(std::move(result_));
}

void ColumnReader::Read::ask(uint32_t at, const std::vector<uint16_t>& blocks) {
  const Place place = context_.place(sources_[at].disk);
  const bool head = at >= k_ + map::parity_columns;
  const auto position = static_cast<uint8_t>(head ? at - map::parity_columns : at);
  const wire::FetchColumn request{
      {{wish_.column.band, position}, place.disk, place.uuid, wish_.stripe, head}, blocks};
  ++requests_open_;
  context_.exchange.ask<wire::FetchColumn>(
      place.server, request, {},
      [self = shared_from_this(), at, blocks](const Result<wire::FetchColumnReply>& reply,
                                              const Buffer& data) {
        self->take(self->sources_[at], blocks, reply, data);
        if (--self->requests_open_ == 0) self->advance();
      });
}

void ColumnReader::Read::take(Source& source, const std::vector<uint16_t>& blocks,
                              const Result<wire::FetchColumnReply>& reply, const Buffer& data) {
  if (reply.ok() && reply->status == wire::ColumnStatus::absent) {
    source.reach = Got::never;
    source.listed = true;
    return;
  }
  bool sound = reply.ok() && reply->status == wire::ColumnStatus::ok &&
               data.size() == blocks.size() * limits::block_bytes &&
               reply->crcs.size() == (blocks.empty() ? reply->good.count() : blocks.size());
  for (size_t i = 0; sound && i < blocks.size(); ++i) {
    const Bytes content = block_of(data.bytes(), i);
    source.lacks[blocks[i]] = !reply->good[blocks[i]];
    if (source.lacks[blocks[i]]) continue;
    sound = crc64(content) == reply->crcs[i];  // else it was spoiled on its way
    if (sound) source.has[blocks[i]] = {content, reply->crcs[i]};
  }
  kept_.push_back(data);
  if (!sound) {
    // One wait for a disk is enough, whether for its rows or its head.
    for (Source& other : sources_)
      if (other.disk == source.disk && other.reach == Got::soon &&
          (!reply.ok() || &other == &source))
        other.reach = Got::away;
  } else if (blocks.empty()) {
    source.listed = true;
    source.list = reply->good;
    source.list_crcs = reply->crcs;
  }
}

void ColumnReader::Read::put_right() {
  const auto seat = seat_of(context_, sources_[own()].disk, wish_.column);
  if (!seat || !seat->serves()) return;
  const ObjectId object = seat->object(wish_.stripe, false);
  const stripe::BlockSet present = seat->present(wish_.stripe, false);
  Columns::Piece missing{wish_.stripe};
  missing.data = Buffer::allocate(result_.data.size());
  for (size_t i = 0; i < wish_.blocks.size(); ++i) {
    const uint16_t block = wish_.blocks[i];
    const Bytes content = block_of(result_.data.bytes(), i);
    if (!computed_[block] || look(own(), block) != Got::never) continue;
    if (present[block]) {
      mend_with(context_, seat->disk, object, {block, wish_.stripe.number, result_.crcs[i]},
                content);
      continue;
    }
    std::memcpy(missing.data.data() + missing.blocks.size() * limits::block_bytes, content.data(),
                content.size());
    missing.blocks.push_back(block);
    missing.crcs.push_back(result_.crcs[i]);
  }
  if (missing.blocks.empty()) return;
  Columns& columns = *context_.columns;
  columns.put(*seat, std::move(missing),
              [&columns, disk = seat->disk.id, column = wish_.column, what = wish_.stripe](
                  const wire::PutColumnReply&) { columns.on_doubt(disk, column, what); });
}

void ColumnReader::Read::end(Result<Blocks> result) {
  auto box = std::make_unique<Result<Blocks>>(std::move(result));
  context_.host.reactor.post([self = shared_from_this(), box = std::move(box),
                              weak = std::weak_ptr<char>(reader_.alive_)] {
    if (!weak.lock()) return;
    --self->reader_.reads_open_;
    self->done_(std::move(*box));
  });
}

ColumnReader::ColumnReader(Context& context) : context_(context) {}

void ColumnReader::read(map::Column column, const stripe::Stripe& stripe,
                        std::vector<uint16_t> blocks, Done done) {
  begin({column, stripe, false, std::move(blocks)}, true, std::move(done));
}

void ColumnReader::read(Wish wish, Done done) { begin(std::move(wish), false, std::move(done)); }

void ColumnReader::begin(Wish wish, bool mends, Done done) {
  SP_ASSERT(!wish.blocks.empty() && wish.blocks.size() <= limits::io_blocks_max);
  ++reads_open_;
  std::make_shared<Read>(*this, std::move(wish), mends, std::move(done))->start();
}

std::shared_ptr<const stripe::Head> ColumnReader::known_head(HeadKey key) {
  if (const auto found = heads_.find(key); found != heads_.end()) return found->second;
  const auto older = older_heads_.extract(key);
  if (older.empty()) return nullptr;
  remember(key, older.mapped());
  return older.mapped();
}

void ColumnReader::remember(HeadKey key, std::shared_ptr<const stripe::Head> head) {
  if (heads_.size() >= heads_kept_max) older_heads_ = std::exchange(heads_, {});
  heads_[key] = std::move(head);
}

}  // namespace sp::serve
