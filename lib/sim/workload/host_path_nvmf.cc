// A host's NVMe controller over TCP. The numbers are those of NVMe Base 2.2, NVM Command Set 1.1
// and TCP Transport 1.1.
#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <functional>

#include "sim/workload/host_wire.h"

namespace sp::sim {
namespace {

class NvmfPath final : public WirePath {
 public:
  NvmfPath(io::Host& host, Options options, Callback<void()> changed)
      : WirePath(host, std::move(options), std::move(changed)) {
    open_queue();
  }

  void abort(uint64_t tag, Done over) override {
    forget(tag);
    lose("a command is not answered");
    await(std::move(over));
  }

 private:
  using Verdict = target::Verdict;
  using Kind = Command::Kind;
  enum Pdu : uint8_t {
    initialize = 0,
    initialized = 1,
    terminate = 3,
    capsule = 4,
    response = 5,
    data_out = 6,
    data_in = 7,
    ready_to_transfer = 9,
  };
  enum Flag : uint8_t { header_digest = 1, data_digest = 2, last = 4, success = 8 };
  static constexpr size_t io_queues = 2, queue_entries = 32, admin_capsule_bytes = 8192;
  static constexpr uint32_t pdu_bytes_max = 2u << 20, page_bytes = 4096;
  static constexpr uint8_t fabrics = 0x7f, ana_log = 0x0c;
  static constexpr uint16_t queue_deleted = 0x008;  // a status

  struct Completion {
    uint16_t status = 0;  // type and code
    uint64_t result = 0;
    Octets data;
  };
  using Then = std::function<void(const Completion&)>;
  struct Request {
    Octets entry{64};
    Octets out;
    size_t in_bytes = 0;
    Then then;
    Octets in;
    bool is_first_of_two() const { return little_at(entry.bytes, 1, 1) % 4 == 1; }
  };
  struct Queue {
    uint16_t id = 0;
    HostLine* line = nullptr;
    uint32_t data_bytes_max = 0;  // of a PDU; 0: the target has not said it yet
    uint16_t command_last = 0;
    std::map<uint16_t, Request> sent;
    std::deque<Request> waiting;
  };

  static Request make(uint8_t opcode, uint32_t nsid = 0, uint64_t dwords_10_11 = 0) {
    Request request;
    request.entry.put_little(0, 1, opcode).put_little(1, 1, 0x40).put_little(4, 4, nsid);
    request.entry.put_little(40, 8, dwords_10_11);
    return request;
  }
  static Request reading(Request request, size_t bytes) {
    request.in_bytes = bytes;
    return request;
  }
  static Request writing(Request request, Bytes data) {
    request.out = Octets(data);
    return request;
  }
  static Request log_page(uint64_t page) {
    return reading(make(0x02, UINT32_MAX, page | (page_bytes / 4 - 1) << 16), page_bytes);
  }

  // Transport

  void open_queue() {
    Queue& queue = queues_.emplace_back();
    queue.id = static_cast<uint16_t>(queues_.size() - 1);
    queue.line =
        &connect(options_.address, [this, &queue](Bytes bytes) { return take(queue, bytes); });
    Octets pdu(128);
    pdu.put_little(0, 1, initialize).put_little(2, 1, 128).put_little(4, 4, 128);
    queue.line->send(pdu.put_little(11, 1, options_.digests ? 3 : 0));
  }

  void send(const Queue& queue, Pdu type, uint8_t flags, Octets pdu, Bytes data) const {
    const size_t digest = options_.digests ? 4 : 0, header = pdu.size() + digest;
    if (options_.digests) flags |= data.empty() ? header_digest : header_digest | data_digest;
    pdu.put_little(0, 1, type).put_little(1, 1, flags).put_little(2, 1, pdu.size());
    pdu.put_little(3, 1, data.empty() ? 0 : header);
    pdu.put_little(4, 4, header + (data.empty() ? 0 : data.size() + digest));
    if (options_.digests) pdu.append_digest(pdu.bytes);
    pdu.append(data);
    if (options_.digests && !data.empty()) pdu.append_digest(data);
    queue.line->send(pdu);
  }

