// A host's iSCSI session of one connection. The numbers are those of RFC 7143, SPC-4 and SBC-4.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <deque>

#include "sim/workload/host_wire.h"

namespace sp::sim {
namespace {

class IscsiPath final : public WirePath {
 public:
  IscsiPath(io::Host& host, Options options, Callback<void()> changed)
      : WirePath(host, std::move(options), std::move(changed)) {
    log_in(options_.address);
  }

  void abort(uint64_t tag, Done over) override {
    forget(tag);
    const uint64_t own = await(std::move(over));
    std::erase_if(waiting_, [tag](const Task& task) { return task.tag == tag; });
    const auto sent =
        std::ranges::find(tasks_, tag, [](const auto& row) { return row.second.tag; });
    if (sent == tasks_.end()) return answer(own, {});
    aborts_[++task_last_] = {own, sent->first};
    Octets pdu = header(immediate | task_management, final_bit | 1, task_last_);
    send(pdu.put_big(20, 4, sent->first).put_big(32, 4, sent->second.number));
  }

 private:
  using Verdict = target::Verdict;
  using Kind = Command::Kind;
  enum Opcode : uint8_t {
    nop_out = 0x00,
    scsi_command = 0x01,
    task_management = 0x02,
    login = 0x03,
    data_out = 0x05,
    nop_in = 0x20,
    scsi_response = 0x21,
    task_response = 0x22,
    login_response = 0x23,
    data_in = 0x25,
    ready_to_transfer = 0x31,
    asynchronous = 0x32,
  };
  enum Stage : uint8_t { security = 0, operational = 1, full_feature = 3 };
  static constexpr uint8_t immediate = 0x40, final_bit = 0x80;
  static constexpr uint32_t no_tag = UINT32_MAX, segment_bytes_max = 16384, redirections_max = 4;
  // By ReservationType.
  static constexpr std::array<uint8_t, 7> scsi_types{0, 1, 3, 5, 6, 7, 8};

  struct Task {
    uint64_t tag = 0;  // 0: the path's own question for the size
    Kind kind = Kind::read;
    Octets cdb{16}, out, in;
    size_t in_bytes = 0;
    uint32_t number = 0;  // CmdSN
  };
  struct Abort {
    uint64_t tag = 0;
    uint32_t task = 0;
  };

  // PDUs

  Octets header(uint8_t opcode, uint8_t flags, uint32_t task) const {
    Octets pdu(48);
    pdu.put_big(0, 1, opcode).put_big(1, 1, flags).put_big(16, 4, task);
    return pdu.put_big(24, 4, command_next_).put_big(28, 4, status_next_);
  }

  bool has_digests() const { return options_.digests && stage_ == full_feature; }

  void send(Octets pdu, Bytes data = {}) const {
    pdu.put_big(5, 3, data.size());
    if (has_digests()) pdu.append_digest(pdu.bytes);
    const size_t from = pdu.size();
    pdu.append(data).append(Octets((4 - data.size() % 4) % 4).bytes);
    if (has_digests() && !data.empty()) pdu.append_digest(Bytes(pdu.bytes).subspan(from));
    line_->send(pdu);
  }

  size_t take(Bytes bytes) {
    if (bytes.size() < 48) return 0;
    const uint64_t digest = has_digests() ? 4 : 0, length = big_at(bytes, 5, 3);
    if (big_at(bytes, 4, 1) != 0 || length > segment_bytes_max)
      return fail(fmt::format("a PDU has further headers, or {} bytes of data", length));
    const uint64_t from = 48 + digest, padded = from + (length + 3) / 4 * 4;
    const uint64_t size = padded + (length > 0 ? digest : 0);
    if (bytes.size() < size) return 0;
    if (digest != 0 &&
        (!digest_follows(bytes, 0, 48) || (length > 0 && !digest_follows(bytes, from, padded))))
      return fail("a digest is wrong");
    heard();
    const Bytes pdu = bytes.first(48), data = bytes.subspan(from, length);
    const uint64_t opcode = big_at(pdu, 0, 1) & 0x3f;
    if ((opcode == login_response) == (stage_ == full_feature))
      return fail(fmt::format("opcode {:#x} comes in stage {}", opcode, unsigned{stage_}));
    if (const auto most = static_cast<uint32_t>(big_at(pdu, 32, 4));
        opcode == login_response || static_cast<int32_t>(most - command_max_) > 0)
      command_max_ = most;
    if (opcode == login_response) {
      go_on_logging_in(pdu, data);
    } else if (follows_in_order(opcode, pdu)) {
      take_in_session(opcode, pdu, data);
      send_waiting();
    }
    return size;
  }

