#include "tools/replicate/station.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <deque>
#include <filesystem>
#include <mutex>
#include <thread>

#include "backup/sites/dr_hook_file.h"
#include "backup/sites/server.h"
#include "backup/stream/fd_stream_linux.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/api_access.h"
#include "tools/cli/claim.h"
#include "tools/cli/identity.h"
#include "tools/cli/node_keys.h"
#include "tools/replicate/door.h"
#include "tools/replicate/ssh.h"

namespace sp::station {

namespace {
constexpr size_t api_threads_max = 16;
constexpr auto give_back_max = std::chrono::seconds(5);
}  // namespace

// api::Client waits for its answers, and the reactor must not: beacons would take it for dead.
class ApiThreads final : public api::AsyncClient {
 public:
  ApiThreads(io::RealHost& real, api::ClientOptions options)
      : real_(real), options_(std::move(options)) {}
  ~ApiThreads() override {
    {
      const std::lock_guard guard(lock_);
      over_ = true;
    }
    wake_.notify_all();
    for (std::thread& thread : threads_) thread.join();
  }

  Task<Result<api::Value>> send(api::EncodedCall request) override {
    const std::lock_guard guard(lock_);
    auto answer = Task<Result<api::Value>>::from_callback([&](auto resolve) {
      jobs_.push_back(std::make_unique<Job>(Job{std::move(request), resolve, api::Value()}));
    });
    if (jobs_.size() > idle_ && threads_.size() < api_threads_max)
      threads_.emplace_back([this] { work(); });
    wake_.notify_one();
    return answer;
  }

 private:
  struct Job {
    api::EncodedCall request;
    Resolver<Result<api::Value>> answered;
    Result<api::Value> answer;
  };

  std::unique_ptr<Job> take() {
    std::unique_lock guard(lock_);
    ++idle_;
    wake_.wait(guard, [this] { return over_ || !jobs_.empty(); });
    --idle_;
    if (over_) return nullptr;
    std::unique_ptr<Job> job = std::move(jobs_.front());
    jobs_.pop_front();
    return job;
  }
  void work() {
    api::Client client(options_);
    while (std::unique_ptr<Job> job = take()) {
      job->answer = client.send(job->request);
      real_.post_from_other_thread(
          [job = std::move(job)] { job->answered(std::move(job->answer)); });
    }
  }

