#include "access/attach/device_starts_linux.h"

#include <utility>

namespace sp::attach {

void DeviceStarts::run(os::BlockingJobs& jobs, std::function<Status()> work,
                       Callback<void(Status)> done) {
  struct Start {
    std::function<Status()> work;
    bool is_dropped = false;
  };
  const auto start = std::make_shared<Start>(Start{std::move(work)});
  jobs.run(
      [shared = shared_, start] {
        // It is counted first, so that have_ended() cannot miss it.
        ++shared->open_count;
        start->is_dropped = shared->is_closed;
        return start->is_dropped ? ok_status() : start->work();
      },
      [shared = shared_, start,
       kept = std::make_shared<Callback<void(Status)>>(std::move(done))](Status status) {
        --shared->open_count;
        if (!start->is_dropped) kept->call_once(std::move(status));
      });
}

}  // namespace sp::attach
