// Link: questions, answers and many streams at once over one pair of pipes (sp-site-protocol(7)).
//
// It believes nothing that it reads: lengths are checked before memory is taken, and what waits for
// a reader or for the peer is bounded. Thread rule: one reactor; callbacks run in a later turn, and
// may destroy the Link. Its sources and sinks may outlive it; they are closed then.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "api/value.h"
#include "backup/stream/byte_stream.h"
#include "platform/base/task.h"
#include "platform/io/host.h"

namespace sp::sites {

constexpr size_t frame_head_bytes = 23, frame_bytes_max = 2u << 20;
constexpr auto link_patience = std::chrono::minutes(5);

struct Pipes {
  std::unique_ptr<replicate::ByteSource> in;
  std::unique_ptr<replicate::ByteSink> out;
};

std::string frame_head(std::string_view kind, uint32_t number, size_t size);
struct FrameHead {
  std::string_view kind;  // in `text`
  uint32_t number = 0, size = 0;
};
std::optional<FrameHead> parse_frame_head(std::string_view text);  // of frame_head_bytes
// What a peer says, fit for a terminal and a log.
std::string printable(std::string_view text);

template <class T>
Status status_of(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

class Link {
 public:
  struct Events {
    std::function<void(uint32_t number, const api::Value& question)> asked;  // none: it may not
    std::function<void(const Error& why)> closed;                            // once
  };
  Link(io::Host& host, Pipes pipes, Events events);
  ~Link();

  void set_bandwidth(uint64_t bytes_per_second);  // of each direction; 0: no bound
  // Code::timed_out closes it when nothing has moved in either direction for so long.
  void set_patience(io::Duration patience);

  // If no answer comes, it yields the error that has closed the link.
  Task<Result<api::Value>> ask(const std::string& json);
  uint32_t last_question() const;  // its number, which is also that of its stream
  void answer(uint32_t number, const Result<std::string>& json);
  // The stream of a question, opened in the turn that asks or hears it. Who lets go of one end
  // early ends the other one: the source as a pipe does, the sink with Code::closed.
  std::unique_ptr<replicate::ByteSource> source(uint32_t number);
  std::unique_ptr<replicate::ByteSink> sink(uint32_t number);
  void busy();  // work goes on that has nothing to say
  void close(const Error& why);

  bool is_closed() const;
  bool is_writing() const;  // answers still go out after the peer has said all
  uint64_t bytes_written() const;
  uint64_t bytes_read() const;

 private:
  struct State;
  class Source;
  class Sink;
  std::shared_ptr<State> state_;
};

}  // namespace sp::sites
