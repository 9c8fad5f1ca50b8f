// TableRestorer: writes the lost pages of a disk's slot table again, from what other copies know.
// The disk is down meanwhile, and open for reading only (store/damage.h).
//
// A copy that has all that this disk has decided of a set is a *witness*. A block that it has and
// this disk does not show, in a version that this disk has decided, was on a lost page. Its
// checksum tells which orphan it is. A block that the witness has replaced since is not needed:
// this disk has the newer write as an undecided record, or gets it when it recovers.
//
// Witnesses may have lost pages too. The pages are written only when, for each set, no unexplained
// orphan is also an orphan on all witnesses. So no block is lost unnoticed. A column has no
// witness.
//
// Owned by the server, like the store. Thread rule: one reactor.
#pragma once
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "platform/base/lifetime.h"
#include "storage/serve/inspect.h"
#include "storage/store/damage.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

// The record of the set, or of the one that has its objects if the disk has missed splits.
std::optional<store::SetRecord> record_covering(const map::Map& map, const store::Store& store,
                                                SetId set);

class TableRestorer {
 public:
  TableRestorer(Context& context, DiskId disk, store::Store& store);

  // Only under a lease, and while the map knows this very disk.
  void tick();
  void answer(const wire::InspectCopy& request, const Exchange::Answer<wire::InspectCopy>& reply);
  // The disk can be closed, and opened as usual.
  bool is_done() const { return step_ == Step::restored && answers_open_ == 0; }
  bool is_idle() const { return step_ == Step::resting && answers_open_ == 0; }
  const std::string& obstacle() const { return obstacle_; }  // of the last attempt, for people

 private:
  enum class Step : uint8_t { resting, asking, writing, restored };
  struct Evidence {                  // about one set
    std::vector<bool> may_belong;    // by orphan: all witnesses may lack it too
    std::map<DiskId, size_t> heard;  // with the number of their orphans
  };
  struct Hearing {  // of one witness
    SetId set;
    DiskId disk = 0;
    store::SetRecord own;
    wire::InspectCopyReply summary{};
    ObjectId cursor{};
    bool is_listed = false;
    std::vector<ObjectId> differing{};
  };
  using Handler = void (TableRestorer::*)(wire::InspectCopyReply);

  Version complete_to(const store::SetRecord& record) const;
  void next_witness();
  void end_hearing();
  void ask(wire::Inspection what, ObjectId object, Handler handler);
  void take_summary(wire::InspectCopyReply reply);
  void take_objects(wire::InspectCopyReply reply);
  void take_blocks(wire::InspectCopyReply reply);
  void go_on();
  bool is_obsolete(const store::Orphan& orphan) const;
  std::string why_unsafe(const store::Adoption& adoption) const;
  void conclude();

  Context& context_;
  DiskId disk_;
  store::Store* store_;
  Step step_ = Step::resting;
  io::Instant next_;
  std::vector<Hearing> hearings_;  // the last one is at work
  std::map<SetId, Evidence> evidence_;
  std::map<std::pair<ObjectId, uint16_t>, store::Descriptor> missing_;
  std::string obstacle_;
  uint32_t answers_open_ = 0;
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
