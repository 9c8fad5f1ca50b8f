// The runner of background jobs.
#include "mgmt/requests/job.h"
#include "state_bench.h"

namespace sp::mgmt::test {
namespace {

using namespace std::chrono_literals;

struct SampleJob {
  Status outcome;
  int begun = 0, ended = 0;
};

Task<Status> run_sample_job(Job& job) {
  SampleJob& sample = job.core().shared<SampleJob>();
  ++sample.begun;
  const io::AtExit end([&sample] { ++sample.ended; });
  SP_AWAIT_DONE(job.core().delay(1ms));
  co_return Status(sample.outcome);
}

struct JobBench : StateBench {
  JobBench() {
    api->core().shared<JobRunner>().add(api->core(), {"sample", run_sample_job});
    api->map_changed();
  }
  Value listed() { return data("GET", "SpJobs").elements().back(); }
  bool is_in_status() {
    return call("GET", "SpStatus").body.find("JOB-FAILING") != std::string::npos;
  }
  SampleJob& sample = api->core().shared<SampleJob>();
};

TEST_CASE_FIXTURE(JobBench,
                  "a job that fails is repeated with growing pauses, and its error is shown") {
  sample.outcome = Error(Code::io, "the disk is on fire");
  world.run_for(13s);
  CHECK(sample.begun == 5);  // after 0, 1, 3, 7 and 12 seconds
  CHECK(listed()["failing"].boolean_or_false());
  CHECK(!is_in_status());
  world.run_for(5min);
  CHECK(is_in_status());

  sample.outcome = {};
  world.run_for(6s);
  CHECK(!is_in_status());
  CHECK(!listed()["failing"].boolean_or_false());
  CHECK(listed()["lastError"].text_or_empty() == "the disk is on fire");
}

TEST_CASE_FIXTURE(JobBench, "a job is cancelled when another service becomes the active one") {
  const auto self = std::exchange(member.row.cluster.active_mgmt, {{ServiceKind::mgmt, 2, 1}});
  api->map_changed();
  CHECK(sample.ended == 1);
  world.run_for(10s);
  CHECK(sample.begun == 1);
  member.row.cluster.active_mgmt = self;
  api->map_changed();
  CHECK(sample.begun == 2);
}

}  // namespace
}  // namespace sp::mgmt::test
