// StripeMaker: one attempt at one unit (stripe/names.h), for upkeep/coder.h.
//
//  1. Survey: all k primaries say what they have, and stripe/worth.h decides.
//  2. Lend: each puts its blocks into its column (upkeep/loans.h).
//  3. Code, only when all have done so: the rows are fetched from the columns, some at a time, and
//     parity and head are put. Steps 2 and 3 rest while clients ask (upkeep/coding_pace.h).
//  4. Seal, only when all of that is durable.
// So each column is touched after all loans were given and before any seal, on which keepers rely
// (upkeep/keeper.h). Whatever is refused ends the attempt, and nothing of it is durable here.
// Thread rule: one reactor.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/stripe/head.h"
#include "cluster/stripe/worth.h"
#include "cluster/wire/stripe_messages.h"
#include "storage/upkeep/coding_pace.h"

namespace sp::upkeep {

class StripeMaker : public std::enable_shared_from_this<StripeMaker> {
 public:
  // Once, in a later turn than start(). `why_not`: it was given up; `made`: a stripe.
  using Ended = std::function<void(bool made, const std::string& why_not)>;

  using TakeNumber = std::function<Version()>;  // for the stripe; zero: none now

  // `fill_percent`: of the disk of the server that proposes. `number` serves for the survey.
  StripeMaker(Context& context, CodingPace& pace, const map::Band& band, wire::Proposal what,
              uint8_t fill_percent, Version number, TakeNumber take_number, Ended ended);

  void start();
  void tick();

 private:
  template <class Request, class Then>
  void ask(ServiceId server, const Request& request, Buffer data, Then then);
  void ask_members(wire::LendMode mode);
  void ask_member(uint32_t position, wire::LendMode mode);
  void member_answered(uint32_t position, const wire::LendReply& reply);
  void surveyed();
  void lent();
  void fetch_rows();
  void fetched(uint32_t position, uint32_t count, const wire::FetchColumnReply& reply, Buffer data);
  void put_rows();
  void rest();
  void put_head();
  void put(uint32_t position, bool head, uint32_t first, const Buffer& data,
           void (StripeMaker::*then)());
  void seal();
  void tell_members(uint32_t all, uint32_t rows);
  void end(bool made, const std::string& why_not);
  wire::ColumnObject column(uint32_t position) const;
  SetId set_at(uint32_t position) const { return map::set_of_band(band_.id, k_, position); }

  Context& context_;
  CodingPace& pace_;
  map::Band band_;
  uint32_t k_;
  uint8_t fill_percent_;
  stripe::Stripe stripe_;
  TakeNumber take_number_;
  Ended ended_;  // none: it is over
  wire::LendMode mode_ = wire::LendMode::ask;
  std::vector<std::optional<ObjectId>> members_;  // by position; those that are asked
  std::vector<wire::LendReply> replies_;
  std::vector<uint32_t> ask_again_;
  stripe::Head head_;
  std::vector<std::vector<uint16_t>> blocks_;  // of each member, by row
  std::vector<uint64_t> crcs_;                 // as the head has them
  std::vector<Buffer> data_;                   // of the rows at work
  uint32_t row_ = 0, rows_ = 0;                // the first of these, and how many
  uint32_t open_ = 0;                          // answers of this step
  io::Instant moved_;
  io::Timer rest_;
};

}  // namespace sp::upkeep