  bool follows_in_order(uint64_t opcode, Bytes pdu) {
    const bool has_status = opcode == data_in  ? (big_at(pdu, 1, 1) & 1) != 0
                            : opcode == nop_in ? big_at(pdu, 16, 4) != no_tag
                                               : opcode != ready_to_transfer;
    if (!has_status || big_at(pdu, 24, 4) == status_next_++) return true;
    fail(fmt::format("the StatSN of opcode {:#x} is not the next one", opcode));
    return false;
  }

  void take_in_session(uint64_t opcode, Bytes pdu, Bytes data) {
    const auto id = static_cast<uint32_t>(big_at(pdu, 16, 4));
    if (opcode == asynchronous) {
      if (big_at(pdu, 36, 1) != 0) lose("the target asks for the end of the session");
    } else if (opcode == nop_in) {
      if (id != no_tag) pings_ = false;
      if (big_at(pdu, 20, 4) == no_tag) return;
      Octets reply = header(immediate | nop_out, final_bit, no_tag);
      send(reply.put(8, pdu.subspan(8, 8)).put(20, pdu.subspan(20, 4)));
    } else if (opcode == task_response && aborts_.contains(id)) {
      if (big_at(pdu, 2, 1) > 1) return lose("the target does not abort a task");
      const Abort over = aborts_.extract(id).mapped();
      tasks_.erase(over.task);
      answer(over.tag, {});
    } else if (!tasks_.contains(id)) {
      fail(fmt::format("opcode {:#x} is of no task that is open", opcode));
    } else if (opcode == ready_to_transfer) {
      const uint64_t from = big_at(pdu, 40, 4), size = big_at(pdu, 44, 4);
      if (size == 0 || size > number_of("MaxBurstLength") || from + size > tasks_[id].out.size())
        return void(fail("R2T asks for too much"));
      give_data(id, big_at(pdu, 20, 4), from, from + size);
    } else if (opcode == data_in) {
      Task& task = tasks_[id];
      if (big_at(pdu, 40, 4) != task.in.size() || task.in.size() + data.size() > task.in_bytes)
        return void(fail("Data-In has a wrong offset or length"));
      task.in.append(data);
      if ((big_at(pdu, 1, 1) & 1) != 0) end(id, pdu, {});
    } else if (opcode == scsi_response && big_at(pdu, 2, 1) == 0) {
      end(id, pdu, data.subspan(std::min<size_t>(2, data.size())));
    } else {
      fail(fmt::format("opcode {:#x} comes with response {}", opcode, big_at(pdu, 2, 1)));
    }
  }

  // Login

  void log_in(const io::Address& address) {
    if (line_ != nullptr) line_->close();
    line_ = &connect(address, [this](Bytes bytes) { return take(bytes); });
    stage_ = security;
    status_next_ = 0;
    keys_ = {{"MaxRecvDataSegmentLength", "8192"}};
    offer({"InitiatorName=" + options_.host, "TargetName=" + options_.target, "SessionType=Normal",
           "AuthMethod=None"});
  }

  void offer(const std::vector<std::string>& keys) const {
    std::string text;
    for (const std::string& key : keys) text += key + '\0';
    const uint8_t next = stage_ == security ? operational : full_feature;
    Octets pdu = header(immediate | login, static_cast<uint8_t>(final_bit | stage_ << 2 | next), 0);
    send(pdu.put_big(8, 3, 0x00023d).put_big(11, 3, options_.id), as_bytes(text));
  }

  void go_on_logging_in(Bytes pdu, Bytes data) {
    for (std::string_view rest = as_text(data); !rest.empty();) {
      const std::string_view pair = rest.substr(0, rest.find('\0'));
      rest.remove_prefix(std::min(rest.size(), pair.size() + 1));
      if (const size_t equals = pair.find('='); equals != pair.npos)
        keys_[std::string(pair.substr(0, equals))] = pair.substr(equals + 1);
    }
    const uint64_t status = big_at(pdu, 36, 2);
    if (status >> 8 == 1) return follow(keys_["TargetAddress"]);
    if (status != 0) return lose(fmt::format("the login ends with {:#06x}", status));
    status_next_ = static_cast<uint32_t>(big_at(pdu, 24, 4) + 1);
    if ((big_at(pdu, 1, 1) & final_bit) == 0) return offer({});
    stage_ = static_cast<Stage>(big_at(pdu, 1, 1) & 3);
    const std::string digest = options_.digests ? "CRC32C" : "None";
    if (stage_ == operational)
      return offer({"HeaderDigest=" + digest, "DataDigest=" + digest, "DefaultTime2Wait=2",
                    "DefaultTime2Retain=0", "ErrorRecoveryLevel=0", "MaxConnections=1",
                    options_.eager ? "InitialR2T=No" : "InitialR2T=Yes",
                    options_.eager ? "ImmediateData=Yes" : "ImmediateData=No",
                    "FirstBurstLength=16384", "MaxBurstLength=32768", "MaxOutstandingR2T=1",
                    "DataPDUInOrder=Yes", "DataSequenceInOrder=Yes",
                    fmt::format("MaxRecvDataSegmentLength={}", segment_bytes_max)});
    if (keys_["HeaderDigest"] != digest || keys_["DataDigest"] != digest ||
        big_at(pdu, 14, 2) == 0 || number_of("MaxRecvDataSegmentLength") < 512)
      return void(fail("the login ends with other digests, no TSIH, or too short segments"));
    ask_for_size();
  }

