#include "audit/file_store_linux.h"

#include <algorithm>
#include <array>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <thread>

#include "audit/chain_writer_linux.h"
#include "audit/tally.h"
#include "cluster/wire/handshake.h"

namespace sp::audit {

namespace {

using SteadyClock = std::chrono::steady_clock;

constexpr auto flush_interval = std::chrono::seconds(1);  // a failed write is repeated as often
constexpr auto tally_period = std::chrono::seconds(60);
constexpr auto hanging_after = std::chrono::seconds(30);
// A beacon that catches up applies commands faster than they are written.
constexpr size_t burst_factor = 8;
// Of each chain. A record that names many volumes has 700 KB, and a usual one has 1 KB.
constexpr size_t waiting_bytes_max = 64u << 20;

int64_t wall_time_ms() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::milliseconds>(since_epoch).count();
}

struct Lane {
  Lane(const StoreOptions& options, const char* chain, uint64_t percent)
      : writer(options.directory, chain, options.bytes_max / 100 * percent) {
    (void)writer.load();  // the first record meets the same error, and reports it
    last_index = writer.last_index();
  }
  void push(Record record) {
    waiting.push_back(std::move(record));
    waiting_bytes += memory_bytes(waiting.back());
  }
  ChainWriter writer;  // the thread's
  uint64_t last_index = 0;
  // Under the mutex.
  std::deque<Record> waiting;
  size_t waiting_bytes = 0;  // also of the record that is being written
  Tally tally;
  Head head, flushed_head;
  std::string why;
};

// In the order of Chain.
std::array<Lane, 3> lanes_of(const StoreOptions& options) {
  if (options.self.kind == ServiceKind::beacon)
    return {Lane(options, "beacon-changes", 35), Lane(options, "beacon-refusals", 5),
            Lane(options, "beacon-clients", 10)};
  return {Lane(options, "mgmt-changes", 30), Lane(options, "mgmt-attempts", 15),
          Lane(options, "mgmt-strangers", 5)};
}

// A chain that has lost its end looks intact, but not to the service that has written that end.
Result<std::vector<Verdict>> verify_with_heads(const std::string& directory,
                                               std::vector<std::string> expected, NodeId node,
                                               const Health& health) {
  for (const auto& [chain, head] : health.heads) expected.push_back(head.hash);
  SP_TRY(std::vector<Verdict> verdicts, verify_chains(directory, expected));
  for (const auto& [chain, head] : health.heads) {
    if (head.sequence == 0) continue;
    auto verdict = std::ranges::find(verdicts, chain, &Verdict::chain);
    if (verdict == verdicts.end()) {
      verdict = verdicts.emplace(verdict);
      verdict->chain = chain;
      verdict->node = node;
    }
    if (verdict->fault.empty() && std::ranges::count(verdict->found, head.hash) == 0)
      verdict->fault = directory + ": the newest records of " + chain + " are missing";
  }
  return verdicts;
}

class FileStore final : public Store {
 public:
  FileStore(io::RealHost& host, const StoreOptions& options)
      : options_(options), lanes_(lanes_of(options)), readers_(host) {
    enqueue(lane_of(Chain::changes), own_record("start"));
    thread_ = std::thread([this] { work(); });
  }
  ~FileStore() override {
    {
      const std::lock_guard lock(mutex_);
      is_stopping_ = true;
    }
    wake_.notify_one();
    thread_.join();
  }

  void append(Chain chain, Record record) override {
    make_printable(record);
    const std::lock_guard lock(mutex_);
    enqueue(lane_of(chain), std::move(record));
  }

  void tally(Chain chain, Record record) override {
    make_printable(record);
    record.time_ms = wall_time_ms();
    const std::lock_guard lock(mutex_);
    if (lane_of(chain).tally.is_first(record)) enqueue(lane_of(chain), std::move(record));
  }

  Health health() const override {
    const std::lock_guard lock(mutex_);
    Health health = health_;
    for (const Lane& lane : lanes_) {
      health.waiting += lane.waiting.size();
      if (health.why.empty()) health.why = lane.why;
      health.heads.emplace_back(lane.writer.chain(), lane.head);
      health.flushed_heads.emplace_back(lane.writer.chain(), lane.flushed_head);
    }
    if (health.why.empty() && SteadyClock::now() - last_turn_ > hanging_after) {
      health.has_tried = true;
      health.why = "a write to " + options_.directory + " hangs";
    }
    return health;
  }

  uint64_t last_index(Chain chain) const override {
    return lanes_[static_cast<size_t>(chain)].last_index;
  }

  void read(Query query, std::function<void(Result<Page>)> done) override {
    run_reader<Page>(
        [directory = options_.directory, query] { return read_page(directory, query); },
        std::move(done));
  }

