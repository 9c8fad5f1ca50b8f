#include "access/vhost/session_linux.h"

#include <poll.h>
#include <sys/eventfd.h>

#include "platform/io/linux/real_host.h"

namespace sp::vhost {

namespace {

constexpr auto check_interval = std::chrono::milliseconds(100);
// A thread that never sleeps stops polling a disk after so many turns without a request.
constexpr uint32_t idle_turns_max = 256;

Error memory_lost() { return {Code::invalid, "the shared memory has lost its pages"}; }

// How many bytes the message has that starts with these.
Result<size_t> message_bytes(Bytes start) {
  if (start.size() < sizeof(ControlHeader)) return sizeof(ControlHeader);
  const auto header = load<ControlHeader>(start);
  if ((header.flags & ControlHeader::version_mask) != ControlHeader::version ||
      header.size > control_body_bytes_max)
    return Error(Code::invalid, "the peer does not speak vhost-user");
  return sizeof header + header.size;
}

}  // namespace

Session::Session(io::RealHost& host, SessionOptions options, Setup setup, Events events)
    : host_(host),
      options_(std::move(options)),
      events_(std::move(events)),
      setup_(std::move(setup)),
      check_(host.host().reactor),
      unmap_(host.host().reactor) {
  if (const Status resumed = resume(); !resumed.ok()) end(resumed.error());
}

Status Session::resume() {
  if (!setup_.receipts.file) {
    setup_.receipts.range = {sizeof(Receipts), 0};
    SP_TRY(setup_.receipts.file, create_memory_file("sp-vhost-receipts", sizeof(Receipts)));
  }
  SP_CHECK(map(setup_.receipts));
  receipts_ = reinterpret_cast<Receipts*>(setup_.receipts.mapping->bytes().data());
  SP_CHECK(receipts_->settle(setup_.connection));
  for (Setup::Region& region : setup_.regions) SP_CHECK(map(region.memory));
  if (setup_.marks.file) SP_CHECK(map(setup_.marks));
  if (setup_.log.file) SP_CHECK(map(setup_.log));
  memory_changed();
  unmap_removed_later();
  events_.save(&setup_);
  watch_connection();
  // A guest that has ended meanwhile may run elsewhere: its old writes must not land any more.
  check_connection();
  if (has_ended_) return {};
  if (is_fenced() || setup_.values.tenure != options_.disk.tenure) {
    fence();
    return {};
  }
  resized();
  return run_queues();
}

void Session::set_events(Events events) {
  events_ = std::move(events);
  if (torn_.bytes.empty()) events_.save(&setup_);
}

void Session::watch_connection() {
  check_.cancel();
  watch_ = host_.watcher().watch_readable(setup_.connection.number(), [this] {
    const Status status = receive();
    if (!status.ok() && status.error().code() != Code::transient) end(status.error());
  });
}

Status Session::receive() {
  // If this message has no files, a peek returns those of a later one. So only the content of a
  // message says whether it has files.
  std::vector<std::byte> whole = torn_.bytes;
  Parcel unread;
  size_t wanted = 0;
  for (int round = 0; round < 2; ++round) {  // the header, then the rest
    SP_TRY(wanted, message_bytes(whole));
    if (whole.size() == wanted) break;
    SP_TRY(unread,
           receive_parcel(setup_.connection, wanted - torn_.bytes.size(), MSG_PEEK | MSG_DONTWAIT));
    whole = torn_.bytes;
    whole.insert(whole.end(), unread.bytes.begin(), unread.bytes.end());
  }
  SP_TRY(wanted, message_bytes(whole));
  if (!torn_.files.empty()) unread.files = std::move(torn_.files);
  if (whole.size() < wanted) {
    // QEMU sends each message in one piece. Other front ends reconnect if we end before the rest.
    events_.save(nullptr);
    torn_ = {std::move(whole), std::move(unread.files)};
    return receipts_->reply_and_consume(setup_.connection, unread.bytes.size(), nullptr);
  }

  Message message{load<ControlHeader>(whole), Bytes(whole).subspan(sizeof(ControlHeader)),
                  std::move(unread.files)};
  if (Status applied = apply(message); !applied.ok()) {
    const auto type = static_cast<uint32_t>(message.header.type);
    return std::move(applied).error().with("vhost-user message " + std::to_string(type));
  }
  if (message.must_wait) {
    wait_for_queue();
    return {};
  }
  SP_CHECK(run_queues());
  if (memory_.is_lost) return memory_lost();
  const bool was_torn = !std::exchange(torn_, {}).bytes.empty();
  if (!was_torn) events_.save(&setup_);
  SP_CHECK(reply(message, unread.bytes.size()));
  if (was_torn) events_.save(&setup_);
  return {};
}

Status Session::reply(const Message& message, size_t unread_bytes) {
  if (!message.reply && (message.header.flags & ControlHeader::needs_reply) == 0)
    return receipts_->reply_and_consume(setup_.connection, unread_bytes, nullptr);
  const uint64_t success = 0;
  const Bytes body = message.reply ? message.reply->view() : struct_bytes(success);
  const ControlHeader header{message.header.type, ControlHeader::version | ControlHeader::is_reply,
                             static_cast<uint32_t>(body.size())};
  Writer out;
  out.raw(struct_bytes(header)).raw(body);
  const int file = message.reply_file.number();
  const Envelope envelope(out.view(), std::span(&file, message.reply_file ? 1 : 0));
  return receipts_->reply_and_consume(setup_.connection, unread_bytes, &envelope.header());
}

// The message stays in the socket, so a watch would fire all the time.
void Session::wait_for_queue() {
  watch_.reset();
  check_.arm(check_interval, [this] {
    wait_for_queue();
    check_connection();
  });
}

void Session::check_connection() {
  pollfd socket{setup_.connection.number(), POLLRDHUP, 0};
  if (!has_ended_ && ::poll(&socket, 1, 0) > 0)
    end(Error(Code::closed, "the other side has closed the connection"));
}

// The guest may reuse its memory from now on. Open requests keep their marks for a reconnect.
void Session::end(const Error& why) {
  has_ended_ = true;
  drop_disk();
  watch_.reset();
  check_.cancel();
  unmap_.cancel();
  ::shutdown(setup_.connection.number(), SHUT_RDWR);
  if (why.code() == Code::closed) {
    host_.host().log.info("virtual machine disconnected", {{"volume", options_.name}});
  } else {
    host_.host().log.warning("the connection of a virtual machine is closed",
                             {{"volume", options_.name}, {"why", why.message()}});
  }
  events_.save(nullptr);
  events_.changed();
}

void Session::drop_disk() {
  polling_.reset();
  kicks_.clear();
  disk_.reset();
}

// A new Disk without a device finds the open requests by their marks, and fails them.
void Session::fence() {
  if (has_ended_) return;
  host_.host().log.warning("a virtual machine has lost its attachment, and gets I/O errors",
                           {{"volume", options_.name}});
  options_.disk.device = nullptr;
  options_.disk.token.reset();
  setup_.values.tenure = {};
  drop_disk();
  watch_connection();
  if (const Status status = run_queues(); !status.ok()) return end(status.error());
  events_.changed();
}

void Session::resized() {
  if (is_fenced() || !is_started()) return;  // each start tells the size
  if (options_.disk.device->size_bytes() != setup_.values.size_bytes) tell_size();
}

void Session::tell_size() {
  const ControlHeader header{back_channel_config_changed};
  // If the channel is full, it holds this message already.
  if (setup_.back_channel) (void)send_parcel(setup_.back_channel, struct_bytes(header));
}

Status Session::map(Setup::Shared& shared) {
  SP_TRY(shared.mapping, Mapping::create(shared.file, shared.range, memory_.is_lost));
  return {};
}

void Session::memory_changed() {
  std::vector<GuestMemory::Region> regions;
  for (const Setup::Region& region : setup_.regions)
    regions.push_back({region.guest_address, region.memory.mapping->bytes()});
  memory_.set_regions(std::move(regions));
  const bool logs = (setup_.values.features & feature::dirty_log) != 0 && setup_.log.mapping;
  memory_.set_log(logs ? setup_.log.mapping->bytes() : MutableBytes());
  if (disk_) disk_->memory_changed();
}

Result<Setup::Shared> Session::create_marks(uint32_t queues) {
  Setup::Shared marks{.range = {marks_bytes(queues), 0}};
  SP_TRY(marks.file, create_memory_file("sp-vhost-marks", marks.range.size));
  SP_CHECK(map(marks));
  format_marks(marks.mapping->bytes(), is_fenced() ? Tenure() : options_.disk.tenure);
  return marks;
}

Status Session::create_disk() {
  if (!setup_.marks.file) {
    SP_TRY(setup_.marks, create_marks(queues_max));
  }
  Disk::Events events;
  events.interrupt = [this](uint32_t queue) { interrupt(queue); };
  events.drained = [this] { watch_connection(); };
  events.failed = [this](uint32_t queue, const char* why) {
    if (memory_.is_lost) return check_.arm({}, [this] { end(memory_lost()); });
    if (std::exchange(fault_logged_, true)) return;
    host_.host().log.warning("a queue of a virtual machine is stopped until the guest resets it",
                             {{"volume", options_.name}, {"queue", queue}, {"why", why}});
  };
  disk_ = std::make_unique<Disk>(host_.host().reactor, memory_, setup_.marks.mapping->bytes(),
                                 options_.disk, std::move(events));
  return {};
}

// Runs the queues that the front end has started.
Status Session::run_queues() {
  // If a device starts during a migration, QEMU sends the log after the rings.
  const bool awaits_log = (setup_.values.features & feature::dirty_log) != 0 && !setup_.log.file;
  if (has_ended_ || awaits_log || !is_started()) return {};
  if (!disk_) SP_CHECK(create_disk());
  if (disk_->is_fenced() && !is_fenced()) {
    fence();
    return {};
  }
  for (const auto& [index, queue] : setup_.queues) {
    if (!queue.kick || kicks_.contains(index)) continue;
    if (marks_bytes(size_t{index} + 1) > setup_.marks.range.size)
      return Error(Code::invalid, "the front end starts more queues than it has announced");
    if (!disk_->runs(index)) disk_->start(index, queue.layout, setup_.values.features);
    disk_->enable(index, queue.is_enabled);
    kicks_[index] = host_.watcher().watch_eventfd(queue.kick.number(),
                                                  [this, number = index] { kicked(number); });
  }
  return {};
}

void Session::kicked(uint32_t queue) {
  if (!polling_ && host_.pollers().spin() != io::Duration(0)) {
    polling_ = host_.pollers().poll(*this);
    disk_->set_polled(true);
  }
  idle_turns_ = 0;
  disk_->kick(queue);
  if (memory_.is_lost) end(memory_lost());
}

void Session::interrupt(uint32_t queue) {
  if (const os::Fd& call = setup_.queues.at(queue).call) ::eventfd_write(call.number(), 1);
}

void Session::reap() {
  idle_turns_ = 0;
  disk_->poll();
}

void Session::ring() {
  if (++idle_turns_ > idle_turns_max) before_sleep();
}

void Session::before_sleep() {
  polling_.reset();
  disk_->set_polled(false);
}

}  // namespace sp::vhost
