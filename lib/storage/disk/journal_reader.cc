#include "storage/disk/journal_reader.h"

#include <fmt/format.h>

#include "platform/base/planted.h"
#include "storage/disk/impatient_disk.h"
#include "storage/disk/lenient_read.h"

namespace sp::disk::journal {

namespace {

void write_anchor(io::Disk& device, size_t index, const Buffer& page,
                  std::function<void(Status)> done) {
  const Bytes bytes = page.bytes();
  device.write_gathered(
      anchor_offsets[index], {&bytes, 1}, io::Durable::yes,
      [&device, index, page = page, done = std::move(done)](Status status) mutable {
        if (!status.ok() || index + 1 == anchor_offsets.size()) return done(std::move(status));
        write_anchor(device, index + 1, page, std::move(done));
      });
}

class Search : public std::enable_shared_from_this<Search> {
 public:
  Search(io::Host& host, std::vector<std::string> paths, io::OpenOptions::Mode mode,
         std::function<Status(const Anchor&)> check, std::function<void(Result<Found>)> done)
      : host_(host),
        paths_(std::move(paths)),
        mode_(mode),
        check_(std::move(check)),
        done_(std::move(done)) {}

  void look(bool takes) {
    device_.reset();
    if (at_ == paths_.size()) return done_(*error_);
    auto opened = host_.disks.open(
        paths_[at_],
        {.mode = takes ? mode_ : io::OpenOptions::Mode::read_only, .exclusive = takes});
    // Another disk may be looking at it at this moment.
    if (!opened.ok() && opened.error().code() == Code::refused && takes && ++tries_ < tries_max)
      return host_.reactor.later(try_pause, [self = shared_from_this()] { self->look(true); });
    if (!opened.ok()) return go_on(std::move(opened).error(), takes);
    counts_ = std::make_shared<io::DiskCounts>();
    device_ =
        make_impatient(host_.reactor, io::count(std::move(opened).value(), counts_, &host_.clock));
    read_anchor(*device_, [self = shared_from_this(), takes](const Result<Anchor>& anchor) {
      const Status right = anchor.ok() ? self->check_(*anchor) : Status(anchor.error());
      if (!right.ok())
        return self->go_on(Error(right.error()).with(self->paths_[self->at_]), takes);
      self->anchor_ = *anchor;
      // In a later turn: a completion must not destroy its disk.
      self->host_.reactor.post([self, takes] {
        if (!takes) return self->look(true);
        self->done_(
            Found{self->paths_[self->at_], std::move(self->device_), self->anchor_, self->counts_});
      });
    });
  }

 private:
  static constexpr int tries_max = 20;
  static constexpr size_t paths_named_max = 3;  // in the error
  static constexpr io::Duration try_pause = std::chrono::milliseconds(50);

  void go_on(Error error, bool was_found) {
    if (!error_ || was_found)
      error_ = std::move(error);
    else if (at_ < paths_named_max)
      error_ = Error(error.code() == Code::damaged ? error.code() : error_->code(),
                     error_->message() + "; " + error.message());
    at_++;
    host_.reactor.post([self = shared_from_this()] { self->look(false); });
  }

  io::Host& host_;
  std::vector<std::string> paths_;
  io::OpenOptions::Mode mode_;
  std::function<Status(const Anchor&)> check_;
  std::function<void(Result<Found>)> done_;
  size_t at_ = 0;
  int tries_ = 0;
  std::optional<Error> error_;
  Anchor anchor_;
  std::shared_ptr<io::DiskCounts> counts_;
  std::unique_ptr<io::Disk> device_;
};

// Reads the whole ring, since a record beyond the end may prove that the end is damage.
class RingReading : public std::enable_shared_from_this<RingReading> {
 public:
  RingReading(const Superblock& superblock, const Found& journal,
              std::function<void(Result<std::vector<Record>>)> done)
      : device_(*journal.device),
        anchor_(journal.anchor),
        disk_nonce_(superblock.journal.nonce),
        disk_pages_(superblock.layout.device_bytes / page_bytes),
        done_(std::move(done)),
        segment_(anchor_.tail / segment_pages * segment_pages),
        end_(anchor_.tail) {}

  void start(io::Disk& drive) {
    const Buffer page = Buffer::allocate(page_bytes);
    const auto have = [self = shared_from_this(), page](const auto&) {
      self->progress_ = decode_progress(page.bytes());
      self->read_segment();
    };
    std::make_shared<LenientRead>(drive, progress_offset, page, have)->start();
  }

 private:
  // The segment of the tail comes twice: its first pages belong to the end of the ring.
  void read_segment() {
    if (segment_ > anchor_.tail + anchor_.ring_pages) return check_device();
    const auto have = [self = shared_from_this()](const auto& unreadable) {
      self->unreadable_ += unreadable.size();
      if (self->unreadable_ > unreadable_pages_max)
        return self->done_(Error(Code::io, "it cannot be read"));
      if (!self->take_segment()) return self->damaged("names a page beyond the disk");
      self->segment_ += segment_pages;
      self->read_segment();
    };
    std::make_shared<LenientRead>(device_, anchor_.offset_of(segment_), bytes_, have)->start();
  }

