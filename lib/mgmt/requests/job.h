// Background jobs of the management service. A job is one file that ends with a function
// `JobSpec NAME_job()`, which the build finds.
//
// The runner starts the job's task, and cancels it when the job is not wanted any more. After an
// error it starts the task again with growing pauses. After a success it waits for `interval`. A
// task may also loop for ever. The call SpJobs shows the last error of each job.
// Thread rule: one reactor. A Job outlives its task.
#pragma once
#include <list>

#include "mgmt/requests/core.h"

namespace sp::mgmt {

class Job;

struct JobSpec {
  std::string_view name;
  Task<Status> (*run)(Job&);
  io::Duration interval = std::chrono::seconds(1);
  // Otherwise it runs while Core::in_place(). The lease may have ended, so check Core::active()
  // before acting on the map.
  bool also_when_inactive = false;
  // Asked after each change of the map, so it must be quick. Null: the job always has work.
  bool (*has_work)(Core&) = nullptr;
  io::Duration retry_max = std::chrono::seconds(5);  // the longest pause after an error
};

class Job {
 public:
  Job(Core& core, const JobSpec& spec);

  Core& core() const { return core_; }
  const map::Map& map() const { return core_.map(); }
  const JobSpec& spec() const { return spec_; }
  bool is_running() const { return task_.is_pending(); }

  // For a task that goes on after an error. The runner reports what the task returns.
  void report(const Status& outcome);
  // Proposes, and reports a refusal. For commands that the job's next look would find due again.
  Task<> propose_or_report(map::Command command);

  struct Failure {
    std::string message;
    int64_t time_ms = 0;
    std::optional<io::Instant> since;  // all outcomes since then were errors
    uint64_t count = 0;                // since the start of the service
  };
  const Failure& last_failure() const { return failure_; }

 private:
  friend class JobRunner;
  Task<> repeat();

  Core& core_;
  const JobSpec spec_;
  Failure failure_;
  Task<> task_;
};

// It is shared by the Core.
class JobRunner {
 public:
  void add(Core& core, const JobSpec& spec) { jobs_.emplace_back(core, spec); }
  void map_changed();  // starts and cancels tasks
  void stop();
  const std::list<Job>& jobs() const { return jobs_; }

 private:
  std::list<Job> jobs_;
};

}  // namespace sp::mgmt
