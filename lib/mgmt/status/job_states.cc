// What the administrator sees of the background jobs.
#include <fmt/format.h>

#include "mgmt/requests/context.h"
#include "mgmt/requests/job.h"
#include "mgmt/status/parts.h"

namespace sp::mgmt {

namespace {

constexpr auto job_failure_noted_after = std::chrono::minutes(5);

Reply jobs_list(Context& context) {
  Json json;
  json.begin_array();
  for (const Job& job : context.core().shared<JobRunner>().jobs()) {
    const Job::Failure& failure = job.last_failure();
    json.begin_object().put("name", job.spec().name).put_boolean("running", job.is_running());
    json.put_boolean("failing", failure.since.has_value()).put_number("failures", failure.count);
    json.put("lastError", failure.message).key("lastErrorMs").number(failure.time_ms).end_object();
  }
  return json.end_array().take();
}

}  // namespace

// A note, because the cause usually has a warning of its own.
void job_warnings(Context& context, Findings& findings) {
  for (const Job& job : context.core().shared<JobRunner>().jobs()) {
    const Job::Failure& failure = job.last_failure();
    if (failure.since && context.core().now() - *failure.since >= job_failure_noted_after)
      findings.note(FindingCode::job_failing,
                    fmt::format("the background job '{}' keeps failing: {}", job.spec().name,
                                failure.message));
  }
}

CallRows job_calls() {
  return {{{"GET", "SpJobs", "List the background jobs, each with its last error.",
            needs(Role::viewer)},
           jobs_list}};
}

}  // namespace sp::mgmt
