#include "backup/sites/link.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <deque>
#include <map>
#include <optional>

#include "api/errors.h"
#include "cluster/meter/limiter.h"
#include "platform/base/buffer.h"
#include "platform/base/units.h"

namespace sp::sites {

namespace {

constexpr size_t unread_bytes_max = 8u << 20;      // beyond it the pipe is not read
constexpr size_t unwritten_bytes_low = 1u << 20;   // beyond it streams wait
constexpr size_t unwritten_bytes_max = 96u << 20;  // beyond it the peer asks and does not listen
constexpr size_t frame_cost_min = 4096;            // in memory
constexpr size_t told_bytes_max = 1000;
constexpr auto busy_interval = std::chrono::seconds(5);
constexpr std::string_view frame_kinds[] = {"call", "good", "fail", "data", "over", "stop", "busy"};

bool read_hex(std::string_view text, uint32_t& into) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), into, 16);
  return error == std::errc() && end == text.data() + text.size();
}

Error told_error(const api::Value& body) {
  const api::ErrorKind* const kind = api::error_kind(body["name"].text_or_empty());
  return {kind == nullptr ? Code::failed : kind->code, printable(body["descr"].text_or_empty())};
}

}  // namespace

std::string frame_head(std::string_view kind, uint32_t number, size_t size) {
  return fmt::format("{} {:08x} {:08x}\n", kind, number, size);
}

std::optional<FrameHead> parse_frame_head(std::string_view text) {
  FrameHead head{text.substr(0, 4)};
  if (text[4] != ' ' || text[13] != ' ' || text[22] != '\n' ||
      !read_hex(text.substr(5, 8), head.number) || !read_hex(text.substr(14, 8), head.size))
    return std::nullopt;
  return head;
}

std::string printable(std::string_view text) {
  std::string out(text.substr(0, told_bytes_max));
  std::replace_if(
      out.begin(), out.end(), [](unsigned char c) { return c < 0x20 || c > 0x7e; }, '?');
  return out;
}

struct Link::State : std::enable_shared_from_this<State> {
  struct Incoming {
    std::deque<Buffer> pieces;
    size_t at = 0;  // in the first one
    bool over = false;
    MutableBytes into;
    Callback<void(Result<size_t>)> wants;
  };
  struct Outgoing {
    bool stopped = false;
    Callback<void(Status)> wants;
  };

  State(io::Host& host_, Pipes pipes_, Events events_)
      : host(host_),
        pipes(std::move(pipes_)),
        events(std::move(events_)),
        watch(host.reactor),
        read_pause(host.reactor),
        write_pause(host.reactor) {}

