// Session: the back end's side of one vhost-user connection.
//
// The connection must outlive this process. QEMU does not migrate the marks, so a guest that
// migrates without a back end loses its disk. Therefore a control message is only peeked at. It is
// applied, and the Setup is saved. Only then is it answered and consumed (receipts_linux.h). A
// successor may apply the same message again, which every message allows.
//
// A fenced Session fails all requests, and stays connected so that the guest sees the errors.
// Thread rule: the reactor's. Events must not destroy the Session.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "access/vhost/disk.h"
#include "access/vhost/receipts_linux.h"
#include "access/vhost/setup_linux.h"
#include "platform/io/linux/fd_watch.h"
#include "platform/io/poller.h"

namespace sp::vhost {

struct SessionOptions {
  DiskOptions disk;
  std::string name;  // for the log
  bool offers_migration = false;
};

class Session final : private io::Poller {
 public:
  struct Events {
    Callback<void(const Setup*)> save;  // null: a successor cannot continue
    Callback<void()> changed;           // the Session has ended, or is fenced
  };
  // `setup` is that of a predecessor, or has only the connection and its tenure.
  Session(io::RealHost& host, SessionOptions options, Setup setup, Events events);
  ~Session() = default;

  void set_events(Events events);  // and saves
  void resized();
  void fence();
  void check_connection();  // ends the Session if the front end is gone
  bool is_fenced() const { return options_.disk.device == nullptr; }
  bool has_ended() const { return has_ended_; }

 private:
  struct Message {
    ControlHeader header;
    Bytes body;
    std::vector<os::Fd> files;
    std::optional<Writer> reply;
    os::Fd reply_file;
    bool must_wait = false;  // until the Disk has drained a queue

    template <class T>
    Result<T> take();
    Result<os::Fd> take_file();
    template <class T>
    Status answer(const T& value);
  };

  // session_linux.cc
  Status resume();
  void watch_connection();
  Status receive();
  Status reply(const Message& message, size_t unread_bytes);
  void wait_for_queue();
  void end(const Error& why);
  Status map(Setup::Shared& shared);
  void memory_changed();
  Result<Setup::Shared> create_marks(uint32_t queues);
  Status create_disk();
  Status run_queues();
  void kicked(uint32_t queue);
  void interrupt(uint32_t queue);
  void tell_size();
  void drop_disk();

  bool has_completions() const override { return disk_->has_work(); }
  void reap() override;
  void ring() override;
  bool has_open_commands() const override { return false; }
  void before_sleep() override;

  // session_messages_linux.cc
  Status apply(Message& message);
  uint64_t offered_features() const;
  uint64_t offered_protocol_features() const;
  bool is_started() const;
  Result<Setup::Queue*> queue(uint64_t index);
  Status set_features(Message& message);
  Status get_config(Message& message);
  Result<Setup::Region> take_region(Message& message);
  Status set_memory_table(Message& message);
  Status add_memory(Message& message);
  Status remove_memory(Message& message);
  void unmap_removed_later();
  Status set_log(Message& message);
  Status get_marks(Message& message);
  Status set_marks(Message& message);
  Status set_ring_number(Message& message);
  Status set_ring_addresses(Message& message);
  Status set_ring_event(Message& message);
  Status stop_ring(Message& message);

  io::RealHost& host_;
  SessionOptions options_;
  Events events_;
  GuestMemory memory_;
  Setup setup_;
  Parcel torn_;                   // the start of a message that arrives in pieces
  Receipts* receipts_ = nullptr;  // in setup_
  std::unique_ptr<Disk> disk_;
  std::unique_ptr<io::FdWatch> watch_;
  std::map<uint32_t, std::unique_ptr<io::FdWatch>> kicks_;
  std::unique_ptr<io::Polling> polling_;
  uint32_t idle_turns_ = 0;
  io::Timer check_, unmap_;
  bool has_ended_ = false, fault_logged_ = false;
};

}  // namespace sp::vhost