  void follow(const std::string& text) {
    const auto address = io::Address::parse(text.substr(0, text.rfind(',')));
    if (!address.ok()) return void(fail("a login is redirected to '" + text + "'"));
    if (++redirections_ > redirections_max) return lose("logins are redirected in a circle");
    log_in(*address);
  }

  uint64_t number_of(const std::string& key) {
    const std::string& text = keys_[key];
    uint64_t value = 0;
    std::from_chars(text.data(), text.data() + text.size(), value);
    return value;
  }

  void keep_alive() override {
    if (stage_ != full_feature || std::exchange(pings_, true)) return;
    send(header(immediate | nop_out, final_bit, ++task_last_).put_big(20, 4, no_tag));
  }

  // Tasks

  void ask_for_size() {
    Task task{.in_bytes = 32};
    task.cdb.put_big(0, 2, 0x9e10).put_big(10, 4, task.in_bytes);
    waiting_.push_back(std::move(task));
    send_waiting();
  }

  static void put_reservation(Task& task, const target::ReservationRequest& wish) {
    using Action = target::ReservationRequest::Action;
    const bool registers = wish.action < Action::reserve;
    // RESERVE, RELEASE, CLEAR, PREEMPT, PREEMPT AND ABORT; REGISTER AND IGNORE EXISTING KEY.
    const int action =
        registers ? 6 : 1 + static_cast<int>(wish.action) - static_cast<int>(Action::reserve);
    task.cdb.put_big(0, 1, 0x5f).put_big(1, 1, static_cast<uint64_t>(action)).put_big(5, 4, 24);
    task.cdb.put_big(2, 1, scsi_types.at(static_cast<size_t>(wish.type)));
    task.out = Octets(24);
    task.out.put_big(0, 8, wish.key).put_big(8, 8, wish.other_key).put_big(20, 1, registers);
  }

  void begin(uint64_t tag, const Command& command) override {
    Task& task = waiting_.emplace_back(Task{tag, command.kind});
    const uint64_t first = command.offset / target::sector_bytes;
    const uint64_t count = command.size / target::sector_bytes;
    const auto on_blocks = [&](uint16_t opcode_and_flags) {
      task.cdb.put_big(0, 2, opcode_and_flags).put_big(2, 8, first).put_big(10, 4, count);
    };
    task.out.append(command.expected.bytes()).append(command.data.bytes());
    switch (command.kind) {
      case Kind::read:
        on_blocks(0x8800);
        task.in_bytes = command.size;
        break;
      case Kind::write: on_blocks(0x8a00); break;
      case Kind::compare_and_write: on_blocks(0x8900); break;
      case Kind::zero:
        on_blocks(0x9308);
        task.out = Octets(target::sector_bytes);
        break;
      case Kind::discard:
        task.cdb.put_big(0, 1, 0x42).put_big(7, 2, 24);
        task.out = Octets(24);
        task.out.put_big(0, 2, 22).put_big(2, 2, 16).put_big(8, 8, first).put_big(16, 4, count);
        break;
      case Kind::flush: task.cdb.put_big(0, 1, 0x35); break;
      case Kind::reserve: put_reservation(task, command.request); break;
      case Kind::keys:
      case Kind::holder:
        task.in_bytes = 256;
        task.cdb.put_big(0, 2, command.kind == Kind::keys ? 0x5e00 : 0x5e01).put_big(7, 2, 256);
    }
    send_waiting();
  }

  uint64_t segment_bytes() {
    return std::min<uint64_t>(number_of("MaxRecvDataSegmentLength"), 8192);
  }

  void send_waiting() {
    while (!waiting_.empty() && static_cast<int32_t>(command_max_ - command_next_) >= 0) {
      Task& task = tasks_[++task_last_] = std::move(waiting_.front());
      waiting_.pop_front();
      const uint64_t burst = std::min<uint64_t>(task.out.size(), number_of("FirstBurstLength"));
      const uint64_t with = keys_["ImmediateData"] == "Yes" ? std::min(burst, segment_bytes()) : 0;
      const uint64_t unasked = keys_["InitialR2T"] == "No" ? burst : with;
      const int direction = task.in_bytes > 0 ? 0x40 : task.out.size() > 0 ? 0x20 : 0;
      const auto flags = static_cast<uint8_t>((unasked == with ? final_bit : 0) | direction | 1);
      Octets pdu = header(scsi_command, flags, task_last_);
      task.number = command_next_++;
      pdu.put_big(20, 4, task.in_bytes + task.out.size()).put(32, task.cdb.bytes);
      send(std::move(pdu), Bytes(task.out.bytes).first(with));
      give_data(task_last_, no_tag, with, unasked);
    }
  }

