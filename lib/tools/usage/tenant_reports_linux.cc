#include "tools/usage/tenant_reports_linux.h"

#include "api/errors.h"
#include "platform/io/waits.h"
#include "tools/cli/api_access.h"
#include "tools/usage/print.h"

namespace sp::usage {

namespace {

// For one answer of the database. sp-mgmt may have to wait for it when it stops.
constexpr auto tenant_series_patience = std::chrono::seconds(20);

Grouping tenant_grouping(const api::SpTenantUsage& request) {
  const By by = request.by == "volume"     ? By::volume
                : request.by == "template" ? By::template_name
                                           : By::tenant;
  return {.by = by, .splits_rows = by == By::template_name, .tenant = request.name};
}

Result<std::string> tenant_answer(const cli::Config& config, Period period,
                                  const Grouping& grouping,
                                  std::shared_ptr<const std::atomic<bool>> is_stopped) {
  const auto authorization = cli::series_authorization(config);
  if (!authorization.ok()) return Error(Code::failed, authorization.error().message());
  Store store(config.minute_series, config.cluster_name, tenant_series_patience, *authorization);
  store.stop_when(std::move(is_stopped));
  SP_TRY(const Report report, make_report({{config.cluster_name, store}}, period, grouping));
  return as_json(report);
}

}  // namespace

TenantReports::~TenantReports() {
  for (auto& entry : running_) *entry.second.is_stopped = true;
  for (auto& entry : running_) entry.second.thread.join();
}

Task<Result<std::string>> TenantReports::report(api::SpTenantUsage request) {
  const int64_t now_s = clock_.wall_ms() / 1000;
  const PeriodWords words{request.day, request.month, request.from, request.to};
  SP_CO_TRY(const Period period, parse_period(words, now_s));
  if (running_.contains(request.name))
    co_return api::error_named(api::names::busy,
                               "another usage report of this tenant is running: try again");
  if (running_.size() >= reports_max)
    co_return api::error_named(api::names::busy, "too many usage reports are running: try again");
  const auto is_stopped = std::make_shared<std::atomic<bool>>(false);
  const io::AtExit stop([is_stopped] { *is_stopped = true; });
  Running& running = running_[request.name];
  running.is_stopped = is_stopped;
  auto answer =
      Task<Result<std::string>>::from_callback([&running](auto done) { running.done = done; });
  const auto tenant = std::make_shared<const std::string>(request.name);
  running.thread = std::thread([this, &running, period, grouping = tenant_grouping(request),
                                ended = lifetime_.guard([this, tenant] { finish(*tenant); })] {
    running.answer = tenant_answer(config_, period, grouping, running.is_stopped);
    post_(ended);
  });
  co_await answer;
  co_return answer.take();
}

void TenantReports::finish(const std::string& tenant) {
  running_.at(tenant).thread.join();
  Running ended = std::move(running_.extract(tenant).mapped());
  ended.done(std::move(*ended.answer));
}

}  // namespace sp::usage