  io::RealHost& real_;
  const api::ClientOptions options_;
  std::mutex lock_;
  std::condition_variable wake_;
  std::deque<std::unique_ptr<Job>> jobs_;
  size_t idle_ = 0;
  bool over_ = false;
  std::vector<std::thread> threads_;
};

Station::Station() = default;

Station::~Station() {
  if (home_) real_->run_until([this] { return !home_->holds_any(); }, give_back_max);
}

Result<std::unique_ptr<Station>> Station::open(const cli::Remote& remote,
                                               const std::string& program) {
  std::unique_ptr<Station> station(new Station());
  SP_TRY(station->config_, remote.config());
  const cli::Config& config = station->config_;
  SP_TRY(const cli::NodeConfig node, remote.own(config));
  SP_TRY(std::string token, cli::load_token(config));
  client::StandaloneOptions options{.cluster = config.cluster_id,
                                    .node = node.id,
                                    .beacons = cli::beacon_addresses(config, node.id),
                                    .device = program,
                                    .timeout = remote.timeout,
                                    .room_wait = std::chrono::seconds(5),
                                    .shortcuts = node.shortcuts};
  SP_TRY(options.key, cli::load_credentials(config, node));
  SP_TRY(options.instance, cli::claim_client_instance(config, node.id));
  SP_TRY(station->real_,
         io::RealHost::create(
             {.name = program, .log_least = LogLevel::warning, .reactor = node.reactor}));
  std::signal(SIGPIPE, SIG_IGN);  // a link that is gone is an error of the write
  station->api_ = std::make_unique<ApiThreads>(
      *station->real_, api::ClientOptions{.addresses = cli::mgmt_addresses(config),
                                          .token = std::move(token),
                                          .timeout = remote.timeout,
                                          .token_file = config.token_file,
                                          .transport = cli::api_transport(config, node.id)});
  SP_TRY(station->home_,
         station->wait(sites::Home::join(station->real_->host(), options, *station->api_)));
  station->home_->check_hook = [folder = std::filesystem::path(config.path).parent_path() /
                                         "dr"](const std::string& name) {
    return sites::check_hook_file(folder / name);
  };
  return station;
}

void Station::run_until(const std::function<bool()>& holds) {
  while (!real_->run_until(holds, std::chrono::hours(1))) {
  }
}

Result<std::unique_ptr<sites::Caller>> Station::connect(const std::string& name,
                                                        io::Duration patience) {
  SP_TRY(const api::Site site, wait(home_->read_site(name)));
  if (!site.can_be_called())
    return Error(Code::invalid,
                 fmt::format("site {} has no 'address': it can call, and cannot be called", name));
  std::string faults;
  bool has_refused = false;
  for (size_t way = 0; way < std::max<size_t>(site.addresses.size(), 1); ++way) {
    const auto refusal = std::make_shared<std::string>();
    const auto refused = [refusal, name](const std::string& log) {
      *refusal = explain_refusal(log, name);
    };
    SP_TRY(sites::Pipes pipes, dial(*real_, config_, site, {.way = way, .refused = refused}));
    // The program of an administrator is started once: it may not expect more.
    sites::Caller::OpenLane open_lane;
    if (site.via.empty())
      open_lane = [this, site, way](const std::string& ticket) {
        return dial(*real_, config_, site, {.way = way, .ticket = ticket});
      };
    auto caller = std::make_unique<sites::Caller>(*home_, site, std::move(pipes), open_lane);
    caller->link().set_patience(patience);
    const auto greeted = wait(caller->hello());
    caller->link().set_patience(sites::link_patience);
    if (greeted.ok()) return caller;
    const Code code = greeted.error().code();
    if (code != Code::closed && code != Code::timed_out && code != Code::unreachable)
      return Error(greeted.error()).with("site " + name);
    caller.reset();
    has_refused = has_refused || !refusal->empty();
    faults += fmt::format("; {}: {}", site.via.empty() ? site.addresses[way] : site.via,
                          refusal->empty() ? greeted.error().message() : *refusal);
  }
  return Error(Code::unreachable,
               fmt::format("site {} {}{}", name,
                           has_refused ? "cannot be called" : "does not answer", faults));
}

Status Station::serve(const std::string& site) {
  const auto own = [](int fd) { return replicate::OwnFd(fcntl(fd, F_DUPFD_CLOEXEC, 3)); };
  if (isatty(STDIN_FILENO) != 0 || isatty(STDOUT_FILENO) != 0)
    return Error(Code::refused, "serve is for sshd, not for a terminal: see sp-replicate(8)");
  SP_TRY(replicate::OpenedSource in, replicate::open_source(real_->host(), real_->watcher(), "-"));
  sites::Pipes pipes{std::move(in.source), replicate::own_sink(real_->host(), real_->watcher(),
                                                               own(STDOUT_FILENO), "the link")};
  std::optional<sites::Server> server;
  const Door door(*real_, site,
                  [&server](sites::Pipes lane) { server->add_lane(std::move(lane)); });
  server.emplace(*home_, site, std::move(pipes), door.ticket());
  return wait(std::move(server->session()));
}

bool claim_place(const cli::Config& config, const std::string& name, uint32_t count) {
  std::vector<std::string> places;
  places.reserve(count);
  for (uint32_t place = 0; place < count; ++place)
    places.push_back(fmt::format("sp-{:x}-{}-{}", config.cluster_id, place, name));
  return cli::claim_one_of(config.key_file, places).ok();
}

}  // namespace sp::station
