// Commands about reservations go one after the other. Until the cluster has agreed on a change, the
// row before it holds.
#include <algorithm>

#include "access/target/exported_device.h"
#include "access/target/operation.h"

namespace sp::target {
namespace {

Verdict verdict_of_refusal(ReservationChange::Refusal refusal) {
  using Refusal = ReservationChange::Refusal;
  switch (refusal) {
    case Refusal::none: return Verdict::done;
    case Refusal::conflict: return Verdict::conflict;
    case Refusal::invalid_key: return Verdict::invalid_key;
    case Refusal::invalid_release: return Verdict::invalid_release;
    case Refusal::too_many: return Verdict::too_many_registrants;
  }
  return Verdict::failed;
}

bool takes(const ReservationRequest& request) {
  using Action = ReservationRequest::Action;
  return request.action == Action::reserve || request.action >= Action::preempt;
}

}  // namespace

void ExportedDevice::next_reservation() {
  if (reserving_.empty() || reserving_.front()->begun || device_ == nullptr) return;
  Operation* const operation = reserving_.front();
  if (fenced_) return prove(operation, Verdict::away);
  if (!unit_holder_.empty()) return prove(operation, Verdict::conflict);
  if (operation->kind == Kind::report) return prove(operation, Verdict::done);
  ReservationChange changed = change(reservation_, operation->access->nexus_, operation->request);
  if (changed.row == reservation_) return prove(operation, verdict_of_refusal(changed.refusal));
  operation->begun = true;
  operation->change = std::make_unique<ReservationChange>(std::move(changed));
  auto kept = [weak = weak_from_this(), operation](const Status& status) {
    if (const auto self = weak.lock(); self && self->device_) self->was_kept(operation, status);
  };
  if (keep_)
    keep_(operation->change->row, std::move(kept));
  else
    host_.reactor.post([kept] { kept(Status()); });
}

void ExportedDevice::was_kept(Operation* operation, const Status& status) {
  if (!status.ok()) {
    fenced_ = true;
    return finish(operation, Verdict::away);
  }
  using Action = ReservationRequest::Action;
  const ReservationChange& changed = *operation->change;
  const Action action = operation->request.action;
  reservation_ = changed.row;
  for (Access* const access : accesses_) {
    for (const auto& [nexus, notice] : changed.notices)
      if (access->nexus_ == nexus) tell(*access, notice);
    if (action != Action::preempt_and_abort ||
        std::ranges::find(changed.preempted, access->nexus_) == changed.preempted.end())
      continue;
    tell(*access, Notice::commands_aborted);
    disown([access](const Operation& other) { return other.access == access; }, Verdict::aborted);
  }
  answer_after_losers(operation, Verdict::done);
}

// Also if the command changes nothing: it may be the repeat of one whose answer has not come.
bool ExportedDevice::takes_volume(const Operation& operation) const {
  return operation.kind == Kind::reserve && operation.access != nullptr &&
         takes(operation.request) && may(*operation.access, Need::write);
}

// Whoever takes a volume relies on it that nothing of others lands after the answer.
void ExportedDevice::answer_after_losers(Operation* operation, Verdict verdict) {
  const auto of_losers = [this, operation](const Operation& other) {
    return takes(operation->request) && other.changes() &&
           (other.access == nullptr || !may(*other.access, Need::write));
  };
  if (operation->access != nullptr)
    wait_for(of_losers, *operation->access, operation->id, std::move(operation->done), verdict);
  retire(operation);
  next_reservation();
}

}  // namespace sp::target
