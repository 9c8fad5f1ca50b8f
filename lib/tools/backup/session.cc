#include "tools/backup/session.h"

#include <fmt/format.h>

#include <deque>
#include <filesystem>

#include "platform/io/linux/real_host.h"
#include "platform/os/signals_linux.h"
#include "tools/backup/rclone.h"
#include "tools/cli/progress.h"
#include "tools/replicate/verbs.h"
#include "tools/vcctl/cluster.h"

namespace sp::backup {

namespace {

constexpr auto redraw_interval = std::chrono::milliseconds(200);
// Long enough to find that the holder is silent.
constexpr auto lock_patience = keeper::lock_silence + keeper::lock_renewal;

// Its pauses keep the reactor running, or the beacon would take this client for dead.
class ReactorProcess final : public vcctl::Cluster {
 public:
  ReactorProcess(cli::Remote& remote, io::Reactor& reactor) : Cluster(remote), reactor_(reactor) {}
  Task<> pause(io::Duration length) override { return io::delay(reactor_, length); }

 private:
  io::Reactor& reactor_;
};

}  // namespace

bool names_a_path(const std::string& store) {
  return store.find_first_of("/:") != std::string::npos || store == ".";
}

Result<std::vector<care::StoreConfig>> stores_meant(cli::Remote& remote, const std::string& store) {
  std::vector<care::StoreConfig> meant;
  if (names_a_path(store)) {
    std::error_code ignored;
    const std::string local = std::filesystem::absolute(store, ignored);
    meant.push_back({store, care::is_store_path(store) ? store : local});
    return meant;
  }
  SP_TRY(const vcctl::Bucket bucket, vcctl::Cluster(remote).read(care::stores_bucket));
  for (const auto& [name, text] : bucket.pairs) {
    if (!store.empty() && name != store) continue;
    auto parsed = care::parse_store(name, text, "store " + name);
    if (parsed.ok())
      meant.push_back(std::move(parsed).value());
    else if (store.empty())
      remote.failed(parsed.error());
    else
      return parsed.error();
  }
  if (!meant.empty()) return meant;
  return Error(Code::not_found,
               fmt::format("there is no store{}: 'sp-backup store set' creates one{}",
                           store.empty() ? "" : " " + care::in_quotes(store),
                           store.empty() ? "" : ", and a directory is written as ./NAME"));
}

Session::Session(cli::Remote& remote, const Values& values) : remote_(remote), values_(values) {}
Session::~Session() = default;

io::RealHost& Session::real() { return station_ ? station_->real() : *own_real_; }
io::Host& Session::host() { return real().host(); }

Status Session::start(Needs needs) {
  if (needs == Needs::store_only) {
    SP_TRY(own_real_, io::RealHost::create({.name = "sp-backup", .log_least = LogLevel::warning}));
    return {};
  }
  if (names_a_path(values_.store))
    return Error(Code::invalid, "this verb needs the name of a store: see 'sp-backup store set'");
  SP_TRY(station_, station::Station::open(remote_, "sp-backup"));
  return {};
}

Result<std::unique_ptr<stores::ObjectStore>> Session::open_store(const care::StoreConfig& store,
                                                                 OldVersions versions) {
  const std::filesystem::path config = cli::config_path(remote_.cluster_options().config);
  const std::string usual = config.lexically_normal().replace_filename("rclone.conf");
  return open_rclone(real(), store.path,
                     values_.rclone_config.empty() ? usual : values_.rclone_config, versions);
}

Status Session::with_store(const care::StoreConfig& store, const Work& work) {
  const auto objects = open_store(store, OldVersions::hidden);
  Status outcome = objects.ok() ? work(store, **objects) : objects.error();
  moving_.clear();
  cli::clear_progress();
  return outcome;
}

Status Session::for_each_store(Needs needs, const Work& work, const std::string& verb) {
  SP_TRY(const bool is_active, station::is_to_work(remote_, {.if_active = values_.if_active}));
  if (!is_active) return {};
  SP_TRY(const auto meant, stores_meant(remote_, values_.store));
  SP_CHECK(start(needs));
  recorded_verb_ = verb;
  Status first;
  for (const care::StoreConfig& store : meant) {
    Status outcome = with_store(store, work);
    // A run or a prune that was locked out comes again soon, but a verify only after a month.
    // The outcome for one machine says nothing of others.
    if (!std::exchange(was_locked_out_, false) || verb == "verify")
      station::keep_first(
          remote_, outcome,
          wait(record(store.name, values_.entity.empty() ? std::optional(outcome) : std::nullopt)));
    if (!outcome.ok())
      station::keep_first(remote_, first, std::move(outcome).error().with("store " + store.name));
  }
  return first;
}

// Without an outcome, the last error stays.
Task<Status> Session::record(std::string store, std::optional<Status> outcome) {
  if (recorded_verb_.empty() || values_.dry_run) co_return {};
  const std::string key = care::store_state_key(store, recorded_verb_);
  SP_AWAIT(sites::Pairs states, home().read_bucket(care::store_state_bucket));
  care::StoreState state = care::parse_store_state(states[key]);
  state.time_s = home().now_s();
  state.lines = progress_lines();
  if (outcome) {
    // Damage has its own record, which ends when the point is deleted.
    const bool has_failed =
        !outcome->ok() && (recorded_verb_ == "run" || outcome->error().code() != Code::damaged);
    state.error = has_failed ? sites::printable(outcome->error().message()) : "";
    if (!has_failed) state.succeeded_s = state.time_s;
  }
  SP_AWAIT_RETURN(home().write_bucket(care::store_state_bucket, {{key, api::encode(state)}}));
}

void Session::run_until(const std::function<bool()>& holds) {
  while (!real().run_until(holds, std::chrono::hours(1))) {
  }
}

Status Session::run_until_signal(const std::function<Status()>& start) {
  const auto has_come = std::make_shared<bool>(false);
  SP_CHECK(real().on_signal(os::ending_signals(), [has_come](int) { *has_come = true; }));
  SP_CHECK(start());
  run_until([&has_come] { return *has_come; });
  return {};
}

void Session::try_locked(const std::string& store, const stores::Names& locks,
                         const std::function<Task<Status>()>& start) {
  Task<> task;
  (void)hold(store, locks, false, task, [&] { task = io::best_effort(start()); });
}

Status Session::hold(const std::string& store, const stores::Names& locks, bool waits,
                     AnyTask& task, const std::function<void()>& start) {
  ReactorProcess process(remote_, host().reactor);
  std::deque<keeper::Lock> held;
  Status status;
  for (const std::string& name : locks) {
    if (values_.dry_run || !status.ok()) break;
    held.emplace_back(home().client(), process, fmt::format("sp-store-{}.{}", name, store));
    const auto patience = std::max<io::Duration>(lock_patience, remote_.timeout);
    status = wait(held.back().take(waits ? patience : io::Duration()));
  }
  if (status.ok()) start();
  while (status.ok() && !real().run_until([&] { return task.is_done(); }, keeper::lock_renewal)) {
    // While management is unreachable, nobody else can take a lock either.
    for (keeper::Lock& lock : held)
      if (Status kept = wait(lock.renew()); !kept.ok() && kept.error().code() == Code::transient)
        status = std::move(kept);
    if (status.ok()) wait(io::best_effort(record(store, std::nullopt)));
  }
  if (!status.ok()) task.cancel();
  if (waits) was_locked_out_ = !status.ok() && status.error().code() == Code::transient;
  for (keeper::Lock& lock : held) wait(lock.give_back());
  return status;
}

stores::Names Session::progress_lines() const {
  stores::Names lines;
  for (const auto& [what, moving] : moving_)
    lines.push_back(fmt::format("{}: {}", what, cli::progress_text(moving.done, moving.total)));
  return lines;
}

stores::Progress Session::progress() {
  return [this](const std::string& what, uint64_t done, uint64_t total) {
    if (done < total)
      moving_[what] = {done, total};
    else
      moving_.erase(what);
    if (host().clock.now() - shown_ < redraw_interval) return;
    shown_ = host().clock.now();
    cli::show_progress(fmt::format("{}", fmt::join(progress_lines(), "; ")));
  };
}

}  // namespace sp::backup
