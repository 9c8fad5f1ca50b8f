#include "backup/sites/lanes.h"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>

#include "platform/base/buffer.h"

namespace sp::sites {

namespace {

constexpr size_t part_bytes_max = 256u << 10;
constexpr size_t part_cost_min = 4096;  // in memory
constexpr size_t window_bytes_min = 4 * lane_window_bytes;
constexpr size_t window_bytes_max = lanes_max * lane_window_bytes;
constexpr size_t openings_at_once = 4;  // sshd drops some of more than 10 logins at a time
constexpr size_t failed_openings_max = 3;

size_t cost_of_part(size_t size) { return std::max(size, part_cost_min); }

}  // namespace

struct Lanes::State : std::enable_shared_from_this<State> {
  struct Lane {
    enum class Phase : uint8_t { opening, open, failed };
    Phase phase = Phase::open;
    std::array<std::byte, frame_head_bytes> head{};
    Buffer part;
    uint32_t part_number = 0;
    size_t filled = 0;
    std::string being_written;  // empty: it is free
    size_t under_way = 0;
    Pipes pipes;  // behind the memory that they use
  };
  struct Sent {
    Lane* lane;
    size_t cost;
    io::Instant at;
    uint64_t taken_before;
  };

  explicit State(io::Host& host_) : host(host_) {}

  // The State is there until the step is over, whatever its callbacks do.
  template <class Step>
  auto kept(Step step) {
    return [weak = weak_from_this(), step](auto&&... arguments) {
      if (const auto self = weak.lock()) step(std::forward<decltype(arguments)>(arguments)...);
    };
  }
  Lane& add(Pipes pipes) {
    Lane& lane = lanes.emplace_back();
    lane.pipes = std::move(pipes);
    return lane;
  }
  size_t count(Lane::Phase phase) const {
    return static_cast<size_t>(
        std::ranges::count_if(lanes, [phase](const Lane& lane) { return lane.phase == phase; }));
  }

  void open_more() {
    using Phase = Lane::Phase;
    while (open && !ended && count(Phase::failed) < failed_openings_max &&
           count(Phase::opening) < openings_at_once &&
           count(Phase::open) + count(Phase::opening) < lanes_wanted) {
      auto pipes = open();
      Lane& lane = add(pipes.ok() ? std::move(pipes).value() : Pipes());
      lane.phase = lane.pipes.in ? Phase::opening : Phase::failed;
      read_from(lane);
    }
  }
  // A lane that was never greeted has carried nothing: the session goes on without it.
  void lose(Lane& lane, const Status& why) {
    if (lane.phase == Lane::Phase::opening) {
      lane.phase = Lane::Phase::failed;
      lane.pipes.out.reset();
      lane.pipes.in.reset();
      return open_more();
    }
    if (!ended) ended = why;
    host.reactor.post(kept([this] { give(); }));
    host.reactor.post(kept([this] { tell_writer(); }));
  }

  // Lanes are always read, so that none waits for another. The sender's window bounds what is kept.
  void read_from(Lane& lane) {
    if (!lane.pipes.in) return;
    const MutableBytes all = lane.part ? lane.part.mutable_bytes() : MutableBytes(lane.head);
    lane.pipes.in->read(
        all.subspan(lane.filled), kept([this, &lane, size = all.size()](Result<size_t> got) {
          if (!got.ok() || *got == 0) return lose(lane, status_of(got));
          if ((lane.filled += *got) < size) return read_from(lane);
          lane.filled = 0;
          const bool is_sound = lane.part ? take_part(lane) : take_head(lane);
          if (!is_sound) return lose(lane, Error(Code::invalid, "a lane of the link is garbled"));
          read_from(lane);
          write_more();
          give();
        }));
  }
  bool take_head(Lane& lane) {
    const std::optional<FrameHead> head = parse_frame_head(as_text(Bytes(lane.head)));
    if (!head || (head->kind == "lane") != (lane.phase == Lane::Phase::opening)) return false;
    if (head->kind == "part") {
      if (head->size == 0 || head->size > part_bytes_max) return false;
      lane.part = Buffer::allocate(head->size);
      lane.part_number = head->number;
      return true;
    }
    if (head->size != 0) return false;
    if (head->kind == "took") return take_receipt(head->number);
    if (head->kind == "lane")
      lane.phase = Lane::Phase::open;
    else if (head->kind == "want")
      lanes_wanted = std::clamp<size_t>(head->number, lanes_wanted, lanes_max);
    else
      return false;
    open_more();
    return true;
  }
  bool take_part(Lane& lane) {
    unread += cost_of_part(lane.part.size());
    return lane.part_number >= part_to_read && unread <= window_bytes_max + part_bytes_max &&
           arrived.emplace(lane.part_number, std::exchange(lane.part, {})).second;
  }
  void give() {
    if (!reader) return;
    const auto next = arrived.find(part_to_read);
    if (next == arrived.end()) {
      if (ended) reader.call_once(ended->ok() ? Result<size_t>(size_t{0}) : ended->error());
      return;
    }
    const Bytes rest = next->second.bytes().subspan(read_at);
    const size_t size = std::min(rest.size(), into.size());
    std::copy_n(rest.begin(), size, into.begin());
    read_at += size;
    if (size == rest.size()) {
      unread -= cost_of_part(next->second.size());
      arrived.erase(next);
      read_at = 0;
      ++part_to_read;
      write_more();
    }
    reader.call_once(size);
  }

