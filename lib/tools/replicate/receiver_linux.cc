#include "tools/replicate/receiver.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "platform/base/units.h"
#include "platform/io/grant_linux.h"
#include "tools/replicate/door.h"

namespace sp::station {

namespace {

constexpr auto handover_timeout = std::chrono::seconds(30);

struct Errand {
  std::string verb, site, ticket;
};

Status do_errand(cli::Remote& remote, const Errand& errand) {
  if (errand.verb == "keys") return print_authorized_keys(remote, {});
  if (errand.verb == "session") return serve(remote, {.site = errand.site});
  if (errand.verb == "lane") return serve_lane(errand.site, errand.ticket);
  return Error(Code::invalid, "sp-receive does not know this request");
}

std::optional<io::OwnedFd> find_receiver(const cli::Remote& remote) {
  if (::geteuid() == 0) return std::nullopt;
  auto socket = io::connect_for_packets(io::run_path("receive"), handover_timeout);
  if (!socket.ok()) return std::nullopt;
  const auto greeting = io::receive_packet(socket->get());
  if (!greeting.ok() || greeting->words.size() != 2) return std::nullopt;
  const auto config = remote.config();
  std::error_code ignored;
  // This user need not be able to read sp.toml.
  const bool is_ours = config.ok()
                           ? std::filesystem::equivalent(config->path, greeting->words[1], ignored)
                           : config.error().code() == Code::not_authorised;
  if (!is_ours) return std::nullopt;
  return std::move(socket).value();
}

Status pass_on(cli::Remote& remote, const Errand& errand) {
  const std::optional<io::OwnedFd> receiver = find_receiver(remote);
  if (!receiver) return do_errand(remote, errand);
  const std::string timeout = std::to_string(remote.timeout.count());
  SP_CHECK(io::send_packet(receiver->get(), {errand.verb, timeout, errand.site, errand.ticket},
                           {STDIN_FILENO, STDOUT_FILENO}));
  // The other site must see the end of the stream when the receiver closes it.
  const io::OwnedFd nothing(::open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO}) ::dup2(nothing.get(), fd);
  io::set_packet_timeout(receiver->get(), {});
  const auto answer = io::receive_packet(receiver->get());
  if (!answer.ok())
    return Error(Code::failed, "sp-receive ended early: see journalctl -u 'sp-receive@*'");
  return cli::checked(io::outcome_of_words(answer->words));
}

Result<Errand> take_errand(cli::Remote& remote, int socket) {
  SP_TRY(const io::Packet request, io::receive_packet(socket));
  if (request.words.size() != 4 || request.files.size() != 2)
    return Error(Code::invalid, "sp-receive does not know this request");
  SP_TRY(const uint64_t timeout_ms, parse_number(request.words[1], UINT32_MAX));
  remote.timeout = std::chrono::milliseconds(timeout_ms);
  if (::dup2(request.files[0].get(), STDIN_FILENO) < 0 ||
      ::dup2(request.files[1].get(), STDOUT_FILENO) < 0)
    return io::system_error("the link", "take over", errno);
  return Errand{request.words[0], request.words[2], request.words[3]};
}

}  // namespace

Status serve_by_receiver(cli::Remote& remote, const Values& values) {
  const std::optional<std::string> ticket = ticket_of_lane();
  return pass_on(remote, {ticket ? "lane" : "session", values.site, ticket.value_or("")});
}

Status print_keys_by_receiver(cli::Remote& remote, const Values&) {
  return pass_on(remote, {.verb = "keys"});
}

Status receive(cli::Remote& remote, const Values&) {
  SP_TRY(const io::OwnedFd socket, io::socket_from_systemd("sp-receive.socket"));
  SP_TRY(const cli::Config config, remote.config());
  SP_CHECK(remote.own(config));
  io::set_packet_timeout(socket.get(), handover_timeout);
  SP_CHECK(io::send_packet(socket.get(), {"ready", config.path}));
  const Result<Errand> errand = take_errand(remote, socket.get());
  if (!errand.ok() && errand.error().code() == Code::closed) return {};  // of another cluster
  Status outcome = errand.ok() ? do_errand(remote, *errand) : errand.error();
  std::fflush(stdout);
  const Result<std::string> told = outcome.ok() ? Result(std::string()) : outcome.error();
  (void)io::send_packet(socket.get(), io::words_of_outcome(told));
  return outcome;
}

}  // namespace sp::station
