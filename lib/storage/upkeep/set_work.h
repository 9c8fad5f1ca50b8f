// SetWork: all that the primary of one set does beside reads and writes. Lives as long as that.
#pragma once
#include <memory>
#include <vector>

#include "storage/upkeep/census.h"
#include "storage/upkeep/ghosts.h"
#include "storage/upkeep/joiner.h"
#include "storage/upkeep/loans.h"

namespace sp::upkeep {

class SetWork final : public SetUpkeep {
 public:
  SetWork(Primary& primary, CodingPace& pace)
      : primary_(primary), ghosts_(primary_), member_(primary_, pace) {}
  static SetWork& of(Leadership primary) { return static_cast<SetWork&>(primary.upkeep()); }
  static SetWork& of(Primary& primary) { return of(Leadership(primary)); }

  void row_revised() override;
  void follow_row() override;
  void tick() override;
  void peer_ready() override;
  void ordered(const wire::CopyRecord& record) override;
  void progress() override;
  bool copy_failed(DiskId disk, const std::string& why) override;
  void discards_forgotten() override;
  void stop() override;
  std::optional<bool> frees_as_much(ObjectId top, uint16_t first, uint16_t count) override {
    return ghosts_.sweeper().frees_as_much(top, run_of(first, count));
  }
  void sweep_behind(const wire::CopyRecord& write) override { ghosts_.sweeper().hurry(write); }
  bool is_empty(VolumeId id) const override;
  void add_tasks(std::map<DiskId, wire::TaskReport>& tasks) const override;
  std::string open_work() const override;

  // For upkeep/coder.h.
  void lend(const wire::Lend& request, const Exchange::Answer<wire::Lend>& answer);
  Loans& loans() { return loans_; }
  // Of a stripe that this set is the coder of; zero: none now. A survey uses up no number: an
  // object that is not worth coding is surveyed again and again.
  Version survey_number() const;
  Version next_number();
  const Census& census() const { return census_; }

 private:
  friend class Joiner;

  void tell_keepers();

  Leadership primary_;
  Ghosts ghosts_;
  MemberSet member_;
  Loans loans_{member_};
  Thaw thaw_{member_};
  Census census_{member_, thaw_};
  uint64_t numbers_ = 0;
  std::vector<std::unique_ptr<Joiner>> joiners_;
  uint32_t joiner_round_last_ = 0;  // given to any of them
};

}  // namespace sp::upkeep
