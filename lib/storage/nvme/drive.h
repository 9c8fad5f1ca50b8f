// Drive: what the drive service does for one drive: taking it, seats, resets, giving it back.
//
// The rule that data depend on: a disk is granted only when no used seat has it, and a seat stays
// used until its lock is free, its queues are deleted and then its addresses are unmapped. So no
// write of a dead server reaches the drive after its successor has begun.
//
// Requests are served in order, one at a time. Resets and sweeps go before them. For service.cc.
// Thread rule: the reactor's thread.
#pragma once
#include <deque>
#include <map>
#include <optional>

#include "storage/nvme/bus.h"
#include "storage/nvme/controller.h"
#include "storage/nvme/link.h"
#include "storage/nvme/service.h"

namespace sp::nvme {

class Drive {
 public:
  // `inherited`: an earlier service has taken it.
  Drive(io::Host& host, Bus& bus, std::string serial, const ServiceOptions& options,
        bool inherited);

  void hear(const std::shared_ptr<Link>& from, Message message);
  void read_log(uint8_t page, uint32_t size_bytes, Service::LogRead done);
  // A connection has closed: its seat may be free.
  void look() { step(); }
  // From here on it is given back as soon as it has no seat, and not taken again.
  void retire();

  bool is_at_rest() const;
  // Nothing is known of it but that somebody has asked for it.
  bool is_unknown() const;
  DriveFacts facts() const;

 private:
  enum class State {
    with_kernel,
    inherited,  // servers may hold the device; this service has no handle yet
    driven,
    leaving,  // stopped; servers still hold the device
  };
  struct Request {
    std::weak_ptr<Link> from;
    Message message;
    uint32_t attempts = 0;
    // Instead of a message:
    Service::LogRead log_read;
    uint8_t log_page = 0;
    uint32_t log_bytes = 0;
  };
  struct LogTrouble {
    uint32_t failures = 0;  // in a row
    io::Instant last;
  };

  void step();
  void resume();
  bool step_with_kernel();
  bool step_inherited();
  bool step_driven();
  bool step_leaving();
  void watch();

  void answer(Message message);
  void refuse(Code code, std::string why);
  void tell_holders(Verb verb, const std::string& text);

  void take();
  void taken(Result<Bus::Taken> taken);
  void drive(std::shared_ptr<io::Pci> device);
  void adopt(std::shared_ptr<io::Pci> device);
  void reset();
  void trouble(const Error& error);
  void leave(const std::string& why);

  uint32_t seats_used() const;
  uint32_t dead_seat();
  void sweep(uint32_t seat);
  void serve(Request& request);
  void open(const Name& name);
  Result<Grant> terms_of(const Extent& extent) const;
  void grant(uint32_t extent);
  bool holds_seat(const Message& message) const;
  void make_queues(uint32_t seat);
  void fetch_log(const Request& request);

  io::Host& host_;
  Bus& bus_;
  const std::string serial_;
  const ServiceOptions options_;

  State state_;
  bool busy_ = false;
  bool retired_ = false, recalled_ = false, take_due_ = true;
  bool worked_ = false;    // the controller has come up since it was taken
  bool declined_ = false;  // it never did: it stays with the kernel
  std::string why_not_;
  std::optional<std::string> reset_reason_;
  uint32_t troubles_ = 0;  // in a row
  io::Instant needed_at_;
  std::map<uint8_t, LogTrouble> log_troubles_;  // by page
  std::deque<Request> requests_;
  std::array<std::weak_ptr<Link>, seats_max + 1> holders_;

  std::shared_ptr<io::Pci> device_;
  Ledger* ledger_ = nullptr;
  std::optional<Controller> controller_;
  io::Timer timer_;
};

}  // namespace sp::nvme
