// A session over connections that have the window of ssh, on a line of any width.
#include <doctest/doctest.h>

#include <deque>

#include "backup/sites/lanes.h"
#include "platform/base/buffer.h"
#include "platform/io/sim/world.h"

namespace sp::sites::test {

namespace {

using namespace std::chrono_literals;

// One direction of a connection. Room comes back half a round trip after the reader has made it.
struct FarPipe : std::enable_shared_from_this<FarPipe> {
  FarPipe(io::Reactor& reactor_, io::Duration way_) : reactor(reactor_), way(way_) {}
  void wake() {
    const auto self = shared_from_this();
    if (const size_t size = std::min(room, unsent.size()); size > 0) {
      reactor.later(way, [self, piece = Buffer::copy_of(unsent.first(size))] {
        self->arrived.append(as_text(piece.bytes()));
        self->wake();
      });
      room -= size;
      unsent = unsent.subspan(size);
    }
    if (writer && unsent.empty()) writer.call_once(Status());
    if (!reader || (arrived.empty() && !is_cut)) return;
    const size_t size = is_cut ? 0 : std::min(into.size(), arrived.size());
    std::copy_n(as_bytes(arrived).begin(), size, into.begin());
    arrived.erase(0, size);
    reactor.later(way, [self, size] {
      self->room += size;
      self->wake();
    });
    reader.call_once(size);
  }
  void wake_soon() {
    reactor.post([self = shared_from_this()] { self->wake(); });
  }

  io::Reactor& reactor;
  io::Duration way;
  size_t room = lane_window_bytes;
  bool is_cut = false;
  Bytes unsent;
  std::string arrived;
  MutableBytes into;
  Callback<void(Status)> writer;
  Callback<void(Result<size_t>)> reader;
};

struct FarSource final : replicate::ByteSource {
  explicit FarSource(std::shared_ptr<FarPipe> pipe_) : pipe(std::move(pipe_)) {}
  ~FarSource() override { pipe->reader.reset(); }
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    pipe->into = into;
    pipe->reader = std::move(done);
    pipe->wake_soon();
  }
  std::shared_ptr<FarPipe> pipe;
};

struct FarSink final : replicate::ByteSink {
  explicit FarSink(std::shared_ptr<FarPipe> pipe_) : pipe(std::move(pipe_)) {}
  ~FarSink() override {
    pipe->writer.reset();
    pipe->unsent = {};
  }
  void write(Bytes head, Bytes, Callback<void(Status)> done) override {
    pipe->unsent = head;
    pipe->writer = std::move(done);
    pipe->wake_soon();
  }
  void write_zeros(uint64_t, Callback<void(Status)>) override { SP_UNREACHABLE(); }
  void finish(Callback<void(Status)>) override { SP_UNREACHABLE(); }
  std::shared_ptr<FarPipe> pipe;
};

struct FarLine {
  static constexpr size_t piece_bytes = 1u << 20;

  FarLine() {
    auto [near, far] = connect();
    caller.emplace(host, std::move(near));
    server.emplace(host, std::move(far));
    for (Lanes* end : {&*caller, &*server}) {
      ends.push_back(end->session());
      end->number_input();
      end->number_output(0);
    }
    caller->open_by([this]() -> Result<Pipes> {
      auto both = connect();
      if (is_refusing)
        pipes.back()->is_cut = true;
      else
        server->admit(std::move(both.second));
      return std::move(both.first);
    });
  }
  // Each is a little longer than the one before, so that parts overtake each other.
  std::pair<Pipes, Pipes> connect() {
    const io::Duration way = 25ms + static_cast<int>(pipes.size()) * 20us;
    const auto to = pipes.emplace_back(std::make_shared<FarPipe>(host.reactor, way));
    const auto from = pipes.emplace_back(std::make_shared<FarPipe>(host.reactor, way));
    return {Pipes{std::make_unique<FarSource>(from), std::make_unique<FarSink>(to)},
            Pipes{std::make_unique<FarSource>(to), std::make_unique<FarSink>(from)}};
  }
  size_t connections() const { return pipes.size() / 2; }

