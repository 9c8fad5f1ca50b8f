// Warnings that an administrator knows of and lives with for a while. They count as notes.
//
// An acknowledgement is of one text. So it ends when the figures in that text change, as with one
// more media error. Nothing that says that data is not served or lacks a copy can be acknowledged:
// a rolling upgrade waits for exactly those to end.
//
// They are kept in a bucket of the key-value store. Pure.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "api/calls/status.h"
#include "api/findings.h"
#include "api/value.h"

namespace sp::api {

inline constexpr char acknowledged_bucket[] = "sp-acknowledged";
// Its pairs. By code and text: until when, in milliseconds since 1970.
using Acknowledged = std::map<std::string, std::string>;

Findings with_acknowledged(const Findings& findings, const Acknowledged& pairs, int64_t now_ms);

struct Acknowledging {
  Acknowledged changes;  // an empty value deletes
  uint64_t seconds = 0;
  std::vector<std::string> texts;  // of the warnings
  void put(Json& json) const;      // the members of the answer, into an open object
};
// `findings`: all that there are now.
Result<Acknowledging> acknowledge(const SpAcknowledge& request, const Findings& findings,
                                  const Acknowledged& pairs, int64_t now_ms);

}  // namespace sp::api