  void ask(Queue& queue, Request request, Then then) {
    request.then = std::move(then);
    queue.waiting.push_back(std::move(request));
    if (!queue.waiting.back().is_first_of_two()) send_waiting(queue);
  }

  void send_waiting(Queue& queue) {
    bool second = false;  // nothing comes between a fused pair
    while (!queue.waiting.empty() && (second || queue.sent.size() + 2 < queue_entries)) {
      do ++queue.command_last;
      while (queue.command_last == UINT16_MAX || queue.sent.contains(queue.command_last));
      Request& request = queue.sent[queue.command_last] = std::move(queue.waiting.front());
      queue.waiting.pop_front();
      second = request.is_first_of_two();
      const bool of_setup = queue.id == 0 || little_at(request.entry.bytes, 0, 1) == fabrics;
      const size_t room = of_setup ? admin_capsule_bytes : options_.eager ? capsule_bytes_ : 0;
      const bool inside = request.out.size() > 0 && request.out.size() <= room;
      request.entry.put_little(2, 2, queue.command_last).put_little(39, 1, inside ? 0x01 : 0x5a);
      request.entry.put_little(32, 4, request.out.size() + request.in_bytes);
      send(queue, capsule, 0, Octets(8).append(request.entry.bytes),
           inside ? Bytes(request.out.bytes) : Bytes());
    }
  }

  size_t take(Queue& queue, Bytes bytes) {
    if (bytes.size() < 8) return 0;
    const uint64_t type = little_at(bytes, 0, 1), header = little_at(bytes, 2, 1);
    const uint64_t size = little_at(bytes, 4, 4);
    if (type == terminate)
      return fail(fmt::format("the target terminates with status {}", little_at(bytes, 8, 2)));
    if (header != (type == initialized ? 128 : 24) || size < header || size > pdu_bytes_max)
      return fail(fmt::format("a PDU of type {} has lengths {} and {}", type, header, size));
    if (bytes.size() < size) return 0;
    const Bytes pdu = bytes.first(size);
    if (queue.id == 0) heard();
    if ((type == initialized) != (queue.data_bytes_max == 0))
      return fail("a connection does not begin with one ICResp");
    if (type == initialized) {
      if (little_at(pdu, 8, 4) != (options_.digests ? 3u << 24 : 0) ||
          little_at(pdu, 12, 4) < page_bytes)
        return fail("ICResp has a version, an alignment, digests or a length that were not asked");
      queue.data_bytes_max = static_cast<uint32_t>(little_at(pdu, 12, 4));
      join(queue);
      return size;
    }
    if (options_.digests != ((little_at(pdu, 1, 1) & header_digest) != 0) ||
        (options_.digests && !digest_follows(pdu, 0, header)))
      return fail("the digest of a header is wrong");
    const auto command = static_cast<uint16_t>(little_at(pdu, type == response ? 20 : 8, 2));
    if (!queue.sent.contains(command)) return fail("a PDU is of no command that is open");
    if (type == response)
      complete(queue, command, little_at(pdu, 22, 2) >> 1 & 0x7ff, little_at(pdu, 8, 8));
    else if (type == data_in)
      take_data(queue, command, pdu);
    else if (type == ready_to_transfer)
      give_data(queue, command, pdu);
    else
      fail(fmt::format("a PDU has type {}", type));
    return size;
  }

  void take_data(Queue& queue, uint16_t command, Bytes pdu) {
    Request& request = queue.sent.at(command);
    const uint64_t flags = little_at(pdu, 1, 1), from = little_at(pdu, 3, 1);
    const uint64_t size = little_at(pdu, 16, 4), digest = options_.digests ? 4 : 0;
    const uint64_t total = request.in.size() + size;
    if (little_at(pdu, 12, 4) != request.in.size() || total > request.in_bytes ||
        from < 24 + digest || from + size + digest != pdu.size() ||
        ((flags & last) != 0) != (total == request.in_bytes) ||
        (options_.digests && !digest_follows(pdu, from, from + size))) {
      fail("C2HData has a wrong offset, length, flag or digest");
      return;
    }
    request.in.append(pdu.subspan(from, size));
    if ((flags & success) != 0) complete(queue, command, 0, 0);
  }

