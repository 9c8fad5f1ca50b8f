#include "tools/backup/rclone.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <filesystem>

#include "backup/sites/link.h"
#include "platform/base/units.h"
#include "platform/io/linux/real_host.h"
#include "platform/io/waits.h"
#include "platform/os/os_linux.h"
#include "platform/os/program_linux.h"
#include "tools/backup/remotes.h"
#include "tools/cli/text_file.h"

namespace sp::backup {

namespace {

using stores::Names;
using stores::Objects;

constexpr int config_descriptor = 3, pipe_bytes = 1 << 20;
constexpr int exit_no_directory = 3, exit_no_file = 4;  // of rclone
constexpr size_t listing_bytes_max = 256U << 20, buffer_step_bytes = 20U << 20;
// rclone repeats neither an upload from a pipe nor a download that was cut off.
constexpr int attempts_max = 6;
constexpr auto first_pause = std::chrono::milliseconds(500);
constexpr auto longest_pause = std::chrono::seconds(8);

struct Call {
  Names words;
  std::string input{};  // rclone reads all of it before it prints
  size_t output_bytes_max = 0;
  std::string output{};
  std::string config{};
  std::filesystem::path changed{};  // a local path that has to be durable afterwards
  bool has_other_names = false;     // on the disk, because rclone encrypts them
};

void write_fully(const os::Fd& fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t size = write(fd.number(), bytes.data(), bytes.size());
    if (size < 0 && errno != EINTR) return;  // rclone says why it has stopped reading
    bytes.remove_prefix(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  }
}

void read_up_to(const os::Fd& fd, std::string& into, size_t bytes_max) {
  std::string piece(64U << 10, '\0');
  while (into.size() < bytes_max) {
    const ssize_t size =
        read(fd.number(), piece.data(), std::min(piece.size(), bytes_max - into.size()));
    if (size == 0 || (size < 0 && errno != EINTR)) return;
    into.append(piece, 0, static_cast<size_t>(std::max<ssize_t>(size, 0)));
  }
}

struct Pipe {
  Pipe() {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return;
    reading = os::Fd(ends[0]);
    writing = os::Fd(ends[1]);
    fcntl(ends[0], F_SETPIPE_SZ, pipe_bytes);
  }
  os::Fd reading, writing;
};

// The first error names the cause. Its message can have several lines.
std::string failure_in(const os::Fd& log) {
  std::string text;
  lseek(log.number(), 0, SEEK_SET);
  read_up_to(log, text, 2000);
  const size_t date_bytes = std::string_view("2000/01/01 00:00:00 ").size();
  if (text.size() > date_bytes && text[4] == '/')
    text = text.substr(0, text.find("\n" + text.substr(0, 5))).substr(date_bytes);
  if (text.starts_with("ERROR : ")) text.erase(0, 8);
  std::ranges::replace_if(
      text, [](char c) { return c == '\n' || c == '\t'; }, ' ');
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

// rclone has one exit code for all of these, and for a broken network.
Error error_of_rclone(const std::string& verb, const std::string& failure) {
  const auto has_one_of = [&failure](std::initializer_list<const char*> signs) {
    return std::ranges::any_of(
        signs, [&](const char* sign) { return failure.find(sign) != std::string::npos; });
  };
  const std::string text = fmt::format("rclone {}: {}", verb, sites::printable(failure));
  if (verb == "cat" && has_one_of({"authenticate decrypted block", "bad magic",
                                   "too short to be encrypted", "truncated block header",
                                   "input/output error", "InvalidRange", "eek beyond end"}))
    return {Code::damaged, text};
  if (has_one_of({"InvalidObjectState", "restore first", "BlobArchived", "archive tier"}))
    return Error(Code::unreachable, text + "; see ARCHIVES in sp-backup(8)")
        .because(Reason::forbidden);
  if (has_one_of({"AccessDenied", "permission denied", "read-only file system"}))
    return Error(Code::unreachable, text).because(Reason::forbidden);
  if (has_one_of({"limit to single files", "is a file not a directory"}))
    return Error(Code::unreachable, text +
                                        "; the server answers for a folder as for an object, "
                                        "see versioning in sp-backup(8)")
        .because(Reason::not_supported);
  if (has_one_of({"unknown flag"}))
    return Error(Code::unreachable,
                 text + "; install rclone 1.56 or later, and 1.60 for the verb check")
        .because(Reason::not_supported);
  return {Code::unreachable, text};
}

// rclone flushes nothing. After a loss of power, a point could exist without its data.
Status flush_upwards(const Call& call) {
  for (auto path = call.changed; path.has_relative_path(); path = path.parent_path()) {
    const auto fd = os::open_fd(path, O_RDONLY | O_CLOEXEC);
    if (!fd.ok()) continue;
    const int failed = call.has_other_names ? syncfs(fd->number()) : fsync(fd->number());
    if (failed != 0 && errno != EINVAL && errno != EROFS)
      return Error(Code::unreachable, os::system_error("flush " + path.string(), errno).message());
    if (call.has_other_names) break;
  }
  return {};
}

Status run_rclone(Call& call) {
  Pipe in, out;
  const os::Fd log(memfd_create("rclone.log", MFD_CLOEXEC));
  const os::Fd config(memfd_create("rclone.conf", MFD_CLOEXEC));
  if (!in.reading || !out.reading || !log || !config)
    return Error(Code::unreachable, os::system_error("prepare rclone", errno).message());
  write_fully(config, call.config);
  // rclone would probe the shell of an SFTP server, and try for seconds to save what it has found.
  os::Program program{
      .words = {"rclone", fmt::format("--config=/dev/fd/{}", config_descriptor),
                "--ask-password=false", "--log-level=ERROR", "--retries=1", "--buffer-size=0"},
      .environment = {"TZ=UTC", "RCLONE_SFTP_SHELL_TYPE=none",
                      "RCLONE_SFTP_DISABLE_HASHCHECK=true"},
      .descriptors = {{STDIN_FILENO, in.reading.number()},
                      {STDOUT_FILENO, out.writing.number()},
                      {STDERR_FILENO, log.number()},
                      {config_descriptor, config.number()}},
      .default_signals = {SIGPIPE}};
  sigemptyset(&program.blocked_signals.emplace());
  program.words.insert(program.words.end(), call.words.begin(), call.words.end());
  pid_t child = 0;
  if (const int failure = os::start_program(program, child); failure != 0)
    return Error(Code::unreachable, os::system_error("run rclone", failure).message() +
                                        "; install the package rclone");
  in.reading.reset();
  out.writing.reset();
  write_fully(in.writing, call.input);
  in.writing.reset();
  read_up_to(out.reading, call.output, call.output_bytes_max);
  out.reading.reset();
  int status = -1;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  const bool is_absent = (code == exit_no_directory || code == exit_no_file) &&
                         call.words[0] != "rcat" && call.output.empty();
  const bool was_cut_off = !call.output.empty() && call.output.size() == call.output_bytes_max;
  if (code == 0 || is_absent || was_cut_off)
    return call.changed.is_absolute() ? flush_upwards(call) : Status();
  std::string why = failure_in(log);
  if (why.empty()) why = os::program_outcome(status).error().message();
  return error_of_rclone(call.words[0], why);
}

// Each line is "TIME;SIZE;PATH".
Objects parse_listing(std::string_view text) {
  Objects objects;
  for (const cli::Line& line : cli::filled_lines(text)) {
    const size_t size_at = line.text.find(';') + 1, name_at = line.text.find(';', size_at) + 1;
    if (name_at == 0) continue;
    const auto size = parse_number(line.text.substr(size_at, name_at - size_at - 1), INT64_MAX);
    std::tm time{};
    const bool has_time = strptime(line.text.c_str(), "%Y-%m-%d %H:%M:%S", &time) != nullptr;
    objects.push_back(
        {line.text.substr(name_at), size.ok() ? *size : 0, has_time ? timegm(&time) : 0});
  }
  return objects;
}

class Rclone final : public stores::ObjectStore {
 public:
  Rclone(io::RealHost& real, std::string root, std::string config, OldVersions versions)
      : root_(std::move(root)),
        config_(std::move(config)),
        location_(locate(root_, config_)),
        versions_(versions),
        reactor_(real.host().reactor),
        jobs_(real) {}

  // With the size, rclone fails if its input is cut. Without, it would store what it has got.
  Task<Status> put(std::string path, std::string content) override {
    Call call{{"rcat", fmt::format("--size={}", content.size()), root_ + path}};
    // That would read the file back from the page cache.
    if (root_.starts_with('/')) call.words.emplace_back("--ignore-checksum");
    call.input = std::move(content);
    call.changed = location_.path + path;
    SP_AWAIT_CHECK(run(std::move(call)));
    co_return {};
  }

  Task<Result<std::string>> get(std::string folder, Names names, size_t bytes_max) override {
    return download(on_files("cat", folder, names), bytes_max);
  }

  Task<Result<std::string>> get_range(std::string path, uint64_t offset, size_t size) override {
    const size_t name_at = path.rfind('/') + 1;
    Call call = on_files("cat", path.substr(0, name_at), {path.substr(name_at)});
    call.words.push_back(fmt::format("--offset={}", offset));
    call.words.push_back(fmt::format("--count={}", size));
    return download(std::move(call), size);
  }

  // S3 would need a request for each object to tell any other time than that of the upload.
  // With a filter, rclone fails if it takes the folder for an object. Without, it lists nothing.
  Task<Result<Objects>> list(std::string folder, Depth depth) override {
    Call call{{"lsf", "--format=tsp", "--use-server-modtime", "--exclude=/.none", root_ + folder}};
    if (depth == Depth::all_files) call.words.insert(call.words.end(), {"-R", "--files-only"});
    call.output_bytes_max = listing_bytes_max;
    SP_AWAIT(const std::string text, run(std::move(call)));
    if (text.size() == listing_bytes_max)
      co_return Error(Code::unreachable, fmt::format("{}{} has too many objects", root_, folder))
          .because(Reason::too_large);
    co_return parse_listing(text);
  }

  Task<Status> remove(std::string folder, Names names) override {
    Call call = on_files("delete", folder, names);
    call.changed = location_.path + folder;
    SP_AWAIT_CHECK(run(std::move(call)));
    if (names.front().find('/') != std::string::npos)
      SP_AWAIT_CHECK(run(Call{{"rmdirs", root_ + folder}}));
    co_return {};
  }

 private:
  Call on_files(const char* verb, const std::string& folder, const Names& names) const {
    return {{verb, "--files-from-raw=-", "--no-traverse", root_ + folder},
            fmt::format("{}\n", fmt::join(names, "\n"))};
  }

  Task<Result<std::string>> download(Call call, size_t bytes_max) {
    call.output_bytes_max = bytes_max;
    // Parts differ a little in size. With equal buffers, each can use the memory of an earlier one.
    const size_t step = bytes_max > buffer_step_bytes / 2 ? buffer_step_bytes : 1;
    call.output.reserve((bytes_max / step + 1) * step);
    return run(std::move(call));
  }

  // A cut download of an encrypted object looks like damage, so that gets a second attempt.
  bool is_worth_repeating(const Error& error, int attempts) const {
    if (error.code() == Code::damaged) return attempts < 2;
    return is_answering_ && error.reason() == Reason::none && attempts < attempts_max;
  }

  Task<Result<std::string>> run(Call call) {
    call.config = config_;
    if (versions_ == OldVersions::shown) call.words.emplace_back("--s3-versions");
    call.has_other_names = location_.has_other_names;
    const auto shared = std::make_shared<Call>(std::move(call));
    io::Backoff pauses(first_pause, longest_pause);
    for (int attempts = 1;; ++attempts) {
      shared->output.clear();
      SP_AWAIT_VALUE(const Status status, Task<Status>::from_callback([&](auto resolve) {
                       jobs_.run([shared] { return run_rclone(*shared); }, resolve);
                     }));
      if (status.ok()) break;
      if (!is_worth_repeating(status.error(), attempts)) {
        if (attempts == attempts_max) is_answering_ = false;
        co_return status.error();
      }
      if (status.error().code() != Code::damaged) SP_AWAIT_DONE(io::delay(reactor_, pauses.next()));
    }
    is_answering_ = true;
    co_return std::move(shared->output);
  }

  std::string root_, config_;
  Location location_;
  OldVersions versions_;
  io::Reactor& reactor_;
  bool is_answering_ = false;  // otherwise a failure is reported at once
  os::BlockingJobs jobs_;
};

}  // namespace

Result<std::unique_ptr<stores::ObjectStore>> open_rclone(io::RealHost& real, std::string path,
                                                         const std::string& config_file,
                                                         OldVersions versions) {
  std::string config;
  if (!path.starts_with('/')) {
    auto text = cli::read_text(config_file, cli::Secrecy::secret);
    if (!text.ok()) return std::move(text).error().with("read the remotes of rclone");
    config = std::move(text).value();
  }
  if (!path.ends_with('/') && !path.ends_with(':')) path += '/';
  std::signal(SIGPIPE, SIG_IGN);  // an rclone that has ended is an error of the write
  umask(077);                     // backups are as secret as the volumes
  return {std::make_unique<Rclone>(real, std::move(path), std::move(config), versions)};
}

}  // namespace sp::backup
