// Loans: the part that the primary of a set has in making a stripe (upkeep/coder.h), and what it
// tells keepers (upkeep/keeper.h) of the stripes that it needs.
//
// An object is lent while no record of it is open. Its blocks go into the column on this disk. The
// seal says that all columns are durable: then the note is ordered, and only when that is decided
// the copies are given back. A client's write never waits for any of it and breaks nothing: it
// only marks the loan. Invariants:
//  - A note names a stripe only while the band's row is the one that it was lent under.
//  - It gets no block that was discarded since. One that was written since stays named: plain
//    content wins, and should that write be lost with its epoch, the stripe has what was before.
//  - Only blocks that are as they were lent are given back, and only while the band is whole.
//  - From lending until its note is decided a stripe is in every list.
// Nothing of a loan is durable: it ends with the leadership. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <set>

#include "cluster/wire/stripe_messages.h"
#include "storage/upkeep/member_set.h"

namespace sp::upkeep {

class Loans {
 public:
  explicit Loans(MemberSet& set) : set_(set) {}

  // Of all modes but thaw. A number is lent once: what answers `working` is asked `again`.
  void lend(const wire::Lend& request, const Exchange::Answer<wire::Lend>& answer);
  void seal(const wire::Seal& request);
  wire::ListStripesReply list(const wire::ListStripes& request);  // loans_list.cc

  void ordered(const wire::CopyRecord& record);
  void progress();  // something may have been decided
  void tick();
  void stop();
  size_t open() const { return loans_.size(); }
  // Objects of which the columns may hold what nobody needs, since the last call.
  std::set<ObjectId> take_unsealed() { return std::exchange(unsealed_, {}); }

 private:
  enum class Step : uint8_t { copying, lent, sealed, noted, given_back };
  struct Loan {
    Step step = Step::copying;
    stripe::Stripe stripe;
    uint8_t k = 0;
    uint64_t revision = 0;
    bool replaces = false;        // all that the note names
    BlockSet plain, coded;        // lent
    BlockSet to_copy;             // of both
    BlockSet to_give;             // back
    BlockSet written, discarded;  // since
    uint16_t all = 0, rows = 0;
    Version ordered_to;
    io::Instant moved, asked;
    std::unique_ptr<io::Timer> rest;      // between two pieces
    Exchange::Answer<wire::Lend> answer;  // of a request that waits
  };

  std::string why_not(uint64_t revision) const;
  std::string why_not_lent(const wire::Lend& request) const;
  wire::LendReply survey(ObjectId object) const;
  Loan* find(ObjectId object, Version number);
  void copy(ObjectId object, Loan& loan);
  void put(ObjectId object, Loan& loan, const BlockSet& blocks, std::vector<uint64_t> crcs,
           Buffer data);
  void rest(ObjectId object, Loan& loan);
  static void reply(Loan& loan, wire::LendStatus status, const std::string& text = "");
  bool go_on(ObjectId object, Loan& loan);
  bool order_note(ObjectId object, Loan& loan);
  bool give_back(ObjectId object, Loan& loan);
  void end(ObjectId object, const std::string& why);
  void add_listed(ObjectId object, uint32_t k, std::vector<wire::ListedStripe>& stripes);

  MemberSet& set_;
  std::map<ObjectId, Loan> loans_;
  std::set<ObjectId> unsealed_;
};

}  // namespace sp::upkeep
