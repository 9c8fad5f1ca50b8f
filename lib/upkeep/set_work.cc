#include "upkeep/set_work.h"

#include <algorithm>

namespace sp::upkeep {

void SetWork::row_revised() {
  for (auto& joiner : joiners_) joiner->row_changed();
}

void SetWork::follow_row() {
  const std::vector<DiskId>& recovering = primary_.row_.recovering;
  for (auto it = joiners_.begin(); it != joiners_.end();) {
    if (std::find(recovering.begin(), recovering.end(), (*it)->disk()) != recovering.end()) {
      ++it;
      continue;
    }
    (*it)->stop();
    it = joiners_.erase(it);
  }
  for (const DiskId id : recovering) {
    const bool known = std::any_of(joiners_.begin(), joiners_.end(),
                                   [&](const auto& joiner) { return joiner->disk() == id; });
    if (!known) joiners_.push_back(std::make_unique<Joiner>(primary_, id));
  }
  for (auto& joiner : joiners_) joiner->tick();
}

void SetWork::tick() {
  for (auto& joiner : joiners_) joiner->tick();
  if (primary_.is_sure())
    ghosts_.tick();
  else
    ghosts_.interrupt();
}

void SetWork::peer_ready() {
  for (auto& joiner : joiners_) joiner->tick();
}

void SetWork::ordered(const wire::CopyRecord&) {}

void SetWork::progress() {
  for (auto& joiner : joiners_) joiner->progress();
}

bool SetWork::copy_failed(DiskId disk, const std::string& why) {
  for (auto& joiner : joiners_) {
    if (joiner->disk() != disk || joiner->promotion_open()) continue;
    joiner->fail(why);
    return true;
  }
  return false;
}

void SetWork::discards_forgotten() {
  for (auto& joiner : joiners_) joiner->discards_forgotten();
}

void SetWork::stop() {
  for (auto& joiner : joiners_) joiner->stop();
}

bool SetWork::is_empty(VolumeId id) const { return ghosts_.is_empty(id); }

void SetWork::add_tasks(std::map<DiskId, wire::TaskReport>& tasks) const {
  for (const auto& joiner : joiners_) joiner->add_task(tasks[joiner->disk()]);
}

std::string SetWork::open_work() const {
  return joiners_.empty() ? "" : std::to_string(joiners_.size()) + " recoveries";
}

}  // namespace sp::upkeep
