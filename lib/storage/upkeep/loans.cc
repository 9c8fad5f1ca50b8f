#include "storage/upkeep/loans.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::upkeep {

namespace {
using wire::LendStatus;
constexpr io::Duration answer_held_max = limits::copy_timeout / 3;
constexpr size_t loans_max = 64;  // of a set; its band has one coder, and earlier ones may linger
}  // namespace

// Why nothing may be lent or sealed under this row; empty: it may.
std::string Loans::why_not(uint64_t revision) const {
  const map::Band* const band = set_.band();
  if (band == nullptr || set_.ending() != 0) return "the template is not coded";
  if (band->revision != revision) return "the band has other disks";
  if (!set_.is_sure()) return "a disk set of the band may not decide";
  return "";
}

std::string Loans::why_not_lent(const wire::Lend& request) const {
  Context& context = set_.context();
  if (std::string why = why_not(request.revision); !why.empty()) return why;
  const map::Band& band = *set_.band();
  if (std::string why = map::why_not_whole(context.map(), band); !why.empty()) return why;
  if (band.columns[map::column_of_set(set_.id(), set_.coding()->data).position] != set_.disk().id)
    return "a disk set is not led by the disk of its column";
  if (set_.row().acting.size() < limits::copies_max) return "a disk set lacks a copy";
  if (context.map().is_deleted(request.object.volume)) return "the volume is deleted";
  if (set_.taken.contains(request.object) || loans_.size() >= loans_max)
    return "an object is lent already, or being thawed";
  if (request.mode == wire::LendMode::ask) return "";
  const map::DiskSet* const coder = context.row(stripe::coder_of(set_.id().group, request.number));
  if (coder == nullptr || coder->epoch != request.number.epoch()) return "the coder is another one";
  if (set_.is_held(request.object.volume)) return "a snapshot is being taken";
  // A write that is decided later would be given back as if it had been lent.
  if (set_.is_open(request.object) && !SP_PLANTED_BUG(coder_lends_beside_open_write))
    return "an object is being written";
  return "";
}

wire::LendReply Loans::survey(ObjectId object) const {
  wire::LendReply reply;
  reply.status = LendStatus::ok;
  reply.stuck = set_.is_stuck(object);
  const BlockSet plain = set_.content().plain(object);
  if (!reply.stuck && set_.is_quiet(object)) reply.quiet = static_cast<uint16_t>(plain.count());
  const stripe::Note& note = *set_.notes().ordered(object);
  reply.coded = static_cast<uint16_t>((note.blocks() & ~plain).count());
  for (const stripe::Part& part : note.parts)
    reply.shelves.push_back({part.number, part.shelf, part.all});
  return reply;
}

void Loans::lend(const wire::Lend& request, const Exchange::Answer<wire::Lend>& answer) {
  const ObjectId object = request.object;
  const io::Instant now = set_.context().now();
  const auto say = [&](LendStatus status, std::string text) {
    answer({.status = status, .text = std::move(text)}, {});
  };
  if (Loan* const known = find(object, request.number)) {
    reply(*known, LendStatus::working);
    known->answer = answer, known->asked = now;
    if (known->step != Step::copying) reply(*known, LendStatus::ok);
    return;
  }
  // The column keeps what it has under a number: a second loan would give back newer content.
  if (request.mode == wire::LendMode::again) return say(LendStatus::refused, "a loan has ended");
  if (std::string why = why_not_lent(request); !why.empty())
    return say(LendStatus::refused, std::move(why));
  if (!set_.notes().ready(object)) return say(LendStatus::working, "");
  if (const Error* const why = set_.notes().unreadable(object))
    return say(LendStatus::refused, why->message());
  const wire::LendReply found = survey(object);
  if (request.mode == wire::LendMode::ask) return answer(found, {});
  for (const wire::UsedShelf& used : found.shelves)
    if (used.shelf == request.shelf) return say(LendStatus::refused, "the shelf is in use");
  Loan loan;
  loan.k = set_.coding()->data;
  loan.stripe = {set_.unit(object, loan.k), request.shelf, request.number};
  loan.revision = request.revision;
  loan.replaces = request.mode == wire::LendMode::all;
  const BlockSet plain = set_.content().plain(object);
  if (found.quiet > 0) loan.plain = plain;
  if (loan.replaces) loan.coded = set_.notes().shown(object)->blocks() & ~plain;
  loan.to_copy = loan.plain | loan.coded;
  if (loan.to_copy.none()) return say(LendStatus::ok, "");
  loan.answer = answer, loan.asked = loan.moved = now;
  set_.taken.insert(object);
  copy(object, loans_[object] = std::move(loan));
}

