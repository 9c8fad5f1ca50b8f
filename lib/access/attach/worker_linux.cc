#include "access/attach/worker_linux.h"

#include <pthread.h>

#include <ctime>
#include <future>

#include "platform/io/linux/real_host.h"
#include "platform/io/pinning.h"

namespace sp::attach {

Result<std::unique_ptr<Worker>> Worker::start(const Log& log, const WorkerOptions& options) {
  std::unique_ptr<Worker> worker(new Worker());
  std::promise<void> started;
  const std::future<void> waiting = started.get_future();
  Status outcome;
  worker->thread_ = std::thread([&, raw = worker.get(), started = std::move(started)]() mutable {
    Status status = raw->run(log, options, [&started] { started.set_value(); });
    if (status.ok()) return;
    outcome = std::move(status);
    started.set_value();
  });
  waiting.wait();
  SP_CHECK(outcome);
  return worker;
}

// The arguments are valid only until `started` is called.
Status Worker::run(const Log& log, const WorkerOptions& options,
                   const std::function<void()>& started) {
  ::pthread_setname_np(::pthread_self(), ("sp-block/" + std::to_string(options.lane)).c_str());
  if (options.cpu) {
    if (Status pinned = io::pin_to_cpu(*options.cpu); !pinned.ok())
      return std::move(pinned).error().with("block_cpus");
  }
  SP_TRY(const auto host, io::RealHost::create({.spin = options.poll, .reactor = options.reactor}));
  host->host().log = log;
  Parts parts{LocalVolumes(host->host())};
  SP_TRY(parts.drivers, options.make_drivers(*host, options.lane));
  host_ = host.get();
  parts_ = &parts;
  started();
  host->run();
  const std::lock_guard lock(ending_);
  parts_ = nullptr;
  return {};
}

Worker::~Worker() {
  if (host_ != nullptr) {
    const std::lock_guard lock(ending_);
    host_->post_from_other_thread([this] { host_->stop(); });
  }
  thread_.join();
}

void Worker::post(std::function<void(Parts&)> work) {
  host_->post_from_other_thread([this, work = std::move(work)] { work(*parts_); });
}

void Worker::call(const std::function<void(Parts&)>& work) {
  const auto done = std::make_shared<std::promise<void>>();
  const std::future<void> waiting = done->get_future();
  post([&work, done](Parts& parts) {
    work(parts);
    done->set_value();
  });
  waiting.wait();
}

uint64_t Worker::cpu_ns() {
  clockid_t clock{};
  timespec time{};
  if (::pthread_getcpuclockid(thread_.native_handle(), &clock) == 0) ::clock_gettime(clock, &time);
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000 + static_cast<uint64_t>(time.tv_nsec);
}

}  // namespace sp::attach
