#include "tools/bench/bench_record.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "platform/base/units.h"
#include "platform/os/os_linux.h"
#include "tools/bench/record_check.h"
#include "tools/cli/progress.h"

namespace sp::bench {

namespace {

constexpr io::Duration detach_wait_max = std::chrono::seconds(3);
constexpr io::Duration redraw_interval = std::chrono::seconds(1);

// Attaches a volume, does one work with it, and ends the daemon.
class RecordJob {
 public:
  explicit RecordJob(cli::Daemon& daemon) : daemon_(daemon), reactor_(daemon.host().reactor) {}
  virtual ~RecordJob() = default;

  void start(client::StandaloneOptions options) {
    patience_ = options.timeout;
    daemon_.on_stop = [this] { stop(); };
    task_ = run(std::move(options));
    task_.when_done([this] { daemon_.finish(task_.take()); });
  }

 protected:
  virtual Task<Status> work(RecordVolume& volume) = 0;
  virtual std::string progress() const = 0;
  virtual void stop() { daemon_.finish(Error(Code::interrupted, "stopped")); }

  Task<Status> with_progress(Task<Status> task) {
    while (task.is_pending()) {
      cli::show_progress(progress());
      SP_AWAIT_DONE(io::wait_at_most(reactor_, task, redraw_interval));
    }
    cli::clear_progress();
    co_return task.take();
  }

  io::Duration patience_{};

 private:
  Task<Status> run(client::StandaloneOptions options) {
    using Attached = Result<std::unique_ptr<client::Standalone>>;
    SP_AWAIT(attached_, Task<Attached>::from_callback([&](const Resolver<Attached>& done) {
               attempt_ = client::Standalone::attach(daemon_.host(), options, done);
             }));
    const map::Volume* const row = attached_->member().map().find_volume(options.volume);
    if (row == nullptr) co_return Error(Code::not_found, "the volume was renamed or deleted");
    volume_.emplace(RecordVolume{daemon_.host(), attached_->volume(), attached_->member(),
                                 attached_->servers(), row->id, attached_->generation()});
    SP_AWAIT_VALUE(Status outcome, work(*volume_));
    // A cluster without power cannot answer. It ends the attachment when it misses this client.
    Task<Status> detaching =
        Task<Status>::from_callback([&](const Resolver<Status>& done) { attached_->detach(done); });
    SP_AWAIT_DONE(io::wait_at_most(reactor_, detaching, detach_wait_max));
    co_return outcome;
  }

  cli::Daemon& daemon_;
  io::Reactor& reactor_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
  std::optional<RecordVolume> volume_;
  Task<Status> task_;
};

class RecordingJob final : public RecordJob {
 public:
  RecordingJob(cli::Daemon& daemon, std::string path, os::Fd file, const RecorderOptions& options)
      : RecordJob(daemon), path_(std::move(path)), file_(std::move(file)), options_(options) {}
  ~RecordingJob() override {
    if (is_empty_) ::unlink(path_.c_str());
  }

 private:
  Task<Status> work(RecordVolume& volume) override {
    recorder_.emplace(volume, options_, [this](const std::string& lines) { return append(lines); });
    SP_AWAIT_VALUE(Status outcome, with_progress(recorder_->run()));
    if (is_empty_) co_return outcome;
    if (::fsync(file_.number()) != 0 && outcome.ok())
      outcome = os::system_error("write " + path_, errno);
    if (recorder_->has_given_up())
      fmt::print("The cluster has not answered for {}.\n", format_duration(patience_));
    fmt::print("{} writes were acknowledged. Verify the recorded ones with --check.\n",
               recorder_->acknowledged());
    co_return outcome;
  }

  Status append(std::string_view lines) {
    while (!lines.empty()) {
      const ssize_t count = ::write(file_.number(), lines.data(), lines.size());
      if (count < 0) return os::system_error("the recording ends early: write " + path_, errno);
      lines.remove_prefix(static_cast<size_t>(count));
      is_empty_ = false;
    }
    return {};
  }

  std::string progress() const override {
    const io::Duration wait = recorder_->present_wait();
    if (recorder_->acknowledged() == 0) return "prepares the volume";
    return fmt::format(
        "{} writes recorded; {}", recorder_->acknowledged(),
        wait < redraw_interval ? "cut the power now" : "no answer for " + format_duration(wait));
  }

  void stop() override { recorder_ ? recorder_->stop() : RecordJob::stop(); }

  const std::string path_;
  const os::Fd file_;
  const RecorderOptions options_;
  std::optional<Recorder> recorder_;
  bool is_empty_ = true;
};

class CheckingJob final : public RecordJob {
 public:
  CheckingJob(cli::Daemon& daemon, Record record, const cli::OutputOptions& output)
      : RecordJob(daemon), record_(std::move(record)), output_(output) {}

 private:
  Task<Status> work(RecordVolume& volume) override {
    check_.emplace(volume, record_, patience_);
    SP_CO_CHECK(check_->check_is_of_volume());
    SP_AWAIT_VALUE(Status outcome, with_progress(check_->run()));
    print(volume, outcome.ok());
    co_return outcome;
  }

