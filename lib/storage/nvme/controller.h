// Controller: the registers and the admin queue of an NVMe controller, as the drive service uses
// them (NVM Express Base Specification 2.0, sections 3.5 to 3.7).
//
// All state is in the ledger, so another process may go on at any point. One operation is under way
// at a time. Completions are polled. After any error the controller needs reset(). Code::not_found:
// it was pulled out. Callbacks never run inside a call. Thread rule: the reactor's thread.
#pragma once
#include "platform/io/host.h"
#include "storage/nvme/ledger.h"
#include "storage/nvme/quirks.h"

namespace sp::nvme {

class Controller {
 public:
  using Done = Callback<void(Status)>;
  using Answered = Callback<void(Result<Completion>)>;

  // `patience`: how long an admin command may take.
  Controller(io::Host& host, io::Pci& pci, io::Duration patience);

  // Why this driver cannot drive it, if so.
  Status check_capabilities() const;
  // Whether it is there and has no fatal error.
  Status condition();
  uint32_t doorbell_stride_bytes() const;
  uint32_t queue_entries() const;
  const Quirks& quirks() const { return quirks_; }

  // Ends all queues and commands, and begins a generation.
  void reset(Done done);
  // Goes on behind a service that has died. No command of that one is under way afterwards.
  void resume(Done done);
  // Lets it write its cache, then disables it.
  void shut_down(Done done);

  // A status of the controller is an answer, not an error.
  void submit(Command command, Answered answered);
  // The same with data from the controller, which are in page() until the next operation.
  void fetch(Command command, Answered answered);
  Bytes page() const { return ledger_.admin.data; }
  // The time limit of the command that is under way ends now.
  void lose_patience() { wait_.until = host_.clock.now(); }

  // That a queue does not exist is no error. Afterwards no command of the seat is under way.
  void delete_queues(uint32_t seat, Done done);
  void create_queues(uint32_t seat, Done done);

 private:
  using Condition = Callback<bool(uint32_t status)>;

  void await(const char* what, io::Duration limit, Condition reached, Done done);
  void look(io::Duration pause);
  io::Duration ready_limit() const;
  bool has_completed(uint64_t number) const;
  uint64_t ring(Command command);
  void disable(Done done);
  void clear_enable();
  void await_stop();
  void enable();
  void count_queues();
  void identify(uint32_t queue_count);
  bool failed(const char* what, const Result<Completion>& answer);
  void delete_next(uint32_t seat, uint32_t step);
  void create_next(uint32_t seat, uint32_t step);

  io::Host& host_;
  io::Pci& pci_;
  Ledger& ledger_;
  const io::Duration patience_;
  const uint64_t capabilities_;
  const Quirks quirks_;

  Done done_;  // of the whole operation
  Done disabled_;
  Answered answered_;
  struct Wait {
    const char* what = "";
    io::Instant until;
    Condition reached;
    Done done;
  } wait_;
  io::Timer timer_;
};

}  // namespace sp::nvme
