#include "sim/focus.h"

#include <algorithm>

namespace sp::sim {

std::span<const Focus> focuses() {
  static constexpr Focus all[] = {
      {"table-pages", "drill=1", "each copy loses a page of its slot table"},
      {"lone-copy", "drill=2", "a drive loses its newest writes, and starts first"},
      {"dead-writer", "drill=3", "a writer dies with the copies that have its last write"},
      {"last-block", "drill=4", "only a copy that was offline has a block intact"},
      {"interrupted", "drill=5", "a new copy is interrupted more often than it can be filled"},
      {"spare", "drill=6", "a disk is replaced by a smaller one"},
      {"hybrid", "drill=7", "a hybrid template loses one of its fast disks"},
      {"templates", "drill=8", "one template can be healed, and another one cannot"},
      {"log-pages", "drill=9", "some or all copies lose a page of their live log"},
      {"bad-sectors", "drill=10", "one disk or each gets a bad sector in each kind of metadata"},
      {"full-recovery", "drill=11", "a full disk fails, and returns to more than it can hold"},
      {"metadata", "w_rot=40 log_pages=128 think_ms=20 length=4 min_copies=2 slots=0 drill=0",
       "logs, slot tables and saved indexes decay among other faults"},
      {"suspensions", "w_disk=60 discards_percent=30 drill=0",
       "disks are suspended, follow in the background, and return"},
      {"copy-reads", "reads_from=2 cameras=1 discards_percent=30 coding=0 drill=0",
       "copies answer reads below snapshots and discards"},
      {"rebuilds",
       "w_place=20 w_service=20 heal_s=1 discards_percent=30 tuning=1 buggify=1 drill=0",
       "copies leave and return among discards and crashes"},
      {"loss", "beyond=1 family=1 coding=0 slots=0 drill=0",
       "all copies are lost, and the loss is accepted"},
      {"coded-loss", "beyond=1 coding=2 coding_ms=0 slots=0 drill=0",
       "more columns are lost than the parity covers"},
      {"twins", "w_twin=30 w_copy=30 w_late=20 w_reset=20 drill=0",
       "nodes and hosts are copied while they run"},
      {"sectors", "sharers=3 slots=0 drill=0", "hosts write sectors of the same blocks"},
      {"full", "slots=100 overfill=1 movers=4 length=16 load=0 tuning=1 drill=0",
       "volumes move between full disks"},
      {"layers", "cameras=2 camera_ms=200 album=5 tuning=1 discards_percent=30 slots=0 drill=0",
       "snapshots rotate among discards, with little memory for their layers"},
      {"journals", "journals=2 w_journal=30 w_io=12 direct=0 drill=0",
       "journals of hard disks fail, and are lost, damaged, foreign or old"},
      {"packing", "pack_ms=50 tuning=1 buggify=1 drill=0", "disks move blocks all the time"},
  };
  return all;
}

Status add_focus(std::string_view name, Pins& pins) {
  const auto focus = std::ranges::find(focuses(), name, &Focus::name);
  if (focus == focuses().end())
    return Error(Code::invalid, "no focus '" + std::string(name) + "'; see --list-focuses");
  for (std::string_view rest = focus->pins; !rest.empty();) {
    const std::string_view text = rest.substr(0, rest.find(' '));
    rest.remove_prefix(std::min(rest.size(), text.size() + 1));
    SP_TRY(const auto pin, parse_pin(text));
    pins.insert(pin);
  }
  return {};
}

}  // namespace sp::sim
