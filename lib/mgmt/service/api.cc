#include "mgmt/requests/api.h"

#include <fmt/format.h>

#include "mgmt/service/dispatch.h"
#include "mgmt/service/registry.h"

namespace sp::mgmt {

namespace {

class ApiOverMember : public Api {
 public:
  ApiOverMember(io::Host& host, member::Member& member, ApiOptions options)
      : core_(host, member, std::move(options)), jobs_(core_.shared<JobRunner>()) {
    core_.calls = &calls();
    core_.run_request = [this](Request request, bool is_own_part) {
      return Dispatcher::run(core_, std::move(request), is_own_part);
    };
    for (const StepRows& rows : registered_steps())
      for (const Step& step : rows) core_.shared<StepRows>().push_back(step);
    for (const JobSpec& job : registered_jobs()) jobs_.add(core_, job);
    jobs_.map_changed();
  }
  ~ApiOverMember() override {
    core_.tasks.cancel();
    jobs_.stop();
  }

  void handle(Request request, Callback<void(Response)> done) override {
    core_.tasks.add(run(std::move(request)), std::move(done));
  }
  Core& core() override { return core_; }
  void follow_names(const std::vector<map::Change>& changes) override {
    core_.tell_followers(changes);
  }
  void map_changed() override {
    if (core_.options.usage) core_.options.usage->map_changed();
    jobs_.map_changed();
    core_.check_conditions();
  }
  std::string open_work() const override {
    if (core_.in_flight == 0 && core_.turn.users() == 0) return "";
    return fmt::format("{} requests, of which {} wait for the map, and {} changes in turn",
                       core_.in_flight, core_.waiting.size(), core_.turn.users());
  }

 private:
  Task<Response> run(Request request) {
    SP_AWAIT_DONE(io::next_turn(core_.host.reactor));
    SP_AWAIT_RETURN(Dispatcher::run(core_, std::move(request), false));
  }

  Core core_;
  JobRunner& jobs_;
};

}  // namespace

std::unique_ptr<Api> Api::make(io::Host& host, member::Member& member, ApiOptions options) {
  return std::make_unique<ApiOverMember>(host, member, std::move(options));
}

}  // namespace sp::mgmt