  // The other end has read all parts before `number`. Receipts may overtake each other.
  bool take_receipt(uint32_t number) {
    if (number > part_to_write) return false;
    std::optional<Sent> last;
    size_t cost = 0;
    for (; sent.size() > part_to_write - number; sent.pop_front()) {
      last = sent.front();
      last->lane->under_way -= last->cost;
      cost += last->cost;
    }
    if (!last) return true;
    under_way -= cost;
    taken += cost;
    // The line holds what arrives in the shortest round trip. More would only wait in queues.
    const io::Duration trip = std::max(host.clock.now() - last->at, io::Duration(1));
    trip_min = std::min(trip_min, trip);
    const double share = static_cast<double>(trip_min.count()) / static_cast<double>(trip.count());
    const auto held = static_cast<size_t>(static_cast<double>(taken - last->taken_before) * share);
    window = std::clamp(std::max(2 * held, window - std::min(window, cost / 4)), window_bytes_min,
                        window_bytes_max);
    return true;
  }
  Lane* free_lane() {
    Lane* best = nullptr;
    for (Lane& lane : lanes)
      if (lane.phase == Lane::Phase::open && lane.pipes.out && lane.being_written.empty() &&
          (best == nullptr || lane.under_way < best->under_way))
        best = &lane;
    return best;
  }
  void write_to(Lane& lane, std::string head, Bytes body = {}) {
    lane.being_written = std::move(head.append(as_text(body)));
    lane.pipes.out->write(as_bytes(lane.being_written), {},
                          kept([this, &lane](const Status& status) {
                            if (!status.ok()) return lose(lane, status);
                            lane.being_written.clear();
                            writes_plain = writes_plain && &lane != &lanes.front();
                            write_more();
                          }));
  }
  Bytes take_unwritten(uint64_t most) {
    Bytes& from = unwritten[unwritten[0].empty() ? 1 : 0];
    const Bytes piece = from.first(std::min<uint64_t>({from.size(), most, part_bytes_max}));
    from = from.subspan(piece.size());
    written += piece.size();
    return piece;
  }
  bool has_unwritten() const { return !unwritten[0].empty() || !unwritten[1].empty(); }
  void write_part(Lane& lane) {
    const Bytes body = take_unwritten(part_bytes_max);
    const size_t cost = cost_of_part(body.size());
    sent.push_back({&lane, cost, host.clock.now(), taken});
    lane.under_way += cost;
    under_way += cost;
    write_to(lane, frame_head("part", part_to_write++, body.size()), body);
    // A session that has little to say stays on one lane.
    if (under_way < count(Lane::Phase::open) * lane_window_bytes / 2) return;
    lanes_wanted = std::max(lanes_wanted, window / lane_window_bytes);
    open_more();
  }
  void write_more() {
    for (Lane* lane = nullptr; !ended && (lane = free_lane()) != nullptr;) {
      if (written < plain_bytes) {
        if (!has_unwritten() || lane != &lanes.front()) break;
        writes_plain = true;
        write_to(*lane, "", take_unwritten(plain_bytes - written));
      } else if (receipt_sent != part_to_read) {
        write_to(*lane, frame_head("took", receipt_sent = part_to_read, 0));
      } else if (!open && wish_sent != lanes_wanted) {
        wish_sent = lanes_wanted;
        write_to(*lane, frame_head("want", static_cast<uint32_t>(wish_sent), 0));
      } else if (has_unwritten() && under_way < window) {
        write_part(*lane);
      } else {
        break;
      }
    }
    if (writer && (ended || !has_unwritten())) host.reactor.post(kept([this] { tell_writer(); }));
  }
  // Plain bytes count as written when their pipe has them: the session may end with them.
  void tell_writer() {
    if (!writer) return;
    if (!has_unwritten() && !writes_plain) return writer.call_once(Status());
    if (!ended) return;
    unwritten = {};
    writer.call_once(ended->ok() ? Error(Code::closed, "the link has ended") : ended->error());
  }

