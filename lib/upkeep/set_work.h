// SetWork: all that the primary of one set does beside reads and writes. Lives as long as that.
#pragma once
#include <memory>
#include <vector>

#include "upkeep/ghosts.h"
#include "upkeep/joiner.h"

namespace sp::upkeep {

class SetWork final : public SetUpkeep {
 public:
  explicit SetWork(Primary& primary) : primary_(primary), ghosts_(primary) {}
  static SetWork& of(Primary& primary) { return static_cast<SetWork&>(*primary.upkeep_); }

  void row_revised() override;
  void follow_row() override;
  void tick() override;
  void peer_ready() override;
  void ordered(const wire::CopyRecord& record) override;
  void progress() override;
  bool copy_failed(DiskId disk, const std::string& why) override;
  void discards_forgotten() override;
  void stop() override;
  bool is_empty(VolumeId id) const override;
  void add_tasks(std::map<DiskId, wire::TaskReport>& tasks) const override;
  std::string open_work() const override;

 private:
  friend class Joiner;

  Primary& primary_;
  Ghosts ghosts_;
  std::vector<std::unique_ptr<Joiner>> joiners_;
  uint32_t joiner_round_last_ = 0;  // given to any of them
};

}  // namespace sp::upkeep
