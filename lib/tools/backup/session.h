// Session: what one command of sp-backup works with: a reactor, the stores that it has named, and
// the cluster if the verb needs it. Thread rule: one thread. Stores are destroyed before it is.
#pragma once
#include "backup/stores/replay.h"
#include "backup/volumecare/store_config.h"
#include "tools/backup/rclone.h"
#include "tools/backup/verbs.h"
#include "tools/replicate/station.h"

namespace sp::backup {

// A store can be named by its path, and then no cluster is asked.
bool names_a_path(const std::string& store);
// The one that is named, or all. A section with faults is an error only if it is named.
Result<std::vector<care::StoreConfig>> stores_meant(cli::Remote& remote, const std::string& store);

class Session {
 public:
  enum class Needs { store_only, cluster };
  using Work = std::function<Status(const care::StoreConfig&, stores::ObjectStore&)>;

  Session(cli::Remote& remote, const Values& values);
  ~Session();

  Status start(Needs needs);
  // Calls start(), unless --if-active says that another node works. Goes on after a failure, and
  // returns the first. With `verb`, each outcome is recorded for the alarms.
  Status for_each_store(Needs needs, const Work& work, const std::string& verb = "");
  Status with_store(const care::StoreConfig& store, const Work& work);
  Result<std::unique_ptr<stores::ObjectStore>> open_store(const care::StoreConfig& store,
                                                          OldVersions versions);

  sites::Home& home() { return station_->home(); }
  io::Host& host();
  stores::Progress progress();  // for the terminal, and for `sp-backup status`

  template <class T>
  T wait(Task<T> task) {
    run_until([&task] { return task.is_done(); });
    return task.take();
  }
  Status run_until_signal(const std::function<Status()>& start);  // SIGINT, SIGTERM or SIGHUP
  // Waits for the task while no other command of the cluster has these locks of the store.
  // Code::transient: another one has a lock, or has taken it. The task is cancelled then.
  template <class T, class Start>
  Result<T> locked(const std::string& store, const stores::Names& locks, const Start& start) {
    Task<T> task;
    SP_CHECK(hold(store, locks, true, task, [&] { task = start(); }));
    return task.take();
  }
  // For work that can be left to a later command: it is skipped if another one has a lock.
  void try_locked(const std::string& store, const stores::Names& locks,
                  const std::function<Task<Status>()>& start);

 private:
  io::RealHost& real();
  void run_until(const std::function<bool()>& holds);
  Status hold(const std::string& store, const stores::Names& locks, bool waits, AnyTask& task,
              const std::function<void()>& start);
  Task<Status> record(std::string store, std::optional<Status> outcome);
  stores::Names progress_lines() const;

  struct Moving {
    uint64_t done = 0, total = 0;
  };
  cli::Remote& remote_;
  const Values& values_;
  std::unique_ptr<station::Station> station_;
  std::unique_ptr<io::RealHost> own_real_;  // without a cluster
  std::string recorded_verb_;
  bool was_locked_out_ = false;
  std::map<std::string, Moving> moving_;
  io::Instant shown_;
};

}  // namespace sp::backup
