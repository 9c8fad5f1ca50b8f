#include "storage/upkeep/column_maker.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <numeric>

#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "storage/serve/column_reader.h"
#include "storage/serve/columns.h"
#include "storage/serve/records.h"

namespace sp::upkeep {

namespace {

class ColumnMaker : public std::enable_shared_from_this<ColumnMaker> {
 public:
  ColumnMaker(Context& context, const Seat& seat, const stripe::Stripe& stripe, const Need& need,
              std::function<void(const Made&)> done)
      : context_(context),
        post_(Post::of(seat)),
        k_(seat.k()),
        stripe_(stripe),
        need_(need),
        done_(std::move(done)) {}

  void start() {
    ColumnReader::Wish wish = wish_for(std::vector<uint16_t>(stripe::head_blocks(k_, need_.all)));
    std::iota(wish.blocks.begin(), wish.blocks.end(), uint16_t{0});
    wish.head = true;
    if (is_data()) wish.column.position = static_cast<uint8_t>(k_);
    head_blocks_ = wish.blocks;
    read(std::move(wish), &ColumnMaker::take_head);
  }

 private:
  using Outcome = Made::Outcome;
  using Blocks = ColumnReader::Blocks;

  bool is_data() const { return post_.column.position < k_; }
  ColumnReader::Wish wish_for(std::vector<uint16_t> blocks) const {
    return {post_.column, stripe_, false, std::move(blocks), need_.shift, need_.all};
  }
  void end(Outcome outcome, std::string why = {}) { done_({outcome, bytes_, std::move(why)}); }
  // Nothing: it has ended.
  std::optional<Seat> seat() {
    const auto seat = post_.seat(context_);
    if (!seat) end(Outcome::later, "the band has changed");
    return seat;
  }

  void read(ColumnReader::Wish wish, void (ColumnMaker::*then)(const Seat&, const Blocks&)) {
    context_.column_reader->read(std::move(wish),
                                 [self = shared_from_this(), then](const Result<Blocks>& blocks) {
                                   if (!blocks.ok())
                                     return self->end(Outcome::later, blocks.error().message());
                                   if (const auto seat = self->seat())
                                     (*self.*then)(*seat, *blocks);
                                 });
  }

  void take_head(const Seat& seat, const Blocks& blocks) {
    const auto head = stripe::decode_head(block_of(blocks.data.bytes(), 0));
    headless_ = !head || head->members.size() != k_ || head->all() != need_.all;
    if (!is_data()) {
      for (uint32_t row = 0; row < need_.rows; ++row) belongs_.set(row);
      const stripe::BlockSet present = seat.present(stripe_, true);
      queue_good(true, head_blocks_, blocks, present);
      if (!headless_) head_lost_ = blocks.lost & ~present;
    } else if (headless_) {
      return ask_old_disk(seat);
    } else {
      belongs_ = head->members[post_.column.position];
      for (uint32_t row = 0; row < belongs_.count(); ++row)
        crcs_.push_back(
            load<uint64_t>(blocks.data.bytes().subspan(head->crc_at(post_.column.position, row))));
    }
    begin_rows(seat);
  }

  // What it has must not stay behind, whatever else is gone of the stripe.
  void ask_old_disk(const Seat& seat) {
    const Place old = context_.place(seat.band.columns[post_.column.position]);
    if (seat.serves() || old.disk == 0) return begin_rows(seat);
    context_.exchange.ask<wire::FetchColumn>(
        old.server, {{post_.column, old.disk, old.uuid, stripe_, false}, {}}, {},
        [self = shared_from_this(), old = old.disk](const Result<wire::FetchColumnReply>& reply,
                                                    const Buffer&) {
          if (!reply.ok() || reply->status == wire::ColumnStatus::away ||
              reply->crcs.size() != reply->good.count())
            return self->end(Outcome::later, "disk " + std::to_string(old) + " is offline");
          self->belongs_ = reply->good;
          self->crcs_ = reply->crcs;
          if (const auto seat = self->seat()) self->begin_rows(*seat);
        });
  }

  void begin_rows(const Seat& seat) {
    unread_ = belongs_ & ~seat.present(stripe_, false);
    go_on(seat);
  }

  void queue_good(bool head, const std::vector<uint16_t>& numbers, const Blocks& blocks,
                  const stripe::BlockSet& present) {
    Columns::Piece piece{stripe_, head};
    piece.data = blocks.data;
    for (size_t i = 0; i < numbers.size(); ++i) {
      if (blocks.lost[numbers[i]] || present[numbers[i]]) continue;
      if (piece.blocks.size() != i)
        std::memcpy(piece.data.data() + piece.blocks.size() * limits::block_bytes,
                    block_of(blocks.data.bytes(), i).data(), limits::block_bytes);
      piece.blocks.push_back(numbers[i]);
      piece.crcs.push_back(blocks.crcs[i]);
    }
    if (!piece.blocks.empty()) pieces_.push_back(std::move(piece));
  }

