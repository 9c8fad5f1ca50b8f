// Ticker: repeats work that blocks, on a thread of its own. The first run begins at once.
// Thread rule: the destructor waits for the run in progress. Declare a Ticker after what it uses.
#pragma once
#include <chrono>
#include <functional>
#include <future>
#include <thread>

namespace sp::https {

class Ticker {
 public:
  Ticker(std::chrono::milliseconds pause, std::function<void()> work)
      : thread_([pause, work = std::move(work), ended = end_.get_future()] {
          do {
            work();
          } while (ended.wait_for(pause) == std::future_status::timeout);
        }) {}
  ~Ticker() {
    end_.set_value();
    thread_.join();
  }
  Ticker(const Ticker&) = delete;
  Ticker& operator=(const Ticker&) = delete;

 private:
  std::promise<void> end_;
  std::thread thread_;
};

}  // namespace sp::https
