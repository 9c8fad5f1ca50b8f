// Store: the audit log as one service sees it. Appending never blocks and never fails. What cannot
// be written is counted. Thread rule: any thread may append and tally. The other functions, and all
// completions, belong to one reactor.
#pragma once
#include <functional>

#include "audit/query.h"

namespace sp::audit {

// Each chain has its own share of the space, so that a flood in one erases nothing in another.
enum class Chain {
  changes,
  refusals,   // of a management service also the beginnings of requests, which may still fail
  outsiders,  // of a beacon: commands of clients; of a management service: invalid tokens
};

struct Health {
  bool has_tried = false, has_failed = false;               // since the start
  uint64_t lost = 0;                                        // records, since the start
  uint64_t waiting = 0;                                     // records in memory
  std::string why;                                          // empty: the records are written
  std::vector<std::pair<std::string, Head>> heads;          // by the name of the chain
  std::vector<std::pair<std::string, Head>> flushed_heads;  // these survive a power failure
};

class Store {
 public:
  virtual ~Store() = default;
  virtual void append(Chain chain, Record record) = 0;
  // For refusals that anybody can cause: repetitions are summed up (tally.h). It sets the time.
  virtual void tally(Chain chain, Record record) = 0;
  virtual Health health() const = 0;
  // The index of the last command that an earlier start has written, or 0.
  virtual uint64_t last_index(Chain chain) const = 0;

  // These read the chains of all services of the node.
  virtual void read(Query query, std::function<void(Result<Page>)> done) = 0;
  virtual void verify(std::vector<std::string> expected,
                      std::function<void(Result<std::vector<Verdict>>)> done) = 0;
};

}  // namespace sp::audit
