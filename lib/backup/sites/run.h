// Run: works off the backlog for one site (backlog.h), several shipments at a time.
//
// While a shipment takes long it looks again and again at what is new, so that one large copy keeps
// nobody else waiting. It may be ended at any moment: all that the next one needs is in the two
// clusters. Thread rule: one reactor. The Caller outlives it.
#pragma once
#include "backup/sites/caller.h"

namespace sp::sites {

struct RunOptions {
  std::vector<std::string> entities;  // as is_called() takes them; empty: all, and the errands
  bool full = false;                  // as if the site had no base
  bool dry_run = false;
  std::function<std::string(const care::Point&)> held;  // why it must not go; empty: it may
  std::function<Task<>()> heard{};  // the site has answered again during a long run
};

struct Outcome {
  std::string entity, label;
  std::string how;  // "full", "difference", "resumed"; of a wish "fetch" or "expire"
  uint64_t bytes = 0;
  Status status;
};

struct Report {
  std::vector<Outcome> outcomes;
  Status trouble;         // that is of no single one
  Status status() const;  // the trouble, or the first failure
};

Task<Report> send_backlog(Caller& caller, RunOptions options);

}  // namespace sp::sites
