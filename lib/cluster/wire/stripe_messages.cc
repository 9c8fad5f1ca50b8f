#include "cluster/wire/stripe_messages.h"

#include "cluster/wire/check_messages.h"
#include "cluster/wire/codec.h"

namespace sp::wire {

namespace {
constexpr uint32_t stripe_text_max = 512;
constexpr uint32_t position_last = map::data_columns_max + map::parity_columns - 1;
constexpr uint32_t stripe_blocks_max = map::data_columns_max * limits::blocks_per_object;
}  // namespace

SP_FIELDS(stripe::Unit) { c(m.layer), c(m.index); }
SP_FIELDS(stripe::Stripe) { c(m.unit), c.ranged(m.shelf, 0, stripe::shelves - 1), c(m.number); }
SP_FIELDS(map::Column) { c(m.band), c.ranged(m.position, 0, position_last); }
SP_FIELDS(Proposal) {
  c(m.unit), c.ranged(m.shift, 0, map::coded_sets_max - 1), c.since(13, m.waste_percent);
}
SP_BODY(Propose) { c(m.set), c.list(m.units, proposals_max), c.since(13, m.fill_percent); }

SP_BODY(Lend) {
  c(m.set), c(m.revision), c(m.object), c(m.number), c.ranged(m.shelf, 0, stripe::shelves - 1);
  c.ranged(m.mode, 0, static_cast<uint64_t>(LendMode::again));
}
SP_FIELDS(UsedShelf) { c(m.number), c.ranged(m.shelf, 0, stripe::shelves - 1), c(m.all); }
SP_BODY(LendReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(LendStatus::refused));
  c(m.quiet), c(m.coded), c(m.stuck), c.list(m.shelves, stripe::shelves), c(m.blocks);
  c.text(m.text, stripe_text_max);
}
SP_BODY(Seal) {
  c(m.set), c(m.object), c(m.number), c.ranged(m.all, 0, stripe_blocks_max);
  c.ranged(m.rows, 0, limits::blocks_per_object);
}

SP_FIELDS(ColumnObject) { c(m.column), c(m.disk), c(m.uuid), c(m.stripe), c(m.head); }
SP_BODY(PutColumn) {
  c(m.what), c(m.revision);
  c.list(m.blocks, limits::io_blocks_max), c.list(m.crcs, limits::io_blocks_max);
}
SP_BODY(PutColumnReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(ColumnStatus::no_space));
  c.text(m.text, stripe_text_max);
}
SP_BODY(FetchColumn) { c(m.what), c.list(m.blocks, limits::io_blocks_max); }
SP_BODY(FetchColumnReply) {
  c.ranged(m.status, 0, static_cast<uint64_t>(ColumnStatus::absent));
  c(m.good), c.list(m.crcs, limits::blocks_per_object);
}

SP_BODY(ListStripes) { c(m.set), c(m.revision), c(m.from), c(m.to); }
SP_FIELDS(ListedStripe) { c(m.stripe), c(m.shift), c(m.had), c(m.all), c(m.rows), c(m.counts); }
SP_BODY(ListStripesReply) {
  c(m.ok), c(m.to), c.list(m.stripes, listed_stripes_max), c.list(m.unknown, listed_stripes_max);
  c.text(m.text, stripe_text_max);
}
SP_BODY(LookAt) { c(m.column), c(m.disk), c.list(m.units, proposals_max); }

SP_FIELDS(Age) { c(m.set), c(m.decided_to), c(m.age_ms); }
SP_BODY(AskAges) { c.list(m.sets, aged_sets_max); }
SP_BODY(AgesReply) { c.list(m.ages, aged_sets_max * ages_of_set_max); }

SP_BODY(CheckColumn) { c(m.column), c(m.disk), c(m.from); }
SP_BODY(CheckColumnReply) {
  c(m.ok), c(m.to), c(m.compared), c(m.differing), c(m.left_out), c.text(m.text, stripe_text_max);
}

}  // namespace sp::wire
