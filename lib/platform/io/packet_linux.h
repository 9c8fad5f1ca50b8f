// Packets between processes of one host: some words and some descriptors, over a Unix socket of
// the type SOCK_SEQPACKET. Thread rule: any thread. The functions block.
#pragma once
#include <chrono>
#include <string>
#include <vector>

#include "platform/base/result.h"
#include "platform/io/linux/file_lock.h"

namespace sp::io {

constexpr size_t packet_bytes_max = 8192, packet_files_max = 2;

struct Packet {
  std::vector<std::string> words;
  std::vector<OwnedFd> files;
};

// The path of a socket or file in /run/sp, or in $SP_RUN_DIR.
std::string run_path(std::string_view name);

// Limits the time of each later call on the socket. 0 removes the limit.
void set_packet_timeout(int socket, std::chrono::seconds timeout);
Result<OwnedFd> connect_for_packets(const std::string& path, std::chrono::seconds timeout);
// The socket that `unit` has passed to this process, made blocking: sd_listen_fds(3).
Result<OwnedFd> socket_from_systemd(const std::string& unit);

// A packet has at least one word, and no word contains a zero byte.
Status send_packet(int socket, const std::vector<std::string>& words,
                   const std::vector<int>& files = {});
// Code::closed, Code::timed_out, or Code::invalid for a packet that is malformed or too large.
Result<Packet> receive_packet(int socket);

}  // namespace sp::io
