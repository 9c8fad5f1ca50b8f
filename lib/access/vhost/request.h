// Request: one request of a guest, from its chain of buffers to its status.
//
// Data is copied once between the guest and our buffers. The volume computes and verifies checksums
// on those buffers, so a guest that changes a page cannot make a disk look damaged. The device
// never sees the guest's memory, and its operations may outlive that memory. Thread rule: one
// reactor.
#pragma once
#include <memory>
#include <string>
#include <vector>

#include "access/client/block_device.h"
#include "access/vhost/ring.h"

namespace sp::vhost {

// The requests of one disk may weigh so much together. A request weighs the memory that it takes.
constexpr uint64_t open_weight_max = 32u << 20;
constexpr uint64_t request_weight_min = open_weight_max / 1024;
constexpr uint64_t step_bytes_max = open_weight_max;  // a larger read or write has several steps

class Request : public std::enable_shared_from_this<Request> {
 public:
  // `ended` runs in a later turn for each start() or next_step() that returned true.
  explicit Request(Callback<void(Request&)> ended) : ended_(std::move(ended)) {}

  // Checks `chain`, and starts its operations. False: the answer is known already.
  // Without a device, the answer is an error.
  bool start(GuestMemory& memory, client::BlockDevice* device, const std::string& serial);
  // Call it after `ended`. False: there is no further step, and the answer is known.
  bool next_step(GuestMemory& memory, client::BlockDevice& device);
  uint64_t weight() const { return weight_; }
  // Writes the data and the status to the guest, and returns their size in bytes.
  uint32_t finish(GuestMemory& memory);

  Chain chain;
  uint32_t queue = 0;

 private:
  Answer dispatch(GuestMemory& memory, client::BlockDevice& device, const std::string& serial);
  Answer read(client::BlockDevice& device, uint64_t sector);
  Answer write(GuestMemory& memory, client::BlockDevice& device, uint64_t sector);
  Answer read_step(client::BlockDevice& device);
  Answer write_step(GuestMemory& memory, client::BlockDevice& device);
  void end_step(GuestMemory& memory);
  Answer clear(GuestMemory& memory, client::BlockDevice& device, RequestType type);
  client::BlockDevice::Done operation();

  Callback<void(Request&)> ended_;
  uint64_t status_address_ = 0, weight_ = 0;
  uint64_t offset_ = 0, end_ = 0;  // the range of the device that no step has taken yet
  uint64_t returned_bytes_ = 0;
  Answer answer_ = Answer::ok;
  bool returns_data_ = false;
  uint32_t operations_ = 0;
  std::vector<Buffer> pieces_;
};

}  // namespace sp::vhost