  void give_data(Queue& queue, uint16_t command, Bytes asked) {
    const Bytes data = queue.sent.at(command).out.bytes;
    const uint64_t from = little_at(asked, 12, 4), end = from + little_at(asked, 16, 4);
    if (end == from || end > data.size()) {
      fail("R2T asks for bytes that the command does not have");
      return;
    }
    for (uint64_t at = from; at < end;) {
      const uint64_t size = std::min<uint64_t>({end - at, queue.data_bytes_max, 8 * page_bytes});
      Octets pdu(24);
      pdu.put(8, asked.subspan(8, 4)).put_little(12, 4, at).put_little(16, 4, size);
      send(queue, data_out, at + size == end ? last : 0, std::move(pdu), data.subspan(at, size));
      at += size;
    }
  }

  void complete(Queue& queue, uint16_t command, uint64_t status, uint64_t result) {
    Request request = std::move(queue.sent.extract(command).mapped());
    if (status == 0 && request.in.size() != request.in_bytes) {
      fail("a command succeeds without all of its data");
      return;
    }
    request.then({static_cast<uint16_t>(status), result, std::move(request.in)});
    send_waiting(queue);
  }

  // The controller

  void administer(Request request, Then then) {
    const uint64_t opcode = little_at(request.entry.bytes, 0, 1);
    ask(queues_[0], std::move(request), [this, opcode, then](const Completion& done) {
      if (done.status == 0) return then(done);
      if (done.status == queue_deleted) return lose("the controller has ended");
      fail(fmt::format("admin command {:#x} ends with status {:#x}", opcode, done.status));
    });
  }

  void join(Queue& queue) {
    Octets names(1024);
    names.put_big(0, 8, 0x686f7374).put_big(8, 8, options_.id);
    names.put_little(16, 2, queue.id == 0 ? UINT16_MAX : controller_);
    names.put(256, as_bytes(options_.target)).put(512, as_bytes(options_.host));
    Request request = writing(make(fabrics, 1), names.bytes);
    request.entry.put_little(42, 2, queue.id).put_little(44, 2, queue_entries - 1);
    const auto patience = options_.silent_after / std::chrono::milliseconds(1);
    request.entry.put_little(48, 4, queue.id == 0 ? static_cast<uint64_t>(patience) : 0);
    ask(queue, std::move(request), [this, id = queue.id](const Completion& done) {
      // The controller may have ended meanwhile, or the address have moved.
      if (done.status != 0) return lose(fmt::format("Connect ends with {:#x}", done.status));
      if (id == io_queues) return await_event(), scan();
      if (id != 0) return open_queue();
      controller_ = static_cast<uint16_t>(done.result);
      enable();
    });
  }

  void enable() {
    Request configure = make(fabrics, 0);
    configure.entry.put_little(44, 4, 0x14).put_little(48, 8, 1 | 6 << 16 | 4 << 20);
    administer(std::move(configure), [this](const Completion&) {
      administer(make(fabrics, 4, uint64_t{0x1c} << 32), [this](const Completion& status) {
        if ((status.result & 3) != 1) return void(fail("the controller is not ready"));
        enabled_ = true;
        identify();
      });
    });
  }

  void identify() {
    administer(reading(make(0x06, 0, 1), page_bytes), [this](const Completion& controller) {
      capsule_bytes_ = std::max<uint64_t>(little_at(controller.data.bytes, 1792, 4), 4) * 16 - 64;
      const uint64_t events = little_at(controller.data.bytes, 92, 4) & (1 << 8 | 1 << 11);
      administer(make(0x09, 0, 0x0b | events << 32), [](const Completion&) {});
      constexpr uint64_t wanted = (io_queues - 1) * 0x10001;
      administer(make(0x09, 0, 0x07 | wanted << 32), [this](const Completion& granted) {
        if ((granted.result & 0xffff) < io_queues - 1) return void(fail("too few queues"));
        open_queue();
      });
    });
  }

