#include "tools/csi/server_linux.h"

#include <fcntl.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <csignal>
#include <filesystem>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "api/client.h"
#include "platform/base/reason.h"
#include "platform/os/os_linux.h"
#include "platform/os/signals_linux.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"

namespace sp::csi {

namespace {

constexpr int running_calls_max = 256;
constexpr size_t message_bytes_max = 2000;  // it travels in a header
constexpr int failure_signal = SIGUSR1;

// After ABORTED, DEADLINE_EXCEEDED and UNAVAILABLE, the sidecars expect that the change may still
// happen.
grpc::StatusCode status_code_of(const Error& error) {
  if (error.reason() == Reason::too_large) return grpc::OUT_OF_RANGE;
  switch (error.code()) {
    case Code::invalid: return grpc::INVALID_ARGUMENT;
    case Code::not_found: return grpc::NOT_FOUND;
    case Code::exists: return grpc::ALREADY_EXISTS;
    case Code::refused: return grpc::FAILED_PRECONDITION;
    case Code::no_space: return grpc::RESOURCE_EXHAUSTED;
    case Code::not_authorised: return grpc::PERMISSION_DENIED;
    case Code::timed_out: return grpc::DEADLINE_EXCEEDED;
    case Code::transient:
    case Code::stale: return grpc::ABORTED;
    case Code::unreachable:
    case Code::closed:
    case Code::interrupted: return grpc::UNAVAILABLE;
    default: return grpc::INTERNAL;
  }
}

struct Dispatcher final : grpc::CallbackGenericService {
  Dispatcher(const Methods& table, Log& to) : methods(table), log(to) {}
  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* context) override;

  const Methods& methods;
  Log& log;
  std::atomic<int> running_count = 0;
};

// One request and its answers. It owns itself, and lives until it has answered, even if the caller
// has given up.
class RunningCall final : public grpc::ServerGenericBidiReactor {
 public:
  RunningCall(Dispatcher& dispatcher, std::string path)
      : dispatcher_(dispatcher), path_(std::move(path)) {
    StartRead(&request_);
  }

 private:
  void OnReadDone(bool ok) override {
    if (!dispatcher_.methods.by_path.contains(path_))
      return Finish({grpc::UNIMPLEMENTED, "this socket of sp-csi does not have the method"});
    if (!ok) return Finish({grpc::INVALID_ARGUMENT, "the request is missing"});
    if (++dispatcher_.running_count <= running_calls_max)
      return std::thread([this] { run(); }).detach();
    --dispatcher_.running_count;
    Finish({grpc::UNAVAILABLE, "too many calls are running"});
  }
  void OnWriteDone(bool ok) override {
    const std::lock_guard lock(mutex_);
    was_written_ = ok;
    write_ended_.notify_one();
  }
  void OnDone() override { delete this; }

  Status send_answer(const std::string& answer) {
    const grpc::Slice bytes(answer);
    answer_ = grpc::ByteBuffer(&bytes, 1);
    StartWrite(&answer_);
    std::unique_lock lock(mutex_);
    write_ended_.wait(lock, [this] { return was_written_.has_value(); });
    if (std::exchange(was_written_, std::nullopt) == true) return {};
    return Error(Code::closed, "the caller did not wait for the answer");
  }

  Status handle() {
    grpc::Slice bytes;
    if (!request_.DumpToSingleSlice(&bytes).ok())
      return Error(Code::invalid, "the request is malformed");
    return dispatcher_.methods.by_path.at(path_)(
        std::string(bytes.begin(), bytes.end()),
        [this](const std::string& answer) { return send_answer(answer); });
  }

  void run() {
    const Status outcome = handle();
    --dispatcher_.running_count;
    if (!outcome.ok()) {
      const std::string message = outcome.error().message().substr(0, message_bytes_max);
      dispatcher_.log.warning("call failed", {{"method", path_}, {"error", message}});
      return Finish({status_code_of(outcome.error()), message});
    }
    dispatcher_.log.debug("call succeeded", {{"method", path_}});
    Finish(grpc::Status::OK);
  }

  Dispatcher& dispatcher_;
  const std::string path_;
  grpc::ByteBuffer request_, answer_;
  std::mutex mutex_;
  std::condition_variable write_ended_;
  std::optional<bool> was_written_;  // none while a write is open
};

grpc::ServerGenericBidiReactor* Dispatcher::CreateReactor(
    grpc::GenericCallbackServerContext* context) {
  return new RunningCall(*this, context->method());
}

// gRPC would replace the socket of a running process. Kubelet ignores names that begin with a dot.
Result<os::Fd> lock_socket(const std::filesystem::path& socket) {
  if (socket.native().size() >= sizeof(sockaddr_un::sun_path))
    return Error(Code::invalid,
                 socket.string() + " is too long for a socket: choose a shorter path");
  SP_CHECK(os::make_folder(socket.parent_path()));
  const std::string path = socket.parent_path() / ('.' + socket.filename().string() + ".lock");
  os::Fd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!lock) return os::system_error("create " + path, errno);
  if (::flock(lock.number(), LOCK_EX | LOCK_NB) == 0) return lock;
  return Error(Code::refused, "another sp-csi listens at " + socket.string() + ": stop it first");
}

}  // namespace

Error serve_and_exit(const std::string& socket, const Methods& methods, Log& log,
                     const std::function<void()>& background) {
  SP_TRY(const os::Fd lock, lock_socket(socket));
  sigset_t endings = os::ending_signal_set();
  sigaddset(&endings, failure_signal);
  ::pthread_sigmask(SIG_BLOCK, &endings, nullptr);
  std::signal(SIGPIPE, SIG_IGN);
  ::umask(0077);  // who can connect has all rights of this service

  Dispatcher dispatcher(methods, log);
  grpc::ServerBuilder builder;
  builder.AddListeningPort("unix:" + api::path_part(socket), grpc::InsecureServerCredentials());
  builder.RegisterCallbackGenericService(&dispatcher);
  const std::unique_ptr<grpc::Server> server = builder.BuildAndStart();
  if (!server) return {Code::failed, "cannot listen at " + socket};
  log.info("listening", {{"socket", socket}});
  cli::notify_supervisor("READY=1");
  if (background) std::thread(background).detach();

  int received = 0;
  ::sigwait(&endings, &received);
  ::unlink(socket.c_str());
  ::_exit(received == failure_signal ? cli::exit_failed : cli::exit_done);
}

void await_free_socket(const std::string& socket) {
  const auto is_taken = [&socket] {
    const Result<os::Fd> lock = lock_socket(socket);
    return !lock.ok() && lock.error().code() == Code::refused;
  };
  while (is_taken()) std::this_thread::sleep_for(std::chrono::milliseconds(200));
}

void fail_service() { ::kill(::getpid(), failure_signal); }

}  // namespace sp::csi
