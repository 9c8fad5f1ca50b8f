#include "sim/workload/ring_path.h"

#include "platform/base/loan.h"
#include "platform/base/probe.h"

namespace sp::sim {

namespace {

// Pages that change just after their checksums are computed. The checker knows only one content for
// a write, so a copy has the first content again.
class ChangingLoan final : public Loan {
 public:
  ChangingLoan(Buffer lent, Buffer pages, size_t changing)
      : lent_(std::move(lent)), pages_(std::move(pages)), changing_(changing) {}
  bool is_intact() const override {
    pages_.data()[changing_] ^= std::byte{0xff};
    return is_loan_intact(lent_);
  }
  Buffer copy() const override { return copy_of_loan(lent_); }

 private:
  Buffer lent_, pages_;
  size_t changing_;
};

class PageChanger final : public client::BlockDevice {
 public:
  PageChanger(io::Random& random, client::BlockDevice& volume) : random_(random), volume_(volume) {}

  void write_lent(uint64_t offset, const Buffer& from, Done done) override {
    // Seldom, because the volume then copies all writes for a minute.
    if (random_.below(32) != 0) return volume_.write_lent(offset, from, std::move(done));
    const Buffer pages = Buffer::copy_of(from.bytes());
    auto loan = std::make_unique<ChangingLoan>(from, pages, random_.below(from.size()));
    volume_.write_lent(offset, lend(pages.bytes(), std::move(loan)), std::move(done));
  }

  uint64_t size_bytes() const override { return volume_.size_bytes(); }
  bool read_only() const override { return volume_.read_only(); }
  void read(uint64_t offset, MutableBytes into, Done done) override {
    volume_.read(offset, into, std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    volume_.write(offset, from, std::move(done));
  }
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) override {
    volume_.read_buffer(offset, size, into, std::move(done));
  }
  void write_buffer(uint64_t offset, const Buffer& from, Done done) override {
    volume_.write_buffer(offset, from, std::move(done));
  }
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override {
    volume_.write_zeroes(offset, size, std::move(done));
  }
  void discard(uint64_t offset, uint64_t size, Done done) override {
    volume_.discard(offset, size, std::move(done));
  }
  void flush(Done done) override { volume_.flush(std::move(done)); }

 private:
  io::Random& random_;
  client::BlockDevice& volume_;
};

}  // namespace

RingPath::RingPath(io::Host& host, client::BlockDevice& volume, const bool& fenced,
                   vhost::GuestShape shape)
    : host_(host),
      volume_(std::make_unique<PageChanger>(host.random, volume)),
      fenced_(fenced),
      shape_(shape),
      features_(host.random.below(2) == 0 ? vhost::feature::event_index : 0),
      bytes_(std::make_shared<std::vector<std::byte>>(shape_.memory_bytes())),
      guest_(host.reactor, *bytes_, shape_, features_, volume.size_bytes(),
             [this] { disk_->kick(0); }),
      migration_(host.reactor),
      interrupt_(host.reactor) {
  memory_.set_regions({{0, *bytes_, bytes_}});
  start_back_end();
}

void RingPath::start_back_end() {
  marks_.assign(vhost::marks_bytes(1), {});  // marks do not migrate
  vhost::format_marks(marks_, {});
  vhost::Disk::Events events;
  events.interrupt = [this](uint32_t) { interrupt_.arm({}, [this] { interrupt(); }); };
  events.drained = [this] { migration_.arm({}, [this] { migrate(); }); };
  events.failed = [](uint32_t, const char*) { SP_UNREACHABLE(); };
  disk_ =
      std::make_unique<vhost::Disk>(host_.reactor, memory_, marks_,
                                    vhost::DiskOptions{.device = volume_.get()}, std::move(events));
  disk_->start(0, shape_.layout(), features_);
  migration_.arm(std::chrono::milliseconds(host_.random.below(2000)), [this] { migrate(); });
}

void RingPath::migrate() {
  if (disk_->stop(0)) return start_back_end();
  SP_PROBE(vhost_stop_waits_for_requests);
}

void RingPath::interrupt() {
  if (fenced_) return guest_.close(Error(Code::closed, "the volume is fenced"));
  const Status taken = guest_.interrupt();
  SP_ASSERT(taken.ok());
}

}  // namespace sp::sim
