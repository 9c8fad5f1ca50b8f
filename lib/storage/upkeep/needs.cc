#include "storage/upkeep/needs.h"

#include <algorithm>

#include "cluster/wire/stripe_messages.h"
#include "storage/upkeep/member_set.h"

namespace sp::upkeep {

namespace {

struct NeedsAsked {
  stripe::Unit from;
  Needs needs;
  uint32_t open = 0;
  std::string trouble;
  std::function<void(Result<Needs>)> done;

  void add(uint32_t position, const wire::ListStripesReply& reply) {
    needs.to = std::clamp(reply.to, from, needs.to);
    needs.unknown.insert(reply.unknown.begin(), reply.unknown.end());
    for (const wire::ListedStripe& listed : reply.stripes) {
      Need& need = needs.stripes[listed.stripe];
      need.shift = listed.shift;
      need.lent |= listed.all == 0;
      if (listed.all == 0) continue;
      need.all = listed.all;
      need.rows = std::min<uint16_t>(listed.rows, limits::blocks_per_object);
      need.had[position] = listed.had;
      need.counts += listed.counts;
    }
  }
  void end() {
    if (!trouble.empty()) return done(Error(Code::transient, trouble));
    needs.stripes.erase(needs.stripes.begin(), needs.stripes.lower_bound({from}));
    needs.stripes.erase(needs.stripes.lower_bound({needs.to}), needs.stripes.end());
    done(std::move(needs));
  }
};

}  // namespace

Post Post::of(const Seat& seat) {
  return {seat.disk.id, seat.column, seat.band.revision, seat.disk.weak_from_this()};
}

std::optional<Seat> Post::seat(Context& context) const {
  const auto now = seat_of(context, disk, column);
  if (!now || now->band.revision != revision || &now->disk != opened.lock().get())
    return std::nullopt;
  return now;
}

void ask_needs(Context& context, const Seat& seat, stripe::Unit from, stripe::Unit to,
               std::function<void(Result<Needs>)> done) {
  const auto asked = std::make_shared<NeedsAsked>();
  asked->from = from;
  asked->needs.to = to;
  asked->open = seat.k();
  asked->done = std::move(done);
  for (uint32_t position = 0; position < seat.k(); ++position) {
    const SetId set = map::set_of_band(seat.column.band, seat.k(), position);
    context.exchange.ask<wire::ListStripes>(
        leader_of(context, set), {set, seat.band.revision, from, to}, {},
        [asked, position, set](const Result<wire::ListStripesReply>& reply, const Buffer&) {
          if (reply.ok() && reply->ok)
            asked->add(position, *reply);
          else
            asked->trouble = "set " + std::to_string(set.index) + " does not say what it needs: " +
                             (reply.ok() ? reply->text : reply.error().message());
          if (--asked->open == 0) asked->end();
        });
  }
}

void ask_whether_noted(Context& context, const Seat& seat, const stripe::Stripe& stripe,
                       std::function<void(Result<bool>)> done) {
  ask_needs(context, seat, stripe.unit, behind(stripe.unit),
            [stripe, done = std::move(done)](const Result<Needs>& needs) {
              if (!needs.ok()) return done(needs.error());
              if (needs->to == stripe.unit)
                return done(Error(Code::transient, "notes are being read"));
              const auto found = needs->stripes.find(stripe);
              done(found != needs->stripes.end() && found->second.is_noted());
            });
}

}  // namespace sp::upkeep
