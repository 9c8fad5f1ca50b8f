#include "access/target/remote_copies.h"

#include <algorithm>

namespace sp::target {

using wire::CopyPhase;

namespace {

constexpr auto answer_patience = std::chrono::seconds(5);  // for each phase
constexpr auto hold_max = std::chrono::seconds(2);         // hosts may wait behind the write
constexpr size_t served_max = 256;

bool is_well_formed(const wire::CopyStep& step) {
  return step.size != 0 && step.size <= wire::copy_step_bytes_max && !step.nexus.empty() &&
         (step.from_offset | step.to_offset | step.size) % sector_bytes == 0;
}

}  // namespace

class RemoteCopies::Asked final : public RemoteCopy {
 public:
  Asked(RemoteCopies& copies, ClientId owner)
      : copies_(copies), owner_(owner), id_(++copies.last_id_), timer_(copies.host_.reactor) {
    copies_.asked_[id_] = this;
  }
  ~Asked() override {
    copies_.asked_.erase(id_);
    if (may_hold_) copies_.send_({copies_.view_.self, owner_, id_, CopyPhase::cancel});
  }
  Asked(const Asked&) = delete;
  Asked& operator=(const Asked&) = delete;

  void prepare(wire::CopyStep step, Access::Done prepared) {
    ask(CopyPhase::prepare, std::move(step), std::move(prepared));
  }
  void commit(Access::Done done) override {
    may_hold_ = false;
    ask(CopyPhase::commit, {}, std::move(done));
  }

  void receive(const wire::CopyNote& note) {
    if (note.sender != owner_ || !done_) return;
    const CopyPhase expected = may_hold_ ? CopyPhase::prepared : CopyPhase::done;
    complete(note.phase == expected            ? Verdict::done
             : note.phase == CopyPhase::failed ? Verdict::failed
                                               : Verdict::busy);
  }

 private:
  void ask(CopyPhase phase, wire::CopyStep step, Access::Done done) {
    done_ = std::move(done);
    timer_.arm(answer_patience, [this] { complete(Verdict::busy); });
    copies_.send_({copies_.view_.self, owner_, id_, phase, std::move(step)});
  }
  // The completion may destroy this object.
  void complete(Verdict verdict) {
    timer_.cancel();
    std::exchange(done_, {})(Outcome{verdict});
  }

  RemoteCopies& copies_;
  ClientId owner_;
  uint64_t id_;
  bool may_hold_ = true;  // the owner may have a write that waits for a commit
  Access::Done done_;
  io::Timer timer_;
};

RemoteCopies::RemoteCopies(io::Host& host, const View& view, Send send)
    : host_(host), view_(view), send_(std::move(send)), last_id_(host.random.number()) {}

std::unique_ptr<RemoteCopy> RemoteCopies::prepare(ClientId owner, wire::CopyStep step,
                                                  Access::Done prepared) {
  auto asked = std::make_unique<Asked>(*this, owner);
  asked->prepare(std::move(step), std::move(prepared));
  return asked;
}

void RemoteCopies::receive(const wire::CopyNote& note) {
  const Key key{note.sender, note.id};
  switch (note.phase) {
    case CopyPhase::prepare: return begin(key, note.step);
    case CopyPhase::commit: return commit(key);
    case CopyPhase::cancel: served_.erase(key); return;
    default:
      if (const auto asked = asked_.find(note.id); asked != asked_.end())
        asked->second->receive(note);
  }
}

std::shared_ptr<ExportedDevice> RemoteCopies::device_of(VolumeId volume) const {
  for (const auto& [name, group] : view_.groups)
    for (const auto& [number, exported] : group.exports)
      if (exported.volume == volume) return exported.device;
  return nullptr;
}

void RemoteCopies::begin(Key key, const wire::CopyStep& step) {
  auto source = device_of(step.from);
  if (!is_well_formed(step) || served_.size() >= served_max || served_.contains(key) ||
      !device_of(step.to) || (!source && !view_.read_elsewhere))
    return answer(key, CopyPhase::unreachable);
  Served& served = served_.try_emplace(key, host_.reactor).first->second;
  served.step = step;
  served.timer.arm(answer_patience, [this, key] { end(key, Verdict::busy); });
  auto read = lifetime_.guard([this, key](Outcome got) { hold_write(key, std::move(got)); });
  if (!source)
    return view_.read_elsewhere(step.from, step.nexus, step.from_offset, step.size, read);
  served.source = std::make_unique<Access>(std::move(source), step.nexus);
  served.source->read(step.from_offset, step.size, read);
}

void RemoteCopies::hold_write(Key key, Outcome read) {
  const auto found = served_.find(key);
  if (found == served_.end()) return;
  Served& served = found->second;
  auto destination = device_of(served.step.to);
  if (!read.ok() || !destination) return end(key, read.ok() ? Verdict::away : read.verdict);
  served.destination = std::make_unique<Access>(std::move(destination), served.step.nexus);
  // What is thin stays thin.
  const bool only_zeros =
      std::ranges::all_of(read.data.bytes(), [](std::byte one) { return one == std::byte{0}; });
  served.held = served.destination->hold(
      served.step.to_offset, served.step.size, only_zeros ? Buffer() : std::move(read.data),
      [this, key](const Outcome& written) { end(key, written.verdict); });
  if (!served.held) return;  // its completion says why
  served.timer.arm(hold_max, [this, key] { end(key, Verdict::busy); });
  answer(key, CopyPhase::prepared);
}

void RemoteCopies::commit(Key key) {
  const auto found = served_.find(key);
  if (found == served_.end() || !found->second.held) return answer(key, CopyPhase::unreachable);
  Served& served = found->second;
  // A write that has begun goes on when nobody waits for it.
  served.timer.arm(answer_patience, [this, key] { end(key, Verdict::busy); });
  served.destination->release(*std::exchange(served.held, std::nullopt));
}

void RemoteCopies::end(Key key, Verdict verdict) {
  served_.erase(key);
  const bool is_gone = verdict == Verdict::away || verdict == Verdict::busy;
  answer(key, verdict == Verdict::done ? CopyPhase::done
              : is_gone                ? CopyPhase::unreachable
                                       : CopyPhase::failed);
}

void RemoteCopies::answer(Key key, CopyPhase phase) {
  send_({view_.self, key.first, key.second, phase});
}

}  // namespace sp::target
