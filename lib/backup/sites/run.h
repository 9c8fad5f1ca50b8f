// Run: works off the backlog for one site (backlog.h), several shipments at a time.
//
// While a shipment takes long it looks again and again at what is new, so that one large copy keeps
// nobody else waiting. It may be ended at any moment: all that the next one needs is in the two
// clusters. Thread rule: one reactor; `done` runs once, in a later turn. The Caller outlives it.
#pragma once
#include <deque>

#include "backup/sites/caller.h"
#include "platform/base/lifetime.h"

namespace sp::sites {

struct RunOptions {
  std::vector<std::string> entities;  // as is_called() takes them; empty: all, and the errands
  bool full = false;                  // as if the site had no base
  bool dry_run = false;
  std::function<std::string(const care::Point&)> held;  // why it must not go; empty: it may
  std::function<void(Done)> heard{};  // the site has answered again during a long run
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

class Run {
 public:
  Run(Caller& caller, RunOptions options, std::function<void(Report)> done);

 private:
  using Chore = std::function<std::shared_ptr<void>(Done done)>;
  void survey();
  void surveyed(const Status& status);
  void forgive_failures();
  void look_at_site();
  void take_wishes(const Pairs& bucket);
  void plan();
  void take_tags(std::map<VolumeId, Pairs> changes);
  void tell_ending(const Ending& ending);
  bool is_meant(const Shipment& shipment) const;
  Status may_go(const Shipment& shipment) const;
  void go_on();
  void begin(const Chore& chore);
  void ship(Shipment shipment);
  void shipped(const Shipment& shipment, const Result<uint64_t>& bytes);
  void abandon(const Shipment& shipment);
  void drained();
  void note(const Status& status);

  Caller& caller_;
  Home& home_;
  RunOptions options_;
  std::function<void(Report)> done_;
  care::Config config_;
  Holdings holdings_;
  std::set<std::string> arrived_;  // since the site was last asked
  VolumeId horizon_ = 0;
  std::deque<Shipment> shipments_;
  std::deque<Chore> chores_, wishes_;
  std::map<uint64_t, std::shared_ptr<void>> working_;
  uint64_t work_last_ = 0;
  std::map<std::string, Shipment> shipping_;     // by entity
  std::set<VolumeId> unreadable_;                // snapshots
  std::map<std::string, uint32_t> failures_;     // by entity and label
  std::map<std::string, io::Instant> given_up_;  // of those, what was tried and when last
  std::set<std::string> wished_;
  std::set<VolumeId> endings_told_;
  bool site_hears_endings_ = true;  // one of version 0.1.0 does not
  bool surveying_ = false, plan_again_ = false, survey_again_ = false, copies_noted_ = false;
  Report report_;
  io::Timer tick_;
  Lifetime life_;
};

}  // namespace sp::sites