  void keep_alive() override {
    if (enabled_ && !std::exchange(asks_for_life_, true))
      administer(make(0x18), [this](const Completion&) { asks_for_life_ = false; });
  }

  // No other event of its kind comes before its page is read.
  void await_event() {
    administer(make(0x0c), [this](const Completion& event) {
      if (const uint64_t page = event.result >> 16 & 0xff; page != ana_log)
        administer(log_page(page), [](const Completion&) {});
      scan();
      await_event();
    });
  }

  void scan() {
    scan_again_ = std::exchange(scanning_, true);
    if (scan_again_) return;
    administer(reading(make(0x06, options_.number), page_bytes), [this](const Completion& space) {
      const Bytes identity = space.data.bytes;
      const uint64_t format = little_at(identity, 26, 1) & 15, group = little_at(identity, 92, 4);
      const uint64_t size = little_at(identity, 0, 8) * target::sector_bytes;
      if (size != 0 && little_at(identity, 130 + 4 * format, 1) != 9)
        return void(fail("blocks are not of 512 bytes"));
      administer(log_page(ana_log), [this, group, size](const Completion& log) {
        scanning_ = false;
        if (scan_again_) return scan();
        if (size != 0) size_bytes_ = size;
        set_state(size != 0 && is_optimized(log.data.bytes, group) ? State::serving
                                                                   : State::standby);
      });
    });
  }

  static bool is_optimized(Bytes log, uint64_t group) {
    size_t at = 16;
    for (uint64_t left = little_at(log, 8, 2); left > 0; --left) {
      if (little_at(log, at, 4) == group) return (little_at(log, at + 16, 1) & 15) == 1;
      at += 32 + 4 * little_at(log, at + 4, 4);
    }
    return false;
  }

  // Commands of the owner

  Request on_blocks(uint8_t opcode, const Command& command, uint64_t bits = 0) const {
    Request request = make(opcode, options_.number, command.offset / target::sector_bytes);
    request.entry.put_little(48, 4, (command.size / target::sector_bytes - 1) | bits);
    return request;
  }

  Request of_reservation(const target::ReservationRequest& wish) const {
    using Action = target::ReservationRequest::Action;
    constexpr uint64_t any_key = 8, persists = uint64_t{3} << 30;
    const uint64_t type = uint64_t{static_cast<uint8_t>(wish.type)} << 8;
    const auto with = [&](uint8_t opcode, uint64_t dword, size_t bytes) {
      Octets keys(16);
      keys.put_little(0, 8, wish.key).put_little(8, 8, wish.other_key);
      return writing(make(opcode, options_.number, dword), Bytes(keys.bytes).first(bytes));
    };
    switch (wish.action) {
      case Action::set_key:
      case Action::add_key: return with(0x0d, persists, 16);
      case Action::remove_key: return with(0x0d, 1 | any_key, 16);
      case Action::replace_key: return with(0x0d, 2 | any_key, 16);
      case Action::reserve: return with(0x11, type, 16);
      case Action::preempt: return with(0x11, 1 | type, 16);
      case Action::preempt_and_abort: return with(0x11, 2 | type, 16);
      case Action::release: return with(0x15, type, 8);
      case Action::clear: break;
    }
    return with(0x15, 1, 8);
  }

