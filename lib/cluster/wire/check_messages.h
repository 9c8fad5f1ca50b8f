// Messages that have the server of a column of parity hold it against the data of its stripes, from
// protocol version 9 on. Fields: sp-protocol(7).
#pragma once
#include <string>
#include <vector>

#include "cluster/stripe/names.h"
#include "cluster/wire/message.h"

namespace sp::wire {

struct CheckColumn {
  map::Column column;
  DiskId disk = 0;
  stripe::Unit from;
};
// Of a few stripes that notes name.
struct CheckColumnReply {
  bool ok = false;
  stripe::Unit to;  // to be asked for next, perhaps `from`; stripe::behind_all_units: no more
  uint32_t compared = 0, differing = 0;  // the latter of the former
  uint32_t left_out = 0;                 // a column of data is away, lost or damaged
  std::string text;                      // why not, or the first difference; for people
};

}  // namespace sp::wire