  // The State is there until the step is over, whatever its callbacks do.
  template <class Step>
  auto kept(Step step) {
    return [weak = weak_from_this(), step](auto&&... arguments) {
      if (const auto self = weak.lock()) step(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  // For how long a direction has to wait before these bytes.
  io::Duration pay(meter::Limiter& limiter, size_t size) const {
    if (bytes_per_second == 0) return {};
    const io::Instant now = host.clock.now();
    limiter.set({{0, bytes_per_second}}, now);
    limiter.pay(map::limit::bytes, size, now);
    return limiter.free_at(map::limit::bytes) - now;
  }

  void look_at_time() {
    const io::Duration still = host.clock.now() - moved_at;
    if (still < patience) return watch.arm(patience - still, kept([this] { look_at_time(); }));
    close(Error(Code::timed_out, "nothing has moved for " + format_duration(patience)));
  }

  void read_frame() {
    if (closed || reading || unread >= unread_bytes_max) return;
    reading = true;
    payload = Buffer();
    filled = 0;
    read_more();
  }
  void read_more() {
    if (closed) return;
    const MutableBytes all = payload ? payload.mutable_bytes() : MutableBytes(head);
    pipes.in->read(all.subspan(filled), kept([this, size = all.size()](Result<size_t> got) {
                     if (!got.ok()) return close(got.error());
                     if (*got == 0) return end(Error(Code::closed, "the link has ended"));
                     moved_at = host.clock.now();
                     bytes_read += *got;
                     if ((filled += *got) < size) return read_more();
                     payload ? take_frame() : take_head();
                   }));
  }
  void take_head() {
    const std::string_view text = as_text(Bytes(head));
    const std::optional<FrameHead> parsed = parse_frame_head(text);
    if (!parsed || std::ranges::find(frame_kinds, parsed->kind) == std::end(frame_kinds) ||
        parsed->size > frame_bytes_max)
      return close(
          Error(Code::invalid, fmt::format("the other end is no sp-replicate: it says '{}' (does a "
                                           "login shell print something?)",
                                           printable(text))));
    kind = parsed->kind;
    number = parsed->number;
    const uint32_t size = parsed->size;
    if (size == 0) return take_frame();
    payload = Buffer::allocate(size);
    filled = 0;
    const io::Duration wait = pay(read_limiter, size);
    wait > io::Duration(0) ? read_pause.arm(wait, kept([this] { read_more(); })) : read_more();
  }
  void take_frame() {
    if (closed) return;
    reading = false;
    if (kind == "data" || kind == "over") {
      busy();  // on a slow line the sender has long written all, and hears nothing else
      take_data();
    } else if (const auto out = outgoing.find(number); kind == "stop" && out != outgoing.end()) {
      out->second.stopped = true;
      wake_sinks();
    } else if (kind != "stop" && kind != "busy") {
      take_words();
    }
    read_frame();
  }
  // What nobody waits for is of a stream that was given up.
  void take_data() {
    const auto in = incoming.find(number);
    if (in == incoming.end() || in->second.over) return;
    in->second.over = kind == "over";
    if (kind == "data" && payload) {
      unread += std::max(payload.size(), frame_cost_min);
      in->second.pieces.push_back(std::exchange(payload, {}));
    }
    give(number);
  }
  void take_words() {
    auto body = api::parse_json(as_text(payload.bytes()), frame_bytes_max);
    if (!body.ok()) return close(std::move(body).error().with("what the other end says"));
    if (kind == "call") {
      if (!events.asked)
        return close(Error(Code::invalid, "the other end asks instead of answering"));
      if (number <= std::exchange(number_heard, number))
        return close(Error(Code::invalid, "the numbers of questions do not rise"));
      return std::function(events.asked)(number, *body);
    }
    auto question = open.extract(number);
    if (question.empty()) return close(Error(Code::invalid, "an answer to nothing"));
    question.mapped()(kind == "good" ? std::move(body) : told_error(*body));
  }

  void give(uint32_t stream) {
    const auto found = incoming.find(stream);
    if (found == incoming.end() || !found->second.wants) return;
    Incoming& in = found->second;
    if (in.pieces.empty()) {
      if (in.over) return in.wants.call_once(size_t{0});
      if (closed) in.wants.call_once(Error(*closed));
      return;
    }
    const Bytes rest = in.pieces.front().bytes().subspan(in.at);
    const size_t size = std::min(rest.size(), in.into.size());
    std::copy_n(rest.begin(), size, in.into.begin());
    in.at += size;
    if (size == rest.size()) drop_piece(in);
    in.wants.call_once(size);
  }
  void drop_piece(Incoming& in) {
    const bool was_full = unread >= unread_bytes_max;
    unread -= std::max(in.pieces.front().size(), frame_cost_min);
    in.pieces.pop_front();
    in.at = 0;
    if (was_full) host.reactor.post(kept([this] { read_frame(); }));
  }

  void put(std::string_view what, uint32_t stream, Bytes first = {}, Bytes second = {}) {
    if (mute) return;
    if (unwritten.size() > unwritten_bytes_max)
      return close(Error(Code::invalid, "the other end does not read its answers"));
    unwritten.append(frame_head(what, stream, first.size() + second.size()));
    unwritten.append(as_text(first)).append(as_text(second));
    if (!std::exchange(writing, true)) host.reactor.post(kept([this] { write_all(); }));
  }
  void busy() {
    const io::Instant now = host.clock.now();
    if (now - busy_at < busy_interval) return;
    busy_at = now;
    put("busy", 0);
  }
  void write_all() {
    being_written.clear();
    writing = !unwritten.empty() && !mute;
    if (!writing) return;
    std::swap(unwritten, being_written);
    written = 0;
    write_some();
    wake_sinks();
  }
  // Under a bound in pieces of a twentieth of a second.
  void write_some() {
    if (mute || written == being_written.size()) return write_all();
    const size_t most = bytes_per_second == 0 ? SIZE_MAX : bytes_per_second / 20;
    const Bytes piece = as_bytes(std::string_view(being_written).substr(written, most));
    written += piece.size();
    pipes.out->write(piece, {}, kept([this, size = piece.size()](const Status& status) {
                       if (!status.ok()) return close(status.error());
                       moved_at = host.clock.now();
                       bytes_written += size;
                       const io::Duration wait = pay(write_limiter, size);
                       if (wait <= io::Duration(0)) return write_some();
                       write_pause.arm(wait, kept([this] { write_some(); }));
                     }));
  }
  // All of them, so that each stream has its turn.
  void wake_sinks() {
    for (const auto& [stream, out] : outgoing)
      if (out.wants) wake_sink(stream);
  }
  void wake_sink(uint32_t stream) {
    host.reactor.post(kept([this, stream] {
      const auto out = outgoing.find(stream);
      if (out == outgoing.end() || !out->second.wants) return;
      if (closed) return out->second.wants.call_once(Error(*closed));
      if (out->second.stopped)
        return out->second.wants.call_once(Error(Code::closed, "the other end takes no more"));
      out->second.wants.call_once(Status());
    }));
  }

  void close(const Error& why) {
    mute = true;
    end(why);
  }
  // Who has said all may still listen.
  void end(const Error& why) {
    if (closed) return;
    closed = why;
    watch.cancel();
    wake_sinks();
    for (const auto& [stream, in] : incoming)
      host.reactor.post(kept([this, stream = stream] { give(stream); }));
    host.reactor.post(kept([this] {
      fail_questions();
      if (const auto tell = std::exchange(events.closed, nullptr)) tell(*closed);
    }));
  }
  void fail_questions() {
    while (!open.empty()) open.extract(open.begin()).mapped()(Error(*closed));
  }

  io::Host& host;
  std::array<std::byte, frame_head_bytes> head{};
  Buffer payload;
  std::string unwritten, being_written;
  Pipes pipes;  // behind the memory that they use
  Events events;
  io::Timer watch, read_pause, write_pause;
  io::Duration patience = link_patience;
  io::Instant moved_at, busy_at;
  uint64_t bytes_per_second = 0;  // 0: no limit
  meter::Limiter read_limiter, write_limiter;
  std::optional<Error> closed;
  bool reading = false, writing = false, mute = false;
  std::string_view kind;  // of the frame that is being read
  uint32_t number = 0, number_last = 0, number_heard = 0;
  size_t filled = 0, unread = 0, written = 0;
  uint64_t bytes_read = 0, bytes_written = 0;
  std::map<uint32_t, Resolver<Result<api::Value>>> open;
  std::map<uint32_t, Incoming> incoming;
  std::map<uint32_t, Outgoing> outgoing;
};

class Link::Source final : public replicate::ByteSource {
 public:
  Source(std::shared_ptr<State> state, uint32_t number)
      : state_(std::move(state)), number_(number) {
    SP_ASSERT(state_->incoming.try_emplace(number).second);
  }
  ~Source() override {
    State::Incoming& in = state_->incoming.at(number_);
    while (!in.pieces.empty()) state_->drop_piece(in);
    if (!in.over) state_->put("stop", number_);
    state_->incoming.erase(number_);
  }
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    State::Incoming& in = state_->incoming.at(number_);
    in.into = into;
    in.wants = std::move(done);
    state_->host.reactor.post(
        state_->kept([state = state_.get(), number = number_] { state->give(number); }));
  }

 private:
  std::shared_ptr<State> state_;
  uint32_t number_;
};

class Link::Sink final : public replicate::ByteSink {
 public:
  Sink(std::shared_ptr<State> state, uint32_t number) : state_(std::move(state)), number_(number) {
    SP_ASSERT(state_->outgoing.try_emplace(number).second);
  }
  ~Sink() override {
    if (!over_) state_->put("over", number_);
    state_->outgoing.erase(number_);
  }
  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    SP_ASSERT_OP(head.size() + body.size(), <=, frame_bytes_max);
    state_->put("data", number_, head, body);
    wait(std::move(done));
  }
  void write_zeros(uint64_t, Callback<void(Status)>) override {
    SP_UNREACHABLE();  // streams have records for them
  }
  void finish(Callback<void(Status)> done) override {
    over_ = true;
    state_->put("over", number_);
    wait(std::move(done));
  }

 private:
  void wait(Callback<void(Status)> done) {
    State::Outgoing& out = state_->outgoing.at(number_);
    out.wants = std::move(done);
    if (state_->closed || out.stopped || state_->unwritten.size() < unwritten_bytes_low)
      state_->wake_sink(number_);
  }

  std::shared_ptr<State> state_;
  uint32_t number_;
  bool over_ = false;
};

Link::Link(io::Host& host, Pipes pipes, Events events)
    : state_(std::make_shared<State>(host, std::move(pipes), std::move(events))) {
  state_->moved_at = state_->busy_at = host.clock.now();
  state_->look_at_time();
  state_->read_frame();
}

Link::~Link() {
  state_->events = {};
  state_->open.clear();
  state_->close(Error(Code::closed, "the link was closed"));
}

void Link::set_bandwidth(uint64_t bytes_per_second) { state_->bytes_per_second = bytes_per_second; }

void Link::set_patience(io::Duration patience) {
  state_->patience = patience;
  if (!state_->closed) state_->look_at_time();
}

Task<Result<api::Value>> Link::ask(const std::string& json) {
  const uint32_t number = ++state_->number_last;
  auto answer = Task<Result<api::Value>>::from_callback(
      [&](auto resolve) { state_->open.emplace(number, resolve); });
  state_->put("call", number, as_bytes(json));
  if (state_->closed)
    state_->host.reactor.post(state_->kept([state = state_.get()] { state->fail_questions(); }));
  return answer;
}

uint32_t Link::last_question() const { return state_->number_last; }

void Link::answer(uint32_t number, const Result<std::string>& json) {
  if (json.ok()) return state_->put("good", number, as_bytes(*json));
  api::Json body;
  body.begin_object().put("name", api::error_kind(json.error().code()).name);
  body.put("descr", printable(json.error().message())).end_object();
  state_->put("fail", number, as_bytes(body.take()));
}

std::unique_ptr<replicate::ByteSource> Link::source(uint32_t number) {
  return std::make_unique<Source>(state_, number);
}
std::unique_ptr<replicate::ByteSink> Link::sink(uint32_t number) {
  return std::make_unique<Sink>(state_, number);
}

void Link::busy() { state_->busy(); }

void Link::close(const Error& why) { state_->close(why); }
bool Link::is_closed() const { return state_->closed.has_value(); }
bool Link::is_writing() const { return state_->writing && !state_->mute; }
uint64_t Link::bytes_written() const { return state_->bytes_written; }
uint64_t Link::bytes_read() const { return state_->bytes_read; }

}  // namespace sp::sites