  Request request_of(const Command& command) const {
    switch (command.kind) {
      case Kind::read: return reading(on_blocks(0x02, command), command.size);
      case Kind::compare_and_write:
      case Kind::write: return writing(on_blocks(0x01, command), command.data.bytes());
      case Kind::zero: return on_blocks(0x08, command, 1 << 25);
      case Kind::discard: {
        Octets range(16);
        range.put_little(4, 4, command.size / target::sector_bytes);
        range.put_little(8, 8, command.offset / target::sector_bytes);
        return writing(make(0x09, options_.number, uint64_t{4} << 32), range.bytes);
      }
      case Kind::flush: return make(0x00, options_.number);
      case Kind::reserve: return of_reservation(command.request);
      case Kind::keys:
      case Kind::holder: break;
    }
    return reading(make(0x0e, options_.number, (1024 / 4 - 1) | uint64_t{1} << 32), 1024);
  }

  void begin(uint64_t tag, const Command& command) override {
    Queue& queue = queues_[1 + tag % io_queues];
    Request request = request_of(command);
    if (command.kind != Kind::compare_and_write)
      return ask(
          queue, std::move(request),
          [this, tag, kind = command.kind](const Completion& done) { end(tag, kind, done); });
    Request compare = writing(on_blocks(0x05, command), command.expected.bytes());
    compare.entry.put_little(1, 1, 0x41);
    request.entry.put_little(1, 1, 0x42);
    // Either may be answered first, and may say that it was aborted because of the other one.
    const Then then =
        [this, tag, statuses = std::make_shared<std::vector<uint16_t>>()](const Completion& done) {
          statuses->push_back(done.status);
          if (statuses->size() < 2) return;
          const auto [least, most] = std::minmax(statuses->front(), statuses->back());
          if (least == 0 && most == 0x285) return void(fail("a fused write outlives its compare"));
          end(tag, Kind::compare_and_write, {most == 0x09 && least != 0 ? least : most});
        };
    ask(queue, std::move(compare), then);
    ask(queue, std::move(request), then);
  }

  static Verdict verdict_of(uint16_t status) {
    switch (status) {
      case 0x000: return Verdict::done;
      case 0x007:
      case 0x01b: return Verdict::aborted;
      case 0x00b: return Verdict::away;
      case 0x020: return Verdict::read_only;
      case 0x021:
      case 0x082: return Verdict::busy;
      case 0x080: return Verdict::out_of_range;
      case 0x081: return Verdict::no_space;
      case 0x083: return Verdict::conflict;
      case 0x280:
      case 0x281: return Verdict::damaged;
      case 0x285: return Verdict::miscompare;
      default: return status >> 8 == 3 ? Verdict::away : Verdict::failed;
    }
  }

  void end(uint64_t tag, Kind kind, const Completion& done) {
    Answer out{verdict_of(done.status)};
    const Bytes data = done.data.bytes;
    if (out.verdict == Verdict::failed) {
      fail(fmt::format("a command ends with status {:#x}", done.status));
    } else if (out.verdict == Verdict::away) {
      set_state(State::standby);
      scan();
    } else if (out.verdict == Verdict::done && kind == Kind::read) {
      out.data = Buffer::copy_of(data);
    } else if (out.verdict == Verdict::done && kind >= Kind::keys) {
      out.type = static_cast<target::ReservationType>(little_at(data, 4, 1));
      for (uint64_t i = 1; i <= little_at(data, 5, 2); ++i) {
        out.keys.push_back(little_at(data, 64 * i + 8, 8));
        if ((little_at(data, 64 * i + 2, 1) & 1) != 0 && !is_of_all(out.type))
          out.holder_key = out.keys.back();
      }
      std::ranges::sort(out.keys);
    }
    answer(tag, std::move(out));
  }

  std::deque<Queue> queues_;  // the admin queue first
  uint16_t controller_ = 0;
  size_t capsule_bytes_ = 0;
  bool enabled_ = false, asks_for_life_ = false, scanning_ = false, scan_again_ = false;
};

}  // namespace

std::unique_ptr<HostPath> open_nvmf_path(io::Host& host, HostPath::Options options,
                                         Callback<void()> changed) {
  return std::make_unique<NvmfPath>(host, std::move(options), std::move(changed));
}

}  // namespace sp::sim
