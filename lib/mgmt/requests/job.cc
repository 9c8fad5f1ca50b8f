#include "mgmt/requests/job.h"

namespace sp::mgmt {

Job::Job(Core& core, const JobSpec& spec) : core_(core), spec_(spec) {}

void Job::report(const Status& outcome) {
  if (outcome.ok()) return failure_.since.reset();
  const std::string& message = outcome.error().message();
  if (!failure_.since && message != failure_.message)
    core_.host.log.info("a background job has failed, and tries again",
                        {{"job", std::string(spec_.name)}, {"why", message}});
  failure_ = {message, core_.time_ms(), failure_.since.value_or(core_.now()), failure_.count + 1};
}

Task<> Job::propose_or_report(map::Command command) {
  SP_AWAIT_VALUE(const Result<uint64_t> index, core_.propose(command));
  if (!index.ok()) report(index.error());
}

Task<> Job::repeat() {
  io::Backoff backoff(spec_.interval, std::max(spec_.interval, spec_.retry_max));
  for (uint64_t failures = failure_.count;;) {
    SP_AWAIT_VALUE(const Status outcome, spec_.run(*this));
    if (outcome.ok() || !failure_.since) backoff.reset();
    // A success does not hide what was reported since the last round.
    if (!outcome.ok() || failure_.count == failures) report(outcome);
    failures = failure_.count;
    SP_AWAIT_DONE(core_.delay(backoff.next()));
  }
}

void JobRunner::map_changed() {
  for (Job& job : jobs_) {
    const bool is_wanted = (job.spec_.also_when_inactive || job.core_.in_place()) &&
                           (job.spec_.has_work == nullptr || job.spec_.has_work(job.core_));
    if (is_wanted == job.is_running()) continue;
    job.failure_.since.reset();
    job.task_ = is_wanted ? job.repeat() : Task<>();
  }
}

void JobRunner::stop() {
  for (Job& job : jobs_) job.task_.cancel();
}

}  // namespace sp::mgmt
