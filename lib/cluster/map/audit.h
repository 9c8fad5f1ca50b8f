// What the audit log (sp-audit(8)) needs from the agreed state: who has asked for a command, and
// which services have lost records. The log itself is not in the map. Plain values.
#pragma once
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <type_traits>

#include "platform/base/ids.h"

namespace sp::map {

constexpr uint32_t level_of_authors = 9;

// Travels with a command through the Raft log. It has no effect on the state.
struct Author {
  // The beacon that takes the command from a service sets these two.
  std::optional<ServiceId> service;
  int64_t time_ms = 0;
  // The management service sets the others, if an API request has caused the command.
  std::string request, call, token, token_id, tenant, source;
  bool operator==(const Author&) const = default;
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Author>
void fields(V& v, R& row) {
  v("service", row.service);
  v("time_ms", row.time_ms);
  v("request", row.request);
  v("call", row.call);
  v("token", row.token);
  v("token_id", row.token_id);
  v("tenant", row.tenant);
  v("source", row.source);
}

// The most recent time at which a service could not write its audit log.
struct AuditLoss {
  ServiceId service;
  uint64_t records = 0;
  int64_t noted_ms = 0;
  std::string why;  // empty: the service writes again
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, AuditLoss>
void fields(V& v, R& row) {
  v("service", row.service);
  v("records", row.records);
  v("noted_ms", row.noted_ms);
  v("why", row.why);
}

// A beacon or a management service replaces its own row.
struct NoteAuditLoss {
  AuditLoss row;
};

}  // namespace sp::map
