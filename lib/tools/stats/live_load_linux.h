// LiveLoad: scrapes all nodes and hosts, as sp-top does, while somebody asks for curves. So the web
// page has graphs without a database. Its thread starts at a question, and ends when none has come
// for some minutes. Thread rule: one thread calls it. The destructor waits two seconds or so.
#pragma once
#include <condition_variable>
#include <mutex>
#include <thread>

#include "tools/cli/config.h"
#include "tools/stats/load_history.h"

namespace sp::stats {

struct Source;

class LiveLoad {
 public:
  LiveLoad(cli::Config config, NodeId own) : config_(std::move(config)), own_(own) {}
  ~LiveLoad();
  // As of LoadHistory. It does not wait for the network.
  meter::LiveCurve curve(const std::string& what, const std::string& subject);

 private:
  using Clock = std::chrono::steady_clock;
  void keep_scraping();
  void scrape(const std::vector<Source>& sources);
  bool is_wanted_after(Clock::duration pause);

  cli::Config config_;  // only for the thread
  const NodeId own_;
  std::thread thread_;
  std::condition_variable woken_;
  std::mutex mutex_;  // of the rest
  LoadHistory history_;
  Clock::time_point asked_;
  bool is_running_ = false, is_ending_ = false;
};

}  // namespace sp::stats