  // Each piece is filled with its number.
  void write(size_t end, size_t piece, size_t pieces) {
    if (piece == pieces) return;
    written.assign(piece_bytes, static_cast<char>(piece));
    ends[end].out->write(as_bytes(written), {}, [=, this](const Status& status) {
      if (status.ok()) write(end, piece + 1, pieces);
    });
  }
  void read(size_t end) {
    const auto into = buffer.mutable_bytes().subspan(read_bytes % piece_bytes);
    ends[end].in->read(into, [=, this](const Result<size_t>& got) {
      has_ended = !got.ok() || *got == 0;
      if (has_ended) return;
      const auto piece = static_cast<std::byte>(read_bytes / piece_bytes);
      REQUIRE((into[0] == piece && into[*got - 1] == piece));
      read_bytes += *got;
      read(end);
    });
  }
  // In MiB a second.
  int64_t send(size_t from, size_t pieces) {
    const io::Instant start = host.clock.now();
    write(from, 0, pieces);
    read(1 - from);
    REQUIRE(world.run_until([&] { return read_bytes == pieces * piece_bytes; }, 1min));
    return static_cast<int64_t>(pieces) * 1s / (host.clock.now() - start);
  }

  io::SimWorld world{1};
  io::Host& host = world.add_host("line", "10.0.0.1").host();
  std::string written;
  Buffer buffer = Buffer::allocate(piece_bytes);
  size_t read_bytes = 0;
  bool has_ended = false, is_refusing = false;
  std::deque<std::shared_ptr<FarPipe>> pipes;
  std::optional<Lanes> caller, server;
  std::vector<Pipes> ends;
};

}  // namespace

TEST_CASE_FIXTURE(FarLine, "one stream is not bound by the window of one connection") {
  size_t from = 0;
  SUBCASE("to the site") {}
  SUBCASE("from the site") { from = 1; }
  CHECK(send(from, 256) > 300);  // one window gives 40
  CHECK(connections() <= lanes_max);
}

TEST_CASE_FIXTURE(FarLine, "a session that has little to say opens no further connection") {
  written = "a question";
  ends[0].out->write(as_bytes(written), {}, [](const Status& status) { CHECK(status.ok()); });
  world.run_for(1s);
  CHECK(connections() == 1);
}

TEST_CASE_FIXTURE(FarLine, "a session goes on where further connections are refused") {
  is_refusing = true;
  CHECK(send(0, 16) > 30);
  CHECK(connections() <= 8);
}

TEST_CASE_FIXTURE(FarLine, "the end of any connection ends the session instead of leaving a gap") {
  write(0, 0, 64);
  read(1);
  REQUIRE(world.run_until([&] { return read_bytes > 8 * piece_bytes; }, 1min));
  pipes.at(4)->is_cut = true;
  pipes.at(4)->wake_soon();
  CHECK(world.run_until([&] { return has_ended; }, 1s));
  CHECK(read_bytes < 64 * piece_bytes);
}

TEST_CASE_FIXTURE(FarLine, "parts that break the rules end the session") {
  std::string bytes;
  const std::string part = frame_head("part", 1, 1) + "x";
  SUBCASE("one twice") { bytes = part + part; }
  SUBCASE("too large") { bytes = frame_head("part", 0, 1u << 30); }
  SUBCASE("a receipt for nothing") { bytes = frame_head("took", 1, 0); }
  SUBCASE("more than the window, behind a gap") {
    for (uint32_t number = 1; number < 17'000; ++number)
      bytes += frame_head("part", number, 1) + "x";
  }
  pipes.front()->arrived = bytes;
  read(1);
  CHECK(world.run_until([&] { return has_ended; }, 1s));
}

}  // namespace sp::sites::test
