// What the drive service and its callers say to each other, and the connection that carries it.
//
// A server has one connection for each disk. A closed connection proves nothing about the other
// side: only the lock of a seat does. Implementations: nvme/socket_linux.h, nvme/sim_machine.h.
// Thread rule: the reactor's thread. Callbacks never run inside a call, and may destroy the Link.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "platform/io/pci.h"
#include "storage/nvme/name.h"

namespace sp::nvme {

enum class Verb : uint8_t {
  // To the service. Each names its drive, and may be answered with `refused`.
  open = 1,  // -> granted, by_kernel
  queues,    // makes the seat's queues anew -> made
  stuck,     // resets the controller, unless `generation` is past
  back,      // first on a new connection of a seat's holder; offers the device
  release,   // gives the drive back to the kernel -> done
  reset,     // -> done
  // From the service.
  granted,    // `grant`, the device with the seat's lock, and the drive's model as `text`
  by_kernel,  // the drive stays with the kernel; `text` says why
  made,       // the queues exist in `generation`
  done,
  refused,  // `code` and `text`
  look,     // the generation may have changed
  gone,     // the controller is stopped for good; `text` says why
};

struct Grant {
  uint64_t ticket = 0;
  uint64_t first_sector = 0;
  uint64_t sector_count = 0;
  uint32_t seat = 0;
  uint32_t sector_bytes = 0;
  uint32_t transfer_bytes_max = 0;
  uint32_t boundary_sectors = 0;  // no command crosses a multiple of it; 0: there is none
  uint32_t queues = 0;            // 1 or 2
  uint32_t queue_entries = 0;
  uint32_t doorbell_stride_bytes = 0;
  uint16_t volatile_cache = 0;
  uint16_t deallocates = 0;
};
static_assert(sizeof(Grant) == 56);

struct Message {
  Verb verb = Verb::done;
  Name name;
  Grant grant;
  uint32_t generation = 0;
  Code code = Code::failed;
  std::string text;
  std::shared_ptr<io::Pci> device;  // with `back` the lock does not travel
};

constexpr size_t message_bytes_max = 2048;

// Without the device.
std::vector<std::byte> encode(const Message& message);
// Code::invalid: malformed, or of another version.
Result<Message> decode_message(Bytes bytes);

class Link {
 public:
  virtual ~Link() = default;
  // `closed` is the last call.
  virtual void listen(Callback<void(Message)> heard, Callback<void()> closed) = 0;
  // A message that cannot be sent closes the connection.
  virtual void send(Message message) = 0;
};

class Dialer {
 public:
  virtual ~Dialer() = default;
  // Code::unreachable: the service does not run. Code::not_authorised.
  virtual Result<std::unique_ptr<Link>> dial() = 0;
};

}  // namespace sp::nvme
