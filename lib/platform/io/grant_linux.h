// How a service that is not root gets root's files: it asks sp-grant(8) for the open descriptor.
// Thread rule: any thread. The functions block, as open(2) does.
//
// A connection carries one request and its answer, as packets (packet_linux.h):
//   "open" PATH FLAGS    ERRNO, with the descriptor if ERRNO is 0
//   "disk-secret"        "ok" SECRET, or "error" CODE MESSAGE
// Numbers are decimal.
#pragma once
#include "platform/io/packet_linux.h"

namespace sp::io {

// Code::unreachable: this host has no sp-grant that this user may ask.
Result<Packet> ask_for_grant(const std::vector<std::string>& request, std::chrono::seconds timeout);

// open(2), with the mode 0600 for a new file. If this user is denied an existing file, the result
// is that of sp-grant. Returns -1 and sets errno on failure.
int open_granted(const std::string& path, int flags);

// A Result as the words of a packet, and back.
std::vector<std::string> words_of_outcome(const Result<std::string>& outcome);
Result<std::string> outcome_of_words(const std::vector<std::string>& words);

}  // namespace sp::io
