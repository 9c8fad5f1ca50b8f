#include "backup/stores/stored_device.h"

namespace sp::stores {

namespace {

constexpr auto first_wait = std::chrono::seconds(1), longest_wait = std::chrono::seconds(30);

}  // namespace

void StoredDevice::read(uint64_t offset, MutableBytes into, Done done) {
  answer(read_patiently(offset, into), std::move(done));
}

Task<Status> StoredDevice::read_patiently(uint64_t offset, MutableBytes into) {
  SP_AWAIT_DONE(io::next_turn(reactor_));
  for (io::Backoff pauses(first_wait, longest_wait);;) {
    SP_AWAIT_VALUE(const Result<Losses> losses, reader_.read(offset, into));
    if (losses.ok() && losses->empty()) co_return {};
    if (losses.ok() || is_of_one_object(losses.error())) {
      const std::string why =
          losses.ok() ? losses->front().path + " is damaged" : losses.error().message();
      report_(why + ": reads of its blocks fail");
      co_return Error(Code::damaged, why);
    }
    report_(losses.error().message() + "; reads wait for the store");
    SP_AWAIT_DONE(io::delay(reactor_, pauses.next()));
  }
}

Task<Status> StoredDevice::later(Status status) {
  SP_AWAIT_DONE(io::next_turn(reactor_));
  co_return status;
}

void StoredDevice::refuse(Done done) {
  answer(later(Error(Code::refused, "a backup is read-only")), std::move(done));
}

void StoredDevice::answer(Task<Status> task, Done done) {
  answers_.add(std::move(task), [done = std::move(done)](Status status) mutable {
    done.call_once(std::move(status));
  });
}

}  // namespace sp::stores
