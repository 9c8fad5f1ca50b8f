// Lanes: the bytes of one session over several connections (sp-site-protocol(7)). A connection of
// OpenSSH has at most 2 MiB under way, so by itself it is slow over a long distance.
//
// A session begins on one lane, with its bytes as they are. When both ends have agreed, they cut
// their bytes into numbered parts, and send each by any lane. The sender keeps twice as much under
// way as the line holds, and wants lanes for that. The end of any lane ends the session.
//
// Thread rule: one reactor; completions run in a later turn. The lanes close with session()'s
// pipes.
#pragma once
#include "backup/sites/link.h"

namespace sp::sites {

constexpr size_t lanes_max = 32, lane_window_bytes = 2u << 20;

class Lanes {
 public:
  Lanes(io::Host& host, Pipes first);
  Pipes session();  // once

  // What is read from here on comes in parts. No read may be under way.
  void number_input();
  // What is written behind the first `plain_bytes` of the session goes in parts.
  void number_output(uint64_t plain_bytes);

  // At the caller: how it makes a further connection, when one is wanted.
  void open_by(std::function<Result<Pipes>()> open);
  // At the server: a further connection of the caller. It is closed if there are enough.
  void admit(Pipes pipes);

 private:
  struct State;
  class Source;
  class Sink;
  std::shared_ptr<State> state_;
};

}  // namespace sp::sites
