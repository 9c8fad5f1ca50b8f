#include "storage/upkeep/set_work.h"

#include <algorithm>

#include "cluster/map/striping.h"
#include "cluster/map/suspension.h"

namespace sp::upkeep {

void SetWork::row_revised() {
  for (auto& joiner : joiners_) joiner->row_changed();
}

void SetWork::follow_row() {
  const map::DiskSet& row = primary_.row();
  std::vector<std::pair<DiskId, bool>> wanted;  // and whether it follows
  for (const DiskId disk : row.recovering) wanted.emplace_back(disk, false);
  for (const DiskId disk : row.target)
    if (std::ranges::count(row.base, disk) + std::ranges::count(row.recovering, disk) == 0 &&
        map::is_following(primary_.context().map(), disk) &&
        !SP_PLANTED_BUG(suspended_disk_gets_nothing))
      wanted.emplace_back(disk, true);
  for (auto it = joiners_.begin(); it != joiners_.end();) {
    if (std::erase(wanted, std::pair((*it)->disk(), (*it)->follows())) != 0) {
      ++it;
      continue;
    }
    (*it)->stop();
    it = joiners_.erase(it);
  }
  for (const auto& [disk, follows] : wanted)
    joiners_.push_back(std::make_unique<Joiner>(primary_, disk, follows));
  for (auto& joiner : joiners_) joiner->tick();
}

void SetWork::tick() {
  for (auto& joiner : joiners_) joiner->tick();
  if (primary_.is_sure())
    ghosts_.tick();
  else
    ghosts_.interrupt();
  loans_.tick();
  census_.tick();
  thaw_.tick();
  tell_keepers();
}

// So that room comes back at once, and not with their next look at everything.
void SetWork::tell_keepers() {
  std::set<ObjectId> objects = loans_.take_unsealed();
  objects.merge(member_.notes().take_released());
  const map::Band* const band = objects.empty() ? nullptr : member_.band();
  if (band == nullptr) return;
  Context& context = member_.context();
  while (!objects.empty()) {
    wire::LookAt message{{band->id, 0}, 0, {}};
    for (; !objects.empty() && message.units.size() < wire::proposals_max;
         objects.erase(objects.begin()))
      message.units.push_back(member_.unit(*objects.begin(), member_.coding()->data));
    for (const DiskId disk : band->columns) {
      message.disk = disk;
      context.exchange.tell(context.place(disk).server, message);
      ++message.column.position;
    }
  }
}

void SetWork::lend(const wire::Lend& request, const Exchange::Answer<wire::Lend>& answer) {
  const SetSpan span = map::span_of(member_.context().map(), member_.id());
  if (set_at_span(member_.id(), request.object.index, span) != member_.id())
    return answer({.text = "the object has gone to another disk set"}, {});
  if (request.mode == wire::LendMode::thaw) {
    if (thaw_.want(request.object)) return answer({.status = wire::LendStatus::ok}, {});
    return answer({.text = "too many objects wait to be thawed"}, {});
  }
  loans_.lend(request, answer);
  // Nothing was lent, if all that it has in stripes is written over: it leaves them by itself.
  if (request.mode == wire::LendMode::all && member_.is_sure() &&
      member_.notes().shown(request.object) != nullptr &&
      member_.content().present(request.object) == member_.content().plain(request.object) &&
      !member_.taken.contains(request.object))
    thaw_.want(request.object, {});
}

Version SetWork::survey_number() const {
  return member_.is_sure() ? stripe::number_of(primary_.set(), primary_.epoch(), 0) : Version();
}

Version SetWork::next_number() {
  if (!member_.is_sure() || numbers_ >= stripe::numbers_per_epoch) return {};
  return stripe::number_of(primary_.set(), primary_.epoch(), ++numbers_);
}

void SetWork::peer_ready() {
  for (auto& joiner : joiners_) joiner->tick();
}

void SetWork::ordered(const wire::CopyRecord& record) {
  member_.ordered(record);
  loans_.ordered(record);
  thaw_.ordered(record);
}

void SetWork::progress() {
  for (auto& joiner : joiners_) joiner->progress();
  ghosts_.progress();
  loans_.progress();
  thaw_.progress();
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
  loans_.stop();
  thaw_.stop();
}

bool SetWork::is_empty(VolumeId id) const {
  const map::Coding* const coding = member_.coding();
  if (coding == nullptr || map::awaited_empty(*coding) != id) return ghosts_.is_empty(id);
  if (member_.ending() == 0) return true;  // other sets are about to split
  // By this map nothing is sealed any more, and a note that was ordered before has its loan.
  return member_.is_sure() && loans_.open() == 0 && member_.notes().noted({}, {}, 1).empty();
}

void SetWork::add_tasks(std::map<DiskId, wire::TaskReport>& tasks) const {
  for (const auto& joiner : joiners_)
    if (!joiner->follows()) joiner->add_task(tasks[joiner->disk()]);
}

std::string SetWork::open_work() const {
  std::string text;
  const auto add = [&text](size_t count, const char* what) {
    if (count > 0) text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + what;
  };
  add(joiners_.size(), "recoveries");
  add(loans_.open(), "loans");
  add(thaw_.is_at_work() ? 1 : 0, "objects that are thawed");
  return text;
}

}  // namespace sp::upkeep
