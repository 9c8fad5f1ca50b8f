#include "access/target/reservations.h"

namespace sp::target {
namespace {

using Action = ReservationRequest::Action;
using Refusal = ReservationChange::Refusal;

bool admits_registrants(ReservationType type) {
  return type >= ReservationType::write_exclusive_registrants;
}

class Rules {
 public:
  Rules(ReservationChange& out, const std::string& nexus, const ReservationRequest& request)
      : out_(out), row_(out.row), nexus_(nexus), request_(request) {}

  Refusal apply() {
    const auto own = row_.registrants.find(nexus_);
    const bool registered = own != row_.registrants.end();
    const bool right_key = registered && own->second == request_.key;
    switch (request_.action) {
      case Action::set_key:
        if (!request_.ignore_key && (registered ? !right_key : request_.key != 0)) break;
        return request_.other_key == 0 ? unregister() : put_key();
      case Action::add_key:
        return registered && own->second != request_.other_key ? Refusal::conflict : put_key();
      case Action::remove_key:
      case Action::replace_key:
        if (!right_key && !(registered && request_.ignore_key)) break;
        return request_.action == Action::remove_key ? unregister() : put_key();
      case Action::reserve: return right_key ? reserve() : Refusal::conflict;
      case Action::release: return right_key ? release() : Refusal::conflict;
      case Action::clear: return right_key ? clear() : Refusal::conflict;
      case Action::preempt:
      case Action::preempt_and_abort: return right_key ? preempt() : Refusal::conflict;
    }
    return Refusal::conflict;
  }

 private:
  void tell_others(Notice notice) {
    for (const auto& [nexus, key] : row_.registrants)
      if (nexus != nexus_) out_.notices.emplace_back(nexus, notice);
  }
  void set(ReservationType type) {
    row_.type = static_cast<uint8_t>(type);
    row_.holder = type == ReservationType::none || is_of_all(type) ? "" : nexus_;
  }
  void let_go() {
    if (admits_registrants(type_of(row_))) tell_others(Notice::reservation_released);
    set(ReservationType::none);
  }

  Refusal put_key() {
    row_.registrants[nexus_] = request_.other_key;
    ++row_.generation;
    return row_.registrants.size() > map::registrants_max ? Refusal::too_many : Refusal::none;
  }

  Refusal unregister() {
    row_.registrants.erase(nexus_);
    if (row_.holder == nexus_ || row_.registrants.empty()) let_go();
    ++row_.generation;
    return Refusal::none;
  }

  Refusal reserve() {
    if (type_of(row_) == ReservationType::none) set(request_.type);
    return holds(row_, nexus_) && type_of(row_) == request_.type ? Refusal::none
                                                                 : Refusal::conflict;
  }

  Refusal release() {
    if (!holds(row_, nexus_)) return Refusal::none;
    if (type_of(row_) != request_.type) return Refusal::invalid_release;
    let_go();
    return Refusal::none;
  }

  Refusal clear() {
    tell_others(Notice::reservation_preempted);
    row_.registrants.clear();
    set(ReservationType::none);
    ++row_.generation;
    return Refusal::none;
  }

  Refusal preempt() {
    const ReservationType before = type_of(row_);
    const uint64_t victim = request_.other_key;
    const bool of_all = is_of_all(before) && victim == 0;
    const bool takes_over = of_all || (!row_.holder.empty() && key_of(row_.holder) == victim);
    const size_t removed = std::erase_if(row_.registrants, [&](const auto& entry) {
      if ((!of_all && entry.second != victim) || (takes_over && entry.first == nexus_))
        return false;
      if (entry.first == nexus_) return true;
      out_.notices.emplace_back(entry.first, Notice::registration_preempted);
      out_.preempted.push_back(entry.first);
      return true;
    });
    if (!takes_over && removed == 0) return victim == 0 ? Refusal::invalid_key : Refusal::conflict;
    if (takes_over && before != request_.type) tell_others(Notice::reservation_released);
    if (takes_over) set(request_.type);
    if (row_.registrants.empty()) set(ReservationType::none);
    ++row_.generation;
    return Refusal::none;
  }

  uint64_t key_of(const std::string& nexus) const {
    const auto found = row_.registrants.find(nexus);
    return found == row_.registrants.end() ? 0 : found->second;
  }

  ReservationChange& out_;
  map::Reservation& row_;
  const std::string& nexus_;
  const ReservationRequest& request_;
};

}  // namespace

bool holds(const map::Reservation& row, const std::string& nexus) {
  if (type_of(row) == ReservationType::none) return false;
  return is_of_all(type_of(row)) ? row.registrants.contains(nexus) : row.holder == nexus;
}

bool permits(const map::Reservation& row, const std::string& nexus, Need need) {
  const ReservationType type = type_of(row);
  if (type == ReservationType::none || row.holder == nexus) return true;
  const bool all_may_read = row.type % 2 == 1;
  if (need == Need::read && all_may_read) return true;
  return admits_registrants(type) && row.registrants.contains(nexus);
}

ReservationChange change(const map::Reservation& row, const std::string& nexus,
                         const ReservationRequest& request) {
  ReservationChange out{.row = row};
  if (const Refusal refusal = Rules(out, nexus, request).apply(); refusal != Refusal::none)
    return {.refusal = refusal, .row = row};
  if (out.row != row) ++out.row.revision;
  return out;
}

}  // namespace sp::target
