// The *ties* of a member are the other members that it has a move or an export with, or whose
// clients use its volumes. A member may leave the system only while no tie involves it.
// Thread rule: the reactor's.
#pragma once
#include "mgmt/system/passing.h"

namespace sp::mgmt {

struct TiesStep {
  static constexpr std::string_view step = "ties";
  struct Answer {
    Packed<std::vector<ClusterId>> ties{};
    void fields(Schema& v) { v("ties", ties); }
  };
  void fields(Schema&) {}
};
using TiesOfPeers = PeerAnswers<TiesStep::Answer>;

// Code::refused names a tie. A tie that begins after the answers loses no data, but is fenced.
Status check_no_ties(const map::Map& map, const TiesOfPeers& peers, ClusterId leaver);

}  // namespace sp::mgmt