  void queue_lost(bool head, stripe::BlockSet lost) {
    while (lost.any()) {
      Columns::Piece piece{stripe_, head, take_some(lost)};
      piece.lost = true;
      for (const uint16_t block : piece.blocks)
        piece.crcs.push_back(is_data() ? crcs_[stripe::row_of(belongs_, block)] : 0);
      pieces_.push_back(std::move(piece));
    }
  }

  std::vector<uint16_t> take_some(stripe::BlockSet& from) const {
    std::vector<uint16_t> blocks = stripe::numbers_of(from);
    const uint32_t most = std::clamp(context_.tuning.stripe_rows, 1u, limits::io_blocks_max);
    if (blocks.size() > most) blocks.resize(most);
    for (const uint16_t block : blocks) from.reset(block);
    return blocks;
  }

  void go_on(const Seat& seat) {
    if (!pieces_.empty()) return put(seat);
    if (unread_.any()) {
      reading_ = take_some(unread_);
      ColumnReader::Wish wish = wish_for(reading_);
      wish.damaged_on = post_.disk;
      return read(std::move(wish), &ColumnMaker::take_rows);
    }
    const bool doubt = headless_ || lost_.any() || head_lost_.any();
    if (!doubt || loss_is_sure_) return end(is_lost_ ? Outcome::lost : Outcome::whole);
    ask_whether_noted(context_, seat, stripe_, [self = shared_from_this()](const Result<bool>& is) {
      if (!is.ok()) return self->end(Outcome::later, is.error().message());
      if (!*is) return self->end(Outcome::unneeded);
      if (const auto seat = self->seat()) self->take_loss(*seat);
    });
  }

  void take_rows(const Seat& seat, const Blocks& blocks) {
    lost_ |= blocks.lost;
    queue_good(false, reading_, blocks, {});
    go_on(seat);
  }

  // Of a column that could get nothing, nothing is stored: so each look finds the loss again.
  void take_loss(const Seat& seat) {
    loss_is_sure_ = true;
    const bool nothing = seat.present(stripe_, false).none();
    is_lost_ = headless_ || (nothing && lost_.any());
    if (!nothing) queue_lost(false, lost_);
    queue_lost(true, head_lost_);
    go_on(seat);
  }

  void put(const Seat& seat) {
    Columns::Piece piece = std::move(pieces_.front());
    pieces_.pop_front();
    const size_t bytes = piece.blocks.size() * limits::block_bytes;
    context_.columns->put(seat, std::move(piece),
                          [self = shared_from_this(), bytes](const wire::PutColumnReply& put) {
                            if (put.status != wire::ColumnStatus::ok) {
                              const bool full = put.status == wire::ColumnStatus::no_space;
                              return self->end(full ? Outcome::no_space : Outcome::later, put.text);
                            }
                            self->bytes_ += bytes;
                            if (const auto seat = self->seat()) self->go_on(*seat);
                          });
  }

  Context& context_;
  Post post_;
  uint32_t k_;
  stripe::Stripe stripe_;
  Need need_;
  std::function<void(const Made&)> done_;
  std::vector<uint16_t> head_blocks_, reading_;
  stripe::BlockSet belongs_, unread_, lost_, head_lost_;
  std::vector<uint64_t> crcs_;  // of a column of data, by row; 0: not known
  std::deque<Columns::Piece> pieces_;
  bool headless_ = false, loss_is_sure_ = false, is_lost_ = false;
  uint64_t bytes_ = 0;
};

}  // namespace

bool is_surely_whole(const Seat& seat, const stripe::Stripe& stripe, const Need& need) {
  const size_t blocks = seat.present(stripe, false).count();
  if (seat.column.position >= seat.k())
    return blocks == need.rows &&
           seat.present(stripe, true).count() == stripe::head_blocks(seat.k(), need.all);
  if (const uint16_t had = need.had[seat.column.position]; had > 0) return blocks == had;
  return blocks + std::accumulate(need.had.begin(), need.had.end(), size_t{0}) == need.all;
}

void make_column(Context& context, const Seat& seat, const stripe::Stripe& stripe, const Need& need,
                 std::function<void(const Made&)> done) {
  std::make_shared<ColumnMaker>(context, seat, stripe, need, std::move(done))->start();
}

}  // namespace sp::upkeep
