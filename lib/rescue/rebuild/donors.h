// Donors: what the newest state lacks is taken from an older one. A copy on a disk of format 1.3
// has no secrets of hosts, and one that version 0.1 wrote has no key-value store. Pure.
#pragma once
#include <vector>

#include "platform/io/random.h"
#include "rescue/rebuild/rebuild.h"

namespace sp::rescue {

// Of a state just read from a disk: hosts whose secret it withholds get one that nobody knows.
void lock_hosts(map::Map& state, io::Random& random);

// Keeps what this state, which is that of `source`, can give, unless a newer one gives the same.
void note_donor(Donors& donors, const map::Map& state, const Source& source);
void add(Donors& donors, Donors more);

// Completes the state of `source`, and says what was taken, and what stays missing.
std::vector<Remark> complete_state(map::Map& state, const Source& source, const Donors& donors);

}  // namespace sp::rescue