  bool take_segment() {
    for (uint64_t index = 0; index < segment_pages; index++) {
      const Bytes rest = bytes_.bytes().subspan(index * page_bytes);
      const auto header = open_header(rest.first(page_bytes), anchor_.nonce);
      if (!header || header->position != segment_ + index) continue;
      confirmed_ = std::max(confirmed_, header->confirmed);
      if (header->position != end_) continue;
      auto record = open_record(rest, *header);
      if (!record) continue;
      if (std::ranges::max(record->pages) >= disk_pages_) return false;
      end_ = record->end();
      records_.push_back(std::move(*record));
    }
    return true;
  }

  // A device that has just died must not pass for one whose last record was torn.
  void check_device() {
    if (unreadable_ == 0) return judge();
    read_anchor(device_, [self = shared_from_this()](const Result<Anchor>& anchor) {
      anchor.ok() ? self->judge() : self->done_(Error(Code::io, "it cannot be read"));
    });
  }

  void judge() {
    if (progress_ && progress_->nonce != disk_nonce_ && !SP_PLANTED_BUG(journal_believes_foreign))
      return damaged("belongs to another state of the disk");
    if (confirmed_ > end_ && !SP_PLANTED_BUG(journal_ends_at_damage))
      return damaged(fmt::format("has a damaged record at offset {}", anchor_.offset_of(end_)));
    if (progress_ && progress_->position > end_ && !SP_PLANTED_BUG(journal_believes_old))
      return damaged("is older than the disk, or its last records are damaged");
    if (progress_ && progress_->position < anchor_.tail) return damaged("is newer than the disk");
    done_(std::move(records_));
  }

  void damaged(const std::string& how) { done_(Error(Code::damaged, "it " + how)); }

  io::Disk& device_;
  Anchor anchor_;
  uint64_t disk_nonce_, disk_pages_;
  std::function<void(Result<std::vector<Record>>)> done_;
  uint64_t segment_, end_, confirmed_ = 0;
  size_t unreadable_ = 0;
  std::optional<Progress> progress_;
  Buffer bytes_ = Buffer::allocate(segment_bytes);
  std::vector<Record> records_;
};

}  // namespace

void read_anchor(io::Disk& device, std::function<void(Result<Anchor>)> done) {
  struct Reading {
    std::function<void(Result<Anchor>)> done;
    uint64_t device_bytes = 0;
    size_t left = anchor_offsets.size();
    std::optional<Anchor> newest{};
    Status status{};
  };
  const auto reading = std::make_shared<Reading>(Reading{std::move(done), device.size_bytes()});
  if (device.size_bytes() < device_bytes_min)
    return reading->done(Error(Code::not_found, "it is no journal"));
  for (const uint64_t offset : anchor_offsets) {
    const Buffer page = Buffer::zeroed(page_bytes);
    device.read(offset, page.mutable_bytes(), [reading, page = page](Status status) {
      const auto anchor = status.ok() ? decode_anchor(page.bytes()) : std::nullopt;
      std::optional<Anchor>& newest = reading->newest;
      if (anchor && (!newest || anchor->tail > newest->tail)) newest = anchor;
      if (!status.ok()) reading->status = std::move(status);
      if (--reading->left > 0) return;
      if (!newest && !reading->status.ok()) return reading->done(reading->status.error());
      if (!newest) return reading->done(Error(Code::not_found, "it is no journal"));
      if (ring_offset + newest->ring_pages * page_bytes > reading->device_bytes)
        return reading->done(Error(Code::damaged, "it is smaller than it was"));
      reading->done(*newest);
    });
  }
}

void write_anchors(io::Disk& device, const Anchor& anchor, std::function<void(Status)> done) {
  write_anchor(device, SP_PLANTED_BUG(journal_frees_after_one_anchor) && anchor.tail != 0 ? 1 : 0,
               encode_anchor(anchor), std::move(done));
}

void find(io::Host& host, std::vector<std::string> paths, io::OpenOptions::Mode mode,
          std::function<Status(const Anchor&)> check, std::function<void(Result<Found>)> done) {
  SP_ASSERT(!paths.empty());
  std::make_shared<Search>(host, std::move(paths), mode, std::move(check), std::move(done))
      ->look(false);
}

void read_records(io::Disk& drive, const Superblock& superblock, const Found& journal,
                  std::function<void(Result<std::vector<Record>>)> done) {
  std::make_shared<RingReading>(superblock, journal, std::move(done))->start(drive);
}

}  // namespace sp::disk::journal