  void verify(std::vector<std::string> expected,
              std::function<void(Result<std::vector<Verdict>>)> done) override {
    run_reader<std::vector<Verdict>>(
        [directory = options_.directory, expected, node = options_.self.node, health = health()] {
          return verify_with_heads(directory, expected, node, health);
        },
        std::move(done));
  }

 private:
  template <class T>
  void run_reader(std::function<Result<T>()> read, std::function<void(Result<T>)> done) {
    auto answer = std::make_shared<T>();
    readers_.run(
        [answer, read = std::move(read)]() -> Status {
          SP_TRY(*answer, read());
          return {};
        },
        [answer, done = std::move(done)](Status status) {
          if (!status.ok()) return done(std::move(status).error());
          done(std::move(*answer));
        });
  }

  Lane& lane_of(Chain chain) { return lanes_[static_cast<size_t>(chain)]; }

  Record own_record(const char* kind) const {
    Record record;
    record.time_ms = wall_time_ms();
    record.node = options_.self.node;
    record.kind = kind;
    record.service = wire::service_text(options_.self);
    return record;
  }

  void enqueue(Lane& lane, Record record) {
    record.node = options_.self.node;
    const size_t most = options_.waiting_records_max * (lane.why.empty() ? burst_factor : 1);
    if (lane.waiting.size() < most && lane.waiting_bytes < waiting_bytes_max) {
      lane.push(std::move(record));
      has_news_ = true;
      return wake_.notify_one();
    }
    if (lane.waiting.empty() || lane.waiting.back().kind != "lost") lane.push(own_record("lost"));
    ++lane.waiting.back().count;
    ++health_.lost;
    if (lane.why.empty())
      note_outcome(lane, Error(Code::io, options_.directory + " takes the records too slowly"));
  }

  void note_outcome(Lane& lane, const Status& status) {
    lane.why = status.ok() ? "" : status.error().message();
    health_.has_tried = true;
    health_.has_failed = health_.has_failed || !status.ok();
  }

  // Only what waits at the call, so that a flood in one chain does not starve the others.
  void write_waiting(Lane& lane, std::unique_lock<std::mutex>& lock) {
    for (size_t left = lane.waiting.size(); left > 0; --left) {
      Record record = std::move(lane.waiting.front());
      lane.waiting.pop_front();
      lock.unlock();
      const Status written = lane.writer.append(record);
      lock.lock();
      note_outcome(lane, written);
      if (!written.ok()) return lane.waiting.push_front(std::move(record));
      lane.waiting_bytes -= memory_bytes(record);
      lane.head = lane.writer.head();
    }
  }

  void flush(Lane& lane, std::unique_lock<std::mutex>& lock) {
    lock.unlock();
    const Status flushed = lane.writer.flush();
    lock.lock();
    if (!flushed.ok()) return note_outcome(lane, flushed);
    lane.flushed_head = lane.head;
  }

  void end_tally_period() {
    for (Lane& lane : lanes_)
      for (Record& sum : lane.tally.end_period()) {
        sum.time_ms = wall_time_ms();
        enqueue(lane, std::move(sum));
      }
  }

  void work() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, nullptr);  // signals are for the reactor
    auto next_flush = SteadyClock::now() + flush_interval;
    auto next_period = SteadyClock::now() + tally_period;
    std::unique_lock lock(mutex_);
    for (bool is_last = false; !is_last;) {
      wake_.wait_until(lock, next_flush, [this] { return has_news_ || is_stopping_; });
      is_last = is_stopping_;
      const auto now = SteadyClock::now();
      last_turn_ = now;
      if (is_last || now >= next_period) {
        next_period = now + tally_period;
        end_tally_period();
      }
      has_news_ = false;
      const bool is_due = is_last || now >= next_flush;
      for (Lane& lane : lanes_) {
        if (is_due || lane.why.empty()) write_waiting(lane, lock);
        if (is_due) flush(lane, lock);
      }
      if (is_due) next_flush = SteadyClock::now() + flush_interval;
    }
  }

  const StoreOptions options_;
  std::array<Lane, 3> lanes_;
  os::BlockingJobs readers_;
  mutable std::mutex mutex_;
  std::condition_variable wake_;
  Health health_;
  SteadyClock::time_point last_turn_ = SteadyClock::now();  // of the thread
  bool has_news_ = false, is_stopping_ = false;
  std::thread thread_;
};

}  // namespace

std::string directory_in(const std::string& state_dir) { return state_dir + "/audit"; }

std::shared_ptr<Store> open_store(io::RealHost& host, const StoreOptions& options) {
  return std::make_shared<FileStore>(host, options);
}

}  // namespace sp::audit