  std::string progress() const override {
    if (check_->objects_begun() == 0) return "waits for the disks";
    return cli::progress_text(check_->objects_begun() * limits::object_bytes,
                              record_.recording.objects * limits::object_bytes);
  }

  cli::Table write_table(const RecordVolume& volume) const {
    cli::Table table(
        {{"offset", "OFFSET"}, {"bytes", "BYTES"}, {"state", "STATE"}, {"disks", "DISKS"}});
    for (const FaultyWrite& write : check_->faulty()) {
      const auto disks =
          volume.disks_of(static_cast<uint32_t>(write.offset / limits::object_bytes));
      table.add({write.offset, record_.recording.write_bytes, std::string(name_of(write.state)),
                 fmt::format("{}", fmt::join(disks, ","))});
    }
    return table;
  }

  cli::Table result_table(const map::Map& map) const {
    cli::Table table({{"disk", "DISK"},
                      {"node", "NODE"},
                      {"device", "DEVICE"},
                      {"serial", "SERIAL"},
                      {"result", "RESULT"},
                      {"reason", "REASON"}});
    for (const auto& [id, story] : record_.disks) {
      const map::Disk row = map.disks.contains(id) ? map.disks.at(id) : map::Disk{};
      table.add({uint64_t{id}, uint64_t{row.server.node}, row.device, row.serial,
                 std::string(name_of(story.result())), story.why()});
    }
    return table;
  }

  void print(const RecordVolume& volume, bool has_passed) const {
    const cli::Table writes = write_table(volume);
    const std::string disks = result_table(volume.member.map()).format(output_);
    if (output_.format == cli::Format::json) {
      const auto& wait_ms = record_.longest_wait_ms;
      fmt::print(
          "{{\"passed\":{},\"acknowledged\":{},\"faulty\":{},\"longest_wait_ms\":{},\"writes\":{},"
          "\"disks\":{}}}\n",
          has_passed, record_.acknowledged(), check_->faulty_count(),
          wait_ms ? std::to_string(*wait_ms) : "null", writes.format(output_), disks);
    } else {
      fmt::print("{}{}", writes.rows() == 0 ? "" : writes.format(output_) + "\n", disks);
    }
    std::fflush(stdout);
    if (!has_passed) return;
    const auto kept = std::ranges::count(record_.disks, DiskResult::kept,
                                         [](const auto& entry) { return entry.second.result(); });
    fmt::print(stderr,
               "sp-bench: all {} recorded writes are intact. {} of {} disks have stopped under "
               "load and kept their writes{}\n",
               record_.acknowledged(), kept, record_.disks.size(),
               record_.longest_wait_ms ? "" : ". The record ends early, and may lack later writes");
  }

  Record record_;
  const cli::OutputOptions& output_;
  std::optional<RecordCheck> check_;
};

Result<Record> read_record(const std::string& path) {
  SP_TRY(const os::Fd file, os::open_fd(path, O_RDONLY));
  if (::flock(file.number(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return Error(Code::transient, "its recorder still runs: stop that first, with Ctrl-C");
  RecordReader reader;
  std::string line, piece(size_t{1} << 16, '\0');
  while (true) {
    const ssize_t count = ::read(file.number(), piece.data(), piece.size());
    if (count < 0) return os::system_error("read", errno);
    if (count == 0) return reader.finish();
    for (const char letter : std::string_view(piece.data(), static_cast<size_t>(count))) {
      if (letter == '\n' || line.size() == record_line_bytes_max)
        SP_CHECK(reader.take(std::exchange(line, {})));
      else
        line += letter;
    }
  }
}

}  // namespace

Result<std::shared_ptr<void>> start_record(cli::Daemon& daemon, client::StandaloneOptions volume,
                                           const std::string& path,
                                           const RecorderOptions& options) {
  os::Fd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
  if (!file && errno == EEXIST)
    return Error(Code::refused, path + " exists: remove it, or choose another name");
  if (!file) return os::system_error("create " + path, errno);
  ::flock(file.number(), LOCK_EX | LOCK_NB);  // some file systems have no locks
  auto job = std::make_shared<RecordingJob>(daemon, path, std::move(file), options);
  volume.rights = map::Rights::read_write;
  job->start(std::move(volume));
  return std::shared_ptr<void>(std::move(job));
}

Result<std::shared_ptr<void>> start_check(cli::Daemon& daemon, client::StandaloneOptions volume,
                                          const std::string& path,
                                          const cli::OutputOptions& output) {
  auto record = read_record(path);
  if (!record.ok()) return std::move(record).error().with(path);
  auto job = std::make_shared<CheckingJob>(daemon, std::move(record).value(), output);
  volume.rights = map::Rights::read_only;
  job->start(std::move(volume));
  return std::shared_ptr<void>(std::move(job));
}

}  // namespace sp::bench
