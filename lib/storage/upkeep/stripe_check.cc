#include "storage/upkeep/stripe_check.h"

#include <algorithm>
#include <numeric>

#include "storage/serve/column_reader.h"
#include "storage/serve/records.h"
#include "storage/upkeep/column_maker.h"

namespace sp::upkeep {

namespace {

struct StripeCheck : std::enable_shared_from_this<StripeCheck> {
  using Outcome = Checked::Outcome;

  Context& context;
  Post post;
  stripe::Stripe stripe;
  Need need;
  bool mends = false;
  std::function<void(const Checked&)> done;
  bool head = true;                       // is at work, else the rows
  std::vector<store::BlockState> stored;  // of that object
  size_t next = 0, wrong = 0;
  bool all_seen = true;

  explicit StripeCheck(Context& context_) : context(context_) {}

  void begin_object(const Seat& seat) {
    seat.disk.store->object_state(
        seat.object(stripe, head), [self = shared_from_this()](Result<store::ObjectState> state) {
          const auto seat = self->post.seat(self->context);
          if (!seat || !state.ok() || state->changed != self->stripe.number) return self->done({});
          if (!is_surely_whole(*seat, self->stripe, self->need))
            return self->lacks(*seat, "this column lacks blocks");
          self->stored = std::move(state->blocks);
          self->next = 0;
          self->go_on(*seat);
        });
  }

  void go_on(const Seat& seat) {
    if (next == stored.size()) return end_object(seat);
    ColumnReader::Wish wish{post.column, stripe, head, {}, need.shift, need.all};
    wish.from_data = true;
    const size_t most = head ? limits::io_blocks_max
                             : std::clamp(context.tuning.stripe_rows, 1u, limits::io_blocks_max);
    for (size_t i = next; i < stored.size() && wish.blocks.size() < most; ++i)
      wish.blocks.push_back(stored[i].block);
    context.column_reader->read(
        std::move(wish), [self = shared_from_this()](const Result<ColumnReader::Blocks>& blocks) {
          const auto seat = self->post.seat(self->context);
          if (!seat || !blocks.ok()) return self->done({});
          if (self->head && blocks->lost.any())
            return self->lacks(*seat, "the columns of data lack blocks");
          self->compare(*seat, *blocks);
          self->go_on(*seat);
        });
  }

  void compare(const Seat& seat, const ColumnReader::Blocks& blocks) {
    for (size_t i = 0; i < blocks.crcs.size(); ++i) {
      const store::BlockState& block = stored[next++];
      const bool seen = !blocks.lost[block.block] && block.crc != 0;  // 0: it came as lost
      all_seen &= seen;
      if (!seen || block.crc == blocks.crcs[i]) continue;
      ++wrong;
      if (!mends || head) continue;
      seat.disk.store->repair(seat.object(stripe, false), block.block, stripe.number,
                              blocks.crcs[i], Buffer::copy_of(block_of(blocks.data.bytes(), i)),
                              [](Status) {});
    }
  }

  void end_object(const Seat& seat) {
    if (wrong > 0)
      return done({Outcome::wrong, head ? "its head is not that of the data"
                                        : std::to_string(wrong) + " of " + std::to_string(next) +
                                              " rows of parity are not those of the data"});
    if (std::exchange(head, false)) return begin_object(seat);
    done({all_seen ? Outcome::right : Outcome::unknown, {}});
  }

  void lacks(const Seat& seat, const char* what) {
    const bool lost_column = std::ranges::count(seat.band.columns, DiskId{0}) > 0;
    ask_whether_noted(context, seat, stripe,
                      [self = shared_from_this(), lost_column, what](const Result<bool>& noted) {
                        if (lost_column || !noted.ok() || !*noted) return self->done({});
                        self->done({Outcome::lacking, what});
                      });
  }
};

}  // namespace

void check_stripe(Context& context, const Seat& seat, const stripe::Stripe& stripe,
                  const Need& need, bool mends, std::function<void(const Checked&)> done) {
  const auto check = std::make_shared<StripeCheck>(context);
  check->post = Post::of(seat);
  check->stripe = stripe;
  check->need = need;
  check->mends = mends;
  check->done = std::move(done);
  if (!is_surely_whole(seat, stripe, need)) return check->lacks(seat, "this column lacks blocks");
  check->begin_object(seat);
}

}  // namespace sp::upkeep
