// Census: goes through the objects of one set of a coded group again and again, for its primary. It
// counts what is plain and what is coded, proposes to the band's coder what may be worth a stripe,
// and has all thawed while coding is undone. A small set is looked at every second, a large one
// every ten minutes. Thread rule: one reactor.
#pragma once
#include <optional>

#include "cluster/wire/stripe_messages.h"
#include "storage/upkeep/thaw.h"

namespace sp::upkeep {

class Census {
 public:
  Census(MemberSet& set, Thaw& thaw) : set_(set), thaw_(thaw) {}

  void tick();
  void add_to(wire::CodedNews& news) const;  // the last whole count, if there is one

 private:
  bool visit(ObjectId object, const map::Coding& coding, wire::Propose& message);
  void catch_up();
  bool is_merged(VolumeId layer) const;
  void end_pass();

  MemberSet& set_;
  Thaw& thaw_;
  uint64_t terms_ = 0;  // a hash of those that the last pass began under
  bool running_ = false;
  ObjectId cursor_;
  // The objects behind this one are still to be given to the thaw, which has fallen behind the
  // count. An undo may take days, and the count must not wait for it: healing needs the figures.
  std::optional<ObjectId> thawed_to_;
  int64_t objects_ = 0;
  wire::CodedNews counting_, counted_;
  io::Instant next_;
};

}  // namespace sp::upkeep
