// What a client asks of a set as a server has taken it: a read, a write, or what there is.
// A value.
#pragma once
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "cluster/wire/data_messages.h"
#include "cluster/wire/request_news.h"
#include "platform/base/buffer.h"
#include "platform/io/clock.h"
#include "storage/serve/marks.h"
#include "storage/serve/waits.h"

namespace sp::serve {

class Admission;
struct Patch;

// Held by a request in service, see Admission, which outlives it. Gone or assigned to: it is not
// any more.
class Ticket {
 public:
  Ticket() = default;
  Ticket(Admission& admission, uint64_t link, uint32_t cost)
      : admission_(&admission), link_(link), cost_(cost) {}
  Ticket(Ticket&& other) noexcept { *this = std::move(other); }
  Ticket& operator=(Ticket&& other) noexcept;
  ~Ticket();

 private:
  Admission* admission_ = nullptr;
  uint64_t link_ = 0;
  uint32_t cost_ = 0;
};

struct ClientRequest {
  enum class Kind : uint8_t { read, write, ask_blocks, ask_objects, ask_permits };
  uint64_t link = 0;
  uint64_t request = 0;
  uint64_t client_start = 0;     // start id of the client process
  Kind kind = Kind::read;        // of those that ask, `read` names the object alone
  VolumeId compared_with = 0;    // by them: a snapshot, or 0
  bool verified = false;         // content compared with its checksums
  bool is_promised = false;      // it waits under a guarantee (serve/guarantees.h)
  Use use = Use::growth;         // of a write, if it takes new blocks
  Wait wait = Wait::activation;  // while it is parked at a primary
  bool is_of_mgmt = false;       // it asks about a snapshot, and has no attachment
  bool wants_grant = false;      // see serve/grants.h
  std::shared_ptr<Patch> patch;  // of a wire::PartialWrite
  Version early;                 // of a direct write
  Version direct_before;         // of a read: the direct writes and ends up to here came before it
  Version written_to;            // of a wire::HolderRead
  DiskId copy = 0;               // of a wire::CopyRead
  uint64_t permit_index = 0;     // likewise
  uint64_t first_operation = 0;  // of wire::AskPermits
  uint64_t epoch_check = 0;      // the first one that can vouch for it (primary_epoch_check.cc)
  io::Instant epoch_check_since;
  wire::ReadRequest read;
  wire::WriteRequest write;
  Buffer data;
  io::Instant since;
  Ticket ticket;

  bool is_write() const { return kind == Kind::write; }
  VolumeId volume() const { return is_write() ? write.object.volume : read.object.volume; }
  SetId set() const { return is_write() ? write.set : read.set; }
  uint32_t epoch() const { return is_write() ? write.epoch : read.epoch; }
};

// Of one that is no write.
wire::MessageType reply_type(const ClientRequest& request);
// The answer to one that is no write. `current`: a row that it did not know of, or null.
wire::Message refusal(const ClientRequest& request, wire::DataStatus status, std::string text,
                      const map::DiskSet* current);

// As wire::RequestNews::add, with what the request itself says filled in.
wire::OpenRequest* add_request(wire::RequestNews& news, const ClientRequest& request,
                               io::Instant now);
void set_range(wire::OpenRequest& row, ObjectId object, uint16_t first_block, uint16_t block_count);

}  // namespace sp::serve
