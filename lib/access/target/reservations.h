// The rules of persistent reservations, of SPC-4 (5.13) and of NVMe (Base 8.1.22), over the row
// that the cluster keeps. A nexus is whoever registers, by a text that outlives a change of the
// owner: the host id of NVMe; of iSCSI the initiator's name, its ISID and the network. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "cluster/map/target.h"

namespace sp::target {

// As NVMe numbers them.
enum class ReservationType : uint8_t {
  none = 0,
  write_exclusive,
  exclusive_access,
  write_exclusive_registrants,
  exclusive_access_registrants,
  write_exclusive_all,
  exclusive_access_all,
};
inline ReservationType type_of(const map::Reservation& row) { return ReservationType{row.type}; }
// Every registrant holds it, and map::Reservation::holder is empty.
inline bool is_of_all(ReservationType type) { return type >= ReservationType::write_exclusive_all; }
bool holds(const map::Reservation& row, const std::string& nexus);

enum class Need : uint8_t { read, write };
bool permits(const map::Reservation& row, const std::string& nexus, Need need);

struct ReservationRequest {
  enum class Action : uint8_t {
    set_key,      // SCSI REGISTER: registers, replaces, or with a new key of 0 unregisters
    add_key,      // NVMe: register,
    remove_key,   // unregister,
    replace_key,  // and replace
    reserve,
    release,
    clear,
    preempt,
    preempt_and_abort,
  };
  Action action = Action::set_key;
  uint64_t key = 0;        // that the nexus says it has
  uint64_t other_key = 0;  // the new one, or the one that is preempted
  bool ignore_key = false;
  ReservationType type = ReservationType::none;
};

// What a nexus is told of that another one did: a unit attention, or an entry of NVMe's log.
enum class Notice : uint8_t {
  registration_preempted,
  reservation_released,
  reservation_preempted,  // by a clear
  commands_aborted,       // by a preempt and abort: those that still wait for data have to go, too
  reset,                  // of the logical unit; likewise
};

struct ReservationChange {
  enum class Refusal : uint8_t { none, conflict, invalid_key, invalid_release, too_many };
  Refusal refusal = Refusal::none;
  map::Reservation row;  // as it is to be; with the next revision if it differs
  std::vector<std::pair<std::string, Notice>> notices;
  std::vector<std::string> preempted;
};
// Of reserve and both preempts the type is one from 1 to 6: the caller has seen to that.
ReservationChange change(const map::Reservation& row, const std::string& nexus,
                         const ReservationRequest& request);

}  // namespace sp::target