Loans::Loan* Loans::find(ObjectId object, Version number) {
  const auto found = loans_.find(object);
  return found == loans_.end() || found->second.stripe.number != number ? nullptr : &found->second;
}

// What changes meanwhile is marked, so it does not matter which of its contents the column gets.
void Loans::copy(ObjectId object, Loan& loan) {
  loan.moved = set_.context().now();
  if (loan.to_copy.none()) {
    loan.step = Step::lent;
    return reply(loan, LendStatus::ok);
  }
  const uint32_t rows = set_.context().tuning.stripe_rows * (set_.pace().gives_way() ? 1 : 2);
  const BlockSet blocks = first_of(loan.to_copy, std::min(rows, limits::io_blocks_max));
  loan.to_copy &= ~blocks;
  set_.content().gather(object, blocks,
                        [this, weak = set_.weak(), object, number = loan.stripe.number, blocks](
                            Result<std::vector<uint64_t>> crcs, Buffer data) {
                          const auto alive = weak.lock();
                          Loan* const same = alive ? find(object, number) : nullptr;
                          if (same == nullptr) return;
                          if (crcs.ok())
                            return put(object, *same, blocks, std::move(*crcs), std::move(data));
                          if (crcs.error().code() == Code::damaged) set_.stick(object);
                          end(object, crcs.error().message());
                        });
}

void Loans::put(ObjectId object, Loan& loan, const BlockSet& blocks, std::vector<uint64_t> crcs,
                Buffer data) {
  wire::PutColumn request;
  request.what = {map::column_of_set(set_.id(), loan.k), set_.disk().id, set_.disk().uuid,
                  loan.stripe};
  request.revision = loan.revision;
  request.blocks = stripe::numbers_of(blocks);
  request.crcs = std::move(crcs);
  Context& context = set_.context();
  context.exchange.ask(context.self.service, request, std::move(data),
                       [this, weak = set_.weak(), object, number = loan.stripe.number](
                           const Result<wire::PutColumnReply>& put, const Buffer&) {
                         const auto alive = weak.lock();
                         Loan* const same = alive ? find(object, number) : nullptr;
                         if (same == nullptr) return;
                         if (put.ok() && put->status == wire::ColumnStatus::ok)
                           return rest(object, *same);
                         end(object, put.ok() ? put->text : put.error().message());
                       });
}

// Each server is a member of k times as many stripes as it codes.
void Loans::rest(ObjectId object, Loan& loan) {
  Context& context = set_.context();
  const auto blocks = static_cast<uint32_t>((loan.plain | loan.coded).count());
  const io::Duration rest =
      set_.pace().rest_after(loan.moved, loan.k, blocks / context.tuning.stripe_rows + 1);
  if (rest == io::Duration::zero()) return copy(object, loan);
  if (!loan.rest) loan.rest = std::make_unique<io::Timer>(context.host.reactor);
  loan.rest->arm(rest, [this, object] { copy(object, loans_.at(object)); });
}

void Loans::reply(Loan& loan, LendStatus status, const std::string& text) {
  if (!loan.answer) return;
  std::exchange(loan.answer, nullptr)(
      {.status = status, .blocks = loan.plain | loan.coded, .text = text}, {});
}

void Loans::seal(const wire::Seal& request) {
  Loan* const loan = find(request.object, request.number);
  if (loan == nullptr || loan->step > Step::lent) return;
  const size_t had = (loan->plain | loan->coded).count();
  const bool fits =
      had <= request.rows && request.rows <= request.all && request.all <= request.rows * loan->k;
  if (!fits || loan->step != Step::lent) return end(request.object, "the stripe was given up");
  loan->step = Step::sealed;
  loan->all = request.all, loan->rows = request.rows;
  loan->moved = set_.context().now();
  if (!go_on(request.object, *loan)) end(request.object, "");
}

void Loans::ordered(const wire::CopyRecord& record) {
  const auto found = loans_.find(record.object);
  if (found == loans_.end() || is_neutral(record)) return;
  SP_PROBE(upkeep_lent_object_changes);
  Loan& loan = found->second;
  (record.discard ? loan.discarded : loan.written) |=
      run_of(record.first_block, record.block_count);
}

// False: it is over.
bool Loans::go_on(ObjectId object, Loan& loan) {
  if (loan.step == Step::sealed && !order_note(object, loan)) return false;
  // Ordered together, a copy without room for the note would take the discards alone.
  const bool decided = set_.decided_to() >= loan.ordered_to;
  if (loan.step == Step::noted && (decided || SP_PLANTED_BUG(coder_gives_back_before_note)))
    return give_back(object, loan);
  return loan.step != Step::given_back || !decided;
}

