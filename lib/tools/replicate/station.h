// Station: module sites for a command. It joins the cluster as a client, calls other sites by ssh,
// and lets the command wait for one thing after the other.
//
//   SP_TRY(const auto station, Station::open(remote, "sp-dr"));
//   SP_TRY(const auto caller, station->connect("rome"));
//   const sites::Report report = station->wait(sites::send_backlog(*caller, {}));
//
// It does its work only while one of its calls waits: keep it no longer than it is used. Callers go
// before it does. Thread rule: one thread.
#pragma once
#include "backup/sites/run.h"
#include "backup/sites/transfer.h"
#include "tools/cli/remote.h"

namespace sp::io {
class RealHost;
}

namespace sp::station {

class ApiThreads;

class Station {
 public:
  // `program` is shown as who has attached something.
  static Result<std::unique_ptr<Station>> open(const cli::Remote& remote,
                                               const std::string& program);
  ~Station();

  sites::Home& home() { return *home_; }
  io::RealHost& real() { return *real_; }
  // Tries its addresses in turn, each for `patience`. Code::unreachable: none answers.
  Result<std::unique_ptr<sites::Caller>> connect(const std::string& site,
                                                 io::Duration patience = std::chrono::seconds(60));
  // One session of this site, on standard input and output.
  Status serve(const std::string& site);

  template <class T>
  T wait(Task<T> task) {
    run_until([&task] { return task.is_done(); });
    return task.take();
  }
  void run_until(const std::function<bool()>& holds);

 private:
  Station();
  cli::Config config_;
  std::unique_ptr<io::RealHost> real_;
  std::unique_ptr<ApiThreads> api_;
  std::unique_ptr<sites::Home> home_;
};

// One of `count` places of this name on this host, until the process ends. False: all are taken.
bool claim_place(const cli::Config& config, const std::string& name, uint32_t count);

}  // namespace sp::station
