#include "storage/upkeep/keeper_step.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/split_rules.h"
#include "cluster/stripe/worth.h"
#include "platform/base/planted.h"
#include "storage/serve/columns.h"
#include "storage/upkeep/column_maker.h"
#include "storage/upkeep/member_set.h"
#include "storage/upkeep/stripe_check.h"

namespace sp::upkeep {

namespace {

// A new column may fill its disk beyond the mark only if its band has no redundancy left.
bool would_stop_writes(const Context& context, const Seat& seat) {
  const map::Band& band = context.map().bands.at(seat.column.band);
  const store::Space space = seat.disk.store->space();
  return space.blocks_used >=
             serve::Marks(space.blocks_total, context.other_servers).of_rebuilds() &&
         band.columns[seat.column.position] != seat.disk.id &&
         map::columns_serving(context.map(), band) > seat.k();
}

// Then other columns have their turn. Who compares waits for an answer.
constexpr uint32_t stripes_made_max = 16, stripes_compared_max = 2;

std::string stripe_text(const stripe::Stripe& stripe, const Need& need, uint32_t k) {
  const uint64_t place = uint64_t{stripe.unit.index} * k;
  const uint64_t first = place - std::min<uint64_t>(place, need.shift);
  return "the stripe of volume " + std::to_string(stripe.unit.layer) + " at offset " +
         std::to_string(first * limits::object_bytes);
}

}  // namespace

KeeperStep::KeeperStep(Context& context, const Seat& seat, Order order, Done done)
    : context_(context), post_(Post::of(seat)), order_(std::move(order)), done_(std::move(done)) {}

void KeeperStep::start() {
  const Seat seat = *post_.seat(context_);
  outcome_.to = order_.from;
  const size_t most = order_.mode == Mode::compare ? 0 : context_.tuning.listed_objects;
  if (order_.mode != Mode::count) here_ = seat.stripes(order_.from, order_.to, most);
  ask_needs(context_, seat, order_.from, order_.to,
            [self = shared_from_this()](Result<Needs> needs) { self->listed(std::move(needs)); });
}

void KeeperStep::touched(DiskId disk, map::Column column, const stripe::Stripe& stripe) {
  if (disk == post_.disk && column == post_.column && here_.contains(stripe))
    touched_.insert(stripe);
}

void KeeperStep::listed(Result<Needs> needs) {
  const auto seat = post_.seat(context_);
  if (!seat || !needs.ok()) {
    outcome_.trouble = seat ? needs.error().message() : "the band has changed";
    return done_(outcome_);
  }
  needs_ = std::move(needs).value();
  outcome_.listed = true;
  outcome_.to = needs_.to;
  open_ = 1;
  if (order_.mode == Mode::keep) {
    drop(*seat);
    propose(*seat);
    for (const stripe::Stripe& stripe : order_.thaw)
      if (const auto need = needs_.stripes.find(stripe); need != needs_.stripes.end())
        thaw(*seat, stripe, need->second);
  }
  go_on();
}

// Of two stripes on one shelf, parity has taken one at most.
bool KeeperStep::may_be_needed(const stripe::Stripe& stripe) const {
  if (needs_.stripes.contains(stripe)) return true;
  if (!needs_.unknown.contains(stripe.unit)) return false;
  for (auto at = needs_.stripes.lower_bound({stripe.unit, stripe.shelf});
       at != needs_.stripes.end() && at->first.unit == stripe.unit; ++at)
    if (at->first.shelf == stripe.shelf && at->second.is_noted()) return false;
  return true;
}

void KeeperStep::drop(const Seat& seat) {
  for (const stripe::Stripe& stripe : here_) {
    if (stripe.unit >= needs_.to) break;
    if (may_be_needed(stripe) || context_.map().is_deleted(stripe.unit.layer)) continue;
    if (touched_.contains(stripe) && !SP_PLANTED_BUG(keeper_ignores_touch)) {
      outcome_.again.insert(stripe.unit);
      continue;
    }
    ++open_;
    context_.columns->drop(seat, stripe, [self = shared_from_this(), stripe](const Status& status) {
      if (!status.ok()) self->outcome_.again.insert(stripe.unit);
      self->go_on();
    });
  }
  here_.clear();
}

// Members that name a stripe no more know nothing of the waste in it, and no member knows how full
// the disk of another column is.
void KeeperStep::propose(const Seat& seat) {
  const uint8_t fill = seat.disk.fill_percent();
  const bool is_its_turn = seat.column.position == seat.k() || fill >= limits::fill_percent_warning;
  if (!is_its_turn || !seat.serves()) return;
  wire::Propose message{stripe::coder_set(seat.column.band, seat.k()), {}, fill};
  if (map::ending_of(context_.map(), message.set) != 0) return;
  for (const auto& [stripe, need] : needs_.stripes) {
    if (need.lent || !stripe::is_wasteful(need.all, need.counts, fill) ||
        needs_.unknown.contains(stripe.unit) || message.units.size() == wire::proposals_max)
      continue;
    if (message.units.empty() || message.units.back().unit != stripe.unit)
      message.units.push_back(
          {stripe.unit, need.shift, stripe::minor_waste_percent(need.all, need.counts)});
  }
  if (!message.units.empty()) context_.exchange.tell(leader_of(context_, message.set), message);
}

void KeeperStep::go_on() {
  if (--open_ > 0) return;
  const auto seat = post_.seat(context_);
  const uint32_t most = order_.mode == Mode::compare ? stripes_compared_max : stripes_made_max;
  if (!seat) {
    outcome_.listed = false;
    outcome_.trouble = "the band has changed";
  }
  while (seat && !outcome_.stopped && !needs_.stripes.empty()) {
    const stripe::Stripe stripe = needs_.stripes.begin()->first;
    const Need need = needs_.stripes.begin()->second;
    if (worked_ >= most && stripe.unit != unit_at_work_) {
      outcome_.to = stripe.unit;
      break;
    }
    unit_at_work_ = stripe.unit;
    needs_.stripes.erase(stripe);
    if (context_.map().is_deleted(stripe.unit.layer)) continue;
    if (!need.is_noted()) {
      outcome_.again.insert(stripe.unit);
      continue;
    }
    ++outcome_.stripes;
    if (order_.mode == Mode::count) continue;
    if (order_.mode == Mode::compare) return check(*seat, stripe, need);
    if (!is_surely_whole(*seat, stripe, need)) {
      if (would_stop_writes(context_, *seat)) {
        made(stripe, need, {Made::Outcome::no_space, 0, "the disk is too full for this column"});
        continue;
      }
      ++open_;
      return make_column(context_, *seat, stripe, need,
                         [self = shared_from_this(), stripe, need](const Made& made) {
                           self->made(stripe, need, made);
                           self->go_on();
                         });
    }
    ++outcome_.whole;
    if (order_.check.contains(stripe)) return check(*seat, stripe, need);
  }
  done_(outcome_);
}

void KeeperStep::made(const stripe::Stripe& stripe, const Need& need, const Made& made) {
  outcome_.bytes_made += made.bytes;
  if (made.bytes > 0) ++worked_;
  switch (made.outcome) {
    case Made::Outcome::whole: ++outcome_.whole; break;
    case Made::Outcome::unneeded: outcome_.again.insert(stripe.unit); break;
    case Made::Outcome::lost:
      outcome_.lost.insert(stripe);
      if (const auto seat = post_.seat(context_)) {
        context_.host.log.error(
            "stripe cannot be made: too many of its columns are lost",
            {{"disk", post_.disk}, {"what", stripe_text(stripe, need, seat->k())}});
        thaw(*seat, stripe, need);
      }
      break;
    case Made::Outcome::no_space: outcome_.stopped = true; [[fallthrough]];
    case Made::Outcome::later: outcome_.trouble = made.why; break;
  }
}

// Its members go back to copies, as far as they can be read.
void KeeperStep::thaw(const Seat& seat, const stripe::Stripe& stripe, const Need& need) {
  for (uint32_t position = 0; position < seat.k(); ++position) {
    const auto member = stripe::member_of(stripe.unit, need.shift, seat.k(), position);
    if (!member || need.had[position] == 0) continue;
    const SetId set = map::set_of_band(post_.column.band, seat.k(), position);
    ++open_;
    context_.exchange.ask<wire::Lend>(
        leader_of(context_, set),
        {set, post_.revision, *member, stripe.number, stripe.shelf, wire::LendMode::thaw}, {},
        [self = shared_from_this()](const Result<wire::LendReply>& reply, const Buffer&) {
          self->outcome_.thaw_refused |= !reply.ok() || reply->status == wire::LendStatus::refused;
          self->go_on();
        });
  }
}

void KeeperStep::check(const Seat& seat, const stripe::Stripe& stripe, const Need& need) {
  ++open_;
  ++worked_;
  const auto checked = [self = shared_from_this(), stripe,
                        text = stripe_text(stripe, need, seat.k())](const Checked& checked) {
    Outcome& outcome = self->outcome_;
    if (checked.outcome == Checked::Outcome::unknown)
      outcome.unchecked.insert(stripe);
    else
      ++outcome.compared;
    if (!checked.what.empty()) outcome.differences.push_back(text + ": " + checked.what);
    if (checked.outcome == Checked::Outcome::wrong) {
      outcome.wrong.insert(stripe);
      self->context_.host.log.error(
          "parity is wrong", {{"disk", self->post_.disk}, {"what", outcome.differences.back()}});
    }
    self->go_on();
  };
  check_stripe(context_, seat, stripe, need, order_.mode == Mode::keep, checked);
}

}  // namespace sp::upkeep