  io::Host& host;
  std::function<Result<Pipes>()> open;
  std::optional<Status> ended;
  size_t lanes_wanted = 1, wish_sent = 1;

  bool is_input_numbered = false;
  std::map<uint32_t, Buffer> arrived;
  uint32_t part_to_read = 0, receipt_sent = 0;
  size_t read_at = 0, unread = 0;
  MutableBytes into;
  Callback<void(Result<size_t>)> reader;

  uint64_t plain_bytes = UINT64_MAX, written = 0, taken = 0;
  bool writes_plain = false;
  std::array<Bytes, 2> unwritten;
  Callback<void(Status)> writer;
  uint32_t part_to_write = 0;
  std::deque<Sent> sent;  // and not taken yet
  size_t under_way = 0, window = window_bytes_min;
  io::Duration trip_min = io::Duration::max();

  std::deque<Lane> lanes;  // none is ever removed: their addresses stay
};

class Lanes::Source final : public replicate::ByteSource {
 public:
  explicit Source(std::shared_ptr<State> state) : state_(std::move(state)) {}
  ~Source() override {
    state_->ended = Status();
    state_->reader.reset();
    for (State::Lane& lane : state_->lanes) lane.pipes.in.reset();
  }
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    if (!state_->is_input_numbered)
      return state_->lanes.front().pipes.in->read(into, std::move(done));
    state_->into = into;
    state_->host.reactor.post(state_->kept([state = state_.get()] { state->give(); }));
    state_->reader = std::move(done);
  }

 private:
  std::shared_ptr<State> state_;
};

class Lanes::Sink final : public replicate::ByteSink {
 public:
  explicit Sink(std::shared_ptr<State> state) : state_(std::move(state)) {}
  ~Sink() override {
    state_->writer.reset();
    state_->unwritten = {};
    for (State::Lane& lane : state_->lanes) {
      lane.pipes.out.reset();
      // It would find the session gone, and complain.
      if (lane.phase == State::Lane::Phase::opening) lane.pipes.in.reset();
    }
  }
  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    state_->unwritten = {head, body};
    state_->writer = std::move(done);
    state_->write_more();
  }
  // A Link only writes.
  void write_zeros(uint64_t, Callback<void(Status)>) override { SP_UNREACHABLE(); }
  void finish(Callback<void(Status)>) override { SP_UNREACHABLE(); }

 private:
  std::shared_ptr<State> state_;
};

Lanes::Lanes(io::Host& host, Pipes first) : state_(std::make_shared<State>(host)) {
  state_->add(std::move(first));
}

Pipes Lanes::session() {
  return {std::make_unique<Source>(state_), std::make_unique<Sink>(state_)};
}

void Lanes::number_input() {
  state_->is_input_numbered = true;
  state_->read_from(state_->lanes.front());
}

void Lanes::number_output(uint64_t plain_bytes) { state_->plain_bytes = plain_bytes; }

void Lanes::open_by(std::function<Result<Pipes>()> open) { state_->open = std::move(open); }

void Lanes::admit(Pipes pipes) {
  if (state_->ended || state_->written < state_->plain_bytes || state_->lanes.size() >= lanes_max)
    return;
  State::Lane& lane = state_->add(std::move(pipes));
  state_->write_to(lane, frame_head("lane", 0, 0));
  state_->read_from(lane);
}

}  // namespace sp::sites
