// The rig of the laws: one case on a simulated cluster, and the verdict on it.
//
// A law is a function that runs for each combination of the rows of some tables. It may harm the
// world in any way, but it sees the cluster as a user does: by answers to requests, and by the API.
// No administrator helps. Only a process that has ended by itself starts again, as under systemd.
//
// SP_CASE=TEXT runs the cases whose name has that text. SP_CASE_LOG=1 prints their logs.
// SP_CASE_SEED=N gives all cases other seeds. Thread rule: the world's.
#pragma once
#include <doctest/doctest.h>

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "sim/cluster/advance.h"
#include "sim/cluster/cluster.h"

namespace sp::sim::laws {

struct Finding {
  std::string code, severity, text;
  std::set<NodeId> nodes;
  std::set<DiskId> disks;
  api::Value row;  // as the API gave it
};

// An answer to SpStatus.
struct Health {
  std::string severity;  // "ok", "warning" or "critical"
  std::vector<Finding> findings;
  api::Value data;

  bool is_ok() const { return severity == "ok"; }
  const Finding* find(std::string_view code) const;  // null: there is none
  bool warns_of(NodeId node) const;                  // above a note
  std::string text() const;                          // all above a note, for a failure
};

// One volume, "volume1" of the template "work" on the group "all", with a light load on all of its
// objects. Each storage node has a management service.
ClusterSetup plain_setup();

class Case {
 public:
  Case(const std::string& name, ClusterSetup setup);

  Status start();  // the cluster works, and hard disks have their journals

  // For a Visitor or a Caller. It also runs the checkers of the data.
  Advance advance();
  Status wait(io::Duration time);
  // Asks once a second. Code::timed_out has `what` as its text.
  Status await(const std::string& what, const std::function<bool()>& reached, io::Duration limit);

  // As a command does. Code::refused: nothing has changed. Code::timed_out: the outcome is not
  // known. The text has the name of the API's error.
  Result<api::Value> get(const std::string& path);
  Result<api::Value> post(const std::string& path, const std::string& json = "");

  Result<Health> health();
  Result<Health> health_at(NodeId node);  // of the management service there, in one try
  Status await_health(const std::string& what, const std::function<bool(const Health&)>& reached,
                      io::Duration limit);
  Status await_ok(io::Duration limit = std::chrono::minutes(10));

  // Of the load of the setup: the requests that were answered in each second of this time.
  Result<double> rate(io::Duration time);
  // The longest that one of its requests has waited since the last call.
  io::Duration take_longest_wait();

  const std::string& wrong() const { return wrong_; }  // what a checker of the data has found

  Cluster cluster;

 private:
  bool run_until(const std::function<bool()>& reached, io::Duration limit);
  void look();
  Result<api::Value> call(const Management::Call& call, std::optional<size_t> process);

  std::string wrong_;
  io::Instant look_at_;
  io::Duration longest_wait_{};
};

inline Error broken(std::string text) { return {Code::failed, std::move(text)}; }

// Whether SP_CASE lets a case of this name run.
bool is_chosen(const std::string& name);

// Starts a case, and runs the law on it. The test fails if the law does, unless exceptions.tsv
// names the case. Then it fails if the law holds. `name` is "LAW: ROW, ROW".
void judge(const std::string& name, const ClusterSetup& setup,
           const std::function<Status(Case&)>& law);

}  // namespace sp::sim::laws