bool Loans::order_note(ObjectId object, Loan& loan) {
  const bool by_any_row = SP_PLANTED_BUG(seal_by_old_row) && set_.band() != nullptr;
  if (!why_not(by_any_row ? set_.band()->revision : loan.revision).empty()) return false;
  const stripe::Note* const before = set_.notes().ordered(object);
  if (before == nullptr || set_.context().map().is_deleted(object.volume)) return false;
  const Space::Answer room = set_.room_for_note();
  // A disk that is full, be it by the columns of this stripe, takes a note for which it gets room
  // back. Only the loans of the few stripes under way come here, and the store has room for those.
  const bool pays = !before->parts.empty() || (loan.plain & ~loan.written & ~loan.discarded).any();
  if (room == Space::Answer::full && !pays) {
    set_.stick(object);  // else the stripe, which is waste in part, is made anew at once
    return false;
  }
  if (room == Space::Answer::unknown || set_.is_held(object.volume)) return true;
  stripe::Part part{loan.stripe.number, loan.stripe.shelf, loan.k, 0, loan.all, loan.rows, {}};
  part.had = static_cast<uint16_t>((loan.plain | loan.coded).count());
  // A sweep or a merge takes blocks out of the note before it discards them.
  part.blocks = loan.plain | (loan.coded & before->blocks());
  if (!SP_PLANTED_BUG(coder_forgets_discards)) part.blocks &= ~loan.discarded;
  if (part.blocks.none()) return false;
  // What else the note names, in a stripe that is replaced, was under plain content when it was
  // lent.
  stripe::Note note = loan.replaces ? stripe::Note() : *before;
  note.remove(part.blocks);
  note.parts.push_back(part);
  SP_PROBE(upkeep_note_ordered);
  if (loan.replaces) SP_PROBE(upkeep_stripes_replaced);
  loan.step = Step::noted;
  loan.to_give = loan.plain & part.blocks;
  set_.keep_note(object, note);
  loan.ordered_to = set_.ordered_to();
  return true;
}

bool Loans::give_back(ObjectId object, Loan& loan) {
  const map::Band* const band = set_.band();
  if (band == nullptr || set_.ending() != 0) return false;
  if (!set_.is_sure() || set_.is_held(object.volume) ||
      !map::why_not_whole(set_.context().map(), *band).empty())
    return true;
  const BlockSet written = SP_PLANTED_BUG(coder_gives_back_written) ? BlockSet() : loan.written;
  loan.to_give &= ~written;
  // One record goes over all that lies between blocks that stay.
  const BlockSet stay = (set_.content().plain(object) | written) & ~loan.to_give;
  const bool all = each_run(~stay, [&](uint16_t first, uint16_t count) {
    const BlockSet run = run_of(first, count);
    if ((run & loan.to_give).none()) return true;
    if (set_.room() == 0) return false;
    set_.give_back(object, first, count);
    loan.to_give &= ~run;
    loan.ordered_to = set_.ordered_to();
    loan.moved = set_.context().now();
    return true;
  });
  if (all) loan.step = Step::given_back;
  return true;
}

void Loans::progress() {
  for (auto next = loans_.begin(); next != loans_.end();) {
    auto& [object, loan] = *next++;
    if (!go_on(object, loan)) end(object, "");
  }
}

void Loans::tick() {
  const io::Instant now = set_.context().now();
  for (auto next = loans_.begin(); next != loans_.end();) {
    auto& [object, loan] = *next++;
    if (now - loan.asked >= answer_held_max) reply(loan, LendStatus::working);
    if (set_.decided_to() < loan.ordered_to) continue;
    std::string why = loan.step <= Step::lent ? why_not(loan.revision) : "";
    if (SP_PLANTED_BUG(seal_by_old_row)) why.clear();
    if (now - loan.moved >= set_.context().tuning.loan_max) why = "the loan has run out";
    if (!why.empty()) end(object, why);
  }
  progress();
}

void Loans::end(ObjectId object, const std::string& why) {
  auto node = loans_.extract(object);
  set_.taken.erase(object);
  if (node.mapped().step < Step::noted) {
    SP_PROBE(upkeep_loan_ends_unsealed);
    unsealed_.insert(object);
  }
  reply(node.mapped(), LendStatus::refused, why);
}

void Loans::stop() {
  while (!loans_.empty()) end(loans_.begin()->first, "a disk set has another primary");
}

}  // namespace sp::upkeep
