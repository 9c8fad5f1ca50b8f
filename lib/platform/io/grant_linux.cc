#include "platform/io/grant_linux.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

namespace sp::io {

namespace {

constexpr auto granted_open_timeout = std::chrono::seconds(20);
constexpr size_t outcome_message_bytes_max = 2000;

Result<Packet> ask_for_grant_once(const std::vector<std::string>& request,
                                  std::chrono::seconds timeout) {
  const auto socket = connect_for_packets(run_path("grant"), timeout);
  if (!socket.ok()) return Error(Code::unreachable, socket.error().message());
  SP_CHECK(send_packet(socket->get(), request));
  SP_TRY(Packet answer, receive_packet(socket->get()));
  // sp-grant closes its copy of the descriptor before the connection. Until then a drive stays
  // claimed, even if the caller closes it.
  (void)receive_packet(socket->get());
  return answer;
}

}  // namespace

Result<Packet> ask_for_grant(const std::vector<std::string>& request,
                             std::chrono::seconds timeout) {
  Result<Packet> answer = ask_for_grant_once(request, timeout);
  if (answer.ok() || answer.error().code() != Code::closed) return answer;
  return ask_for_grant_once(request, timeout);  // a restart of sp-grant loses a request
}

int open_granted(const std::string& path, int flags) {
  const int own = ::open(path.c_str(), flags, 0600);
  if (own >= 0) return own;
  int failure = errno;
  const bool is_denied = failure == EACCES || failure == EPERM || failure == EROFS;
  if (is_denied && (flags & O_CREAT) == 0 && ::geteuid() != 0) {
    const auto answer = ask_for_grant({"open", path, std::to_string(flags)}, granted_open_timeout);
    if (answer.ok() && !answer->files.empty())
      return ::fcntl(answer->files[0].get(), F_DUPFD_CLOEXEC, 0);
    if (answer.ok())
      failure = std::atoi(answer->words[0].c_str());
    else if (answer.error().code() == Code::timed_out)
      failure = ETIMEDOUT;
  }
  errno = failure;
  return -1;
}

std::vector<std::string> words_of_outcome(const Result<std::string>& outcome) {
  if (outcome.ok()) return {"ok", *outcome};
  return {"error", std::to_string(static_cast<int>(outcome.error().code())),
          outcome.error().message().substr(0, outcome_message_bytes_max)};
}

Result<std::string> outcome_of_words(const std::vector<std::string>& words) {
  if (words.size() == 2 && words[0] == "ok") return words[1];
  if (words.size() != 3 || words[0] != "error")
    return Error(Code::failed, "the other process gave an unknown answer");
  const int code = std::atoi(words[1].c_str());
  const bool is_known = code >= 0 && code <= static_cast<int>(Code::interrupted);
  return Error(is_known ? static_cast<Code>(code) : Code::failed, words[2]);
}

}  // namespace sp::io