  void give_data(uint32_t id, uint64_t transfer, uint64_t from, uint64_t end) {
    for (uint32_t number = 0; from < end; ++number) {
      const uint64_t size = std::min(end - from, segment_bytes());
      Octets pdu = header(data_out, from + size == end ? final_bit : 0, id);
      pdu.put_big(20, 4, transfer).put_big(24, 4, 0).put_big(36, 4, number).put_big(40, 4, from);
      send(std::move(pdu), Bytes(tasks_[id].out.bytes).subspan(from, size));
      from += size;
    }
  }

  static Verdict verdict_of(uint64_t status, Bytes sense) {
    if (status == 0x00) return Verdict::done;
    if (status == 0x08 || status == 0x28) return Verdict::busy;
    if (status == 0x18) return Verdict::conflict;
    if (status == 0x40) return Verdict::aborted;
    const bool fixed = (big_at(sense, 0, 1) & 0x7f) == 0x70;
    const uint64_t code = big_at(sense, fixed ? 12 : 2, 2);
    switch (big_at(sense, fixed ? 2 : 1, 1) & 15) {
      case 0x2:
      case 0x6: return Verdict::busy;
      case 0x3: return Verdict::damaged;
      case 0x5: return code == 0x2100 ? Verdict::out_of_range : Verdict::failed;
      case 0x7: return code == 0x2707 ? Verdict::no_space : Verdict::read_only;
      case 0xb: return Verdict::aborted;
      case 0xe: return Verdict::miscompare;
      default: return Verdict::failed;
    }
  }

  void end(uint32_t id, Bytes pdu, Bytes sense) {
    const Task task = std::move(tasks_.extract(id).mapped());
    Answer out{verdict_of(big_at(pdu, 3, 1), sense)};
    const Bytes data = task.in.bytes;
    const bool done = out.verdict == Verdict::done;
    const uint64_t residual = (big_at(pdu, 1, 1) & 6) != 0 ? big_at(pdu, 44, 4) : 0;
    if (out.verdict == Verdict::failed)
      return void(fail(fmt::format("command {:#x} ends with status {:#x}, sense {:#x} {:#06x}",
                                   big_at(task.cdb.bytes, 0, 1), big_at(pdu, 3, 1),
                                   big_at(sense, 2, 1), big_at(sense, 12, 2))));
    if (done && (residual != task.in_bytes - data.size() || (residual && task.kind < Kind::keys)))
      return void(fail("a command succeeds with a wrong residual count"));
    if (task.tag == 0) {
      if (!done) return ask_for_size();
      if (big_at(data, 8, 4) != target::sector_bytes)
        return void(fail("blocks are not of 512 bytes"));
      size_bytes_ = (big_at(data, 0, 8) + 1) * target::sector_bytes;
      return set_state(State::serving);
    }
    if (done && task.kind == Kind::read) out.data = Buffer::copy_of(data);
    for (size_t at = 8; task.kind == Kind::keys && at < 8 + big_at(data, 4, 4); at += 8)
      out.keys.push_back(big_at(data, at, 8));
    std::ranges::sort(out.keys);
    if (task.kind == Kind::holder && big_at(data, 4, 4) != 0) {
      out.holder_key = big_at(data, 8, 8);
      out.type = static_cast<target::ReservationType>(
          std::ranges::find(scsi_types, big_at(data, 21, 1)) - scsi_types.begin());
    }
    answer(task.tag, std::move(out));
  }

  HostLine* line_ = nullptr;
  Stage stage_ = security;
  std::map<std::string, std::string> keys_;  // as the target has said them
  uint32_t redirections_ = 0, task_last_ = 0;
  // Numbers of commands go round early in each session.
  uint32_t command_next_ = UINT32_MAX - 20, command_max_ = 0, status_next_ = 0;
  bool pings_ = false;
  std::deque<Task> waiting_;
  std::map<uint32_t, Task> tasks_;
  std::map<uint32_t, Abort> aborts_;
};

}  // namespace

std::unique_ptr<HostPath> open_iscsi_path(io::Host& host, HostPath::Options options,
                                          Callback<void()> changed) {
  return std::make_unique<IscsiPath>(host, std::move(options), std::move(changed));
}

}  // namespace sp::sim
