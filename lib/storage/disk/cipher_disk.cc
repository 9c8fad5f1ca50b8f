#include "storage/disk/cipher_disk.h"

#include <algorithm>
#include <bitset>

#include "platform/base/buffer.h"
#include "platform/base/checksum.h"
#include "storage/disk/journal_disk.h"

namespace sp::disk {

namespace {

bool is_zero_sector(Bytes sector) {
  static constexpr std::array<std::byte, CipherDisk::sector_bytes> zeros{};
  return load<uint64_t>(sector) == 0 && std::memcmp(sector.data(), zeros.data(), zeros.size()) == 0;
}

}  // namespace

struct CipherDisk::Call {
  enum class Kind { read, write, gathered_write, flush, discard };
  Kind kind = Kind::flush;
  uint64_t offset = 0;
  uint64_t size = 0;
  MutableBytes into;
  std::vector<Bytes> pieces;
  io::Durable durable = io::Durable::no;
  Buffer encrypted;
  bool is_at_device = false;
  io::DiskDone done;
};

// The completion that the device has of a call. If the device drops it, the caller's completion is
// dropped too, because that one may hold the owner of this disk.
class CipherDisk::Ticket {
 public:
  Ticket(CipherDisk& disk, Call& call) : disk_(disk), call_(&call) {}
  Ticket(Ticket&& other) noexcept
      : disk_(other.disk_), call_(std::exchange(other.call_, nullptr)) {}
  Ticket& operator=(Ticket&&) = delete;
  ~Ticket() {
    if (call_ != nullptr) const io::DiskDone dropped = std::move(call_->done);
  }
  void operator()(Status status) { disk_.ended(*std::exchange(call_, nullptr), std::move(status)); }

 private:
  CipherDisk& disk_;
  Call* call_;
};

CipherDisk::CipherDisk(io::Reactor& reactor, std::unique_ptr<io::Disk> device)
    : reactor_(reactor), device_(std::move(device)) {}

CipherDisk::~CipherDisk() = default;

void CipherDisk::read(uint64_t offset, MutableBytes into, io::DiskDone done) {
  if (!cipher_) return device_->read(offset, into, std::move(done));
  Call& call = new_call(offset, into.size(), std::move(done));
  call.kind = Call::Kind::read;
  call.into = into;
  start(call);
}

void CipherDisk::write(uint64_t offset, Bytes from, io::DiskDone done) {
  if (!cipher_) return device_->write(offset, from, std::move(done));
  Call& call = new_call(offset, from.size(), std::move(done));
  call.kind = Call::Kind::write;
  call.pieces.assign(1, from);
  start(call);
}

void CipherDisk::write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                                io::DiskDone done) {
  if (!cipher_) return device_->write_gathered(offset, pieces, durable, std::move(done));
  Call& call = new_call(offset, io::total_bytes(pieces), std::move(done));
  call.kind = Call::Kind::gathered_write;
  call.pieces.assign(pieces.begin(), pieces.end());
  call.durable = durable;
  start(call);
}

void CipherDisk::flush(io::DiskDone done) {
  if (!cipher_) return device_->flush(std::move(done));
  Call& call = new_call(0, 0, std::move(done));
  call.kind = Call::Kind::flush;
  start(call);
}

// It waits for the zone like a write. A drive may forget a discard that was not flushed, and the
// conversion would have taken the clear text for zeros.
void CipherDisk::discard(uint64_t offset, uint64_t size, io::DiskDone done) {
  if (!cipher_) return device_->discard(offset, size, std::move(done));
  Call& call = new_call(offset, size, std::move(done));
  call.kind = Call::Kind::discard;
  start(call);
}

bool CipherDisk::peek(uint64_t offset, MutableBytes into) const {
  if (!device_->peek(offset, into)) return false;
  if (cipher_) decrypt(offset, into);
  return true;
}

JournalDisk* CipherDisk::journal() const { return dynamic_cast<JournalDisk*>(device_.get()); }

void CipherDisk::use_key(const crypto::Key& key, uint64_t boundary) {
  SP_ASSERT(!cipher_);
  key_ = key;
  cipher_.emplace(key);
  boundary_ = boundary;
}

CipherDisk::Call& CipherDisk::new_call(uint64_t offset, uint64_t size, io::DiskDone done) {
  SP_ASSERT(offset % page_bytes == 0 && size % page_bytes == 0);
  if (free_.empty()) free_.push_back(calls_.emplace_back(std::make_unique<Call>()).get());
  Call& call = *free_.back();
  free_.pop_back();
  call.offset = offset;
  call.size = size;
  call.done = std::move(done);
  ++operation_count_;
  return call;
}

void CipherDisk::start(Call& call) {
  if (failure_) return reactor_.post(lifetime_.guard([this, &call] { ended(call, {}); }));
  if (is_in_zone(call)) return held_.push_back(&call);
  call.is_at_device = true;
  if (call.kind == Call::Kind::read)
    device_->read(call.offset, call.into, Ticket(*this, call));
  else if (call.kind == Call::Kind::flush)
    device_->flush(Ticket(*this, call));
  else if (call.kind == Call::Kind::discard)
    device_->discard(call.offset, call.size, Ticket(*this, call));
  else
    start_write(call);
}

void CipherDisk::start_write(Call& call) {
  call.encrypted = Buffer::allocate(call.size);
  uint64_t offset = call.offset;
  for (const Bytes piece : call.pieces) {
    for (size_t at = 0; at < piece.size(); at += page_bytes, offset += page_bytes) {
      SP_ASSERT(offset < boundary_ || offset >= boundary_ + zone_sums_.size() * sector_bytes);
      const Bytes page = piece.subspan(at, page_bytes);
      const auto into = call.encrypted.mutable_bytes().subspan(offset - call.offset, page_bytes);
      if (is_encrypted_page(offset))
        cipher_->encrypt(offset / page_bytes, page, into);
      else
        std::memcpy(into.data(), page.data(), page_bytes);
    }
  }
  const Bytes bytes = call.encrypted.bytes();
  if (call.kind == Call::Kind::write)
    device_->write(call.offset, bytes, Ticket(*this, call));
  else
    device_->write_gathered(call.offset, {&bytes, 1}, call.durable, Ticket(*this, call));
}

void CipherDisk::ended(Call& call, Status status) {
  if (failure_) status = *failure_;
  if (call.kind == Call::Kind::read && status.ok()) decrypt(call.offset, call.into);
  call.encrypted = {};
  call.is_at_device = false;
  free_.push_back(&call);
  if (is_in_zone(call)) post_if_quiet();
  call.done.call_once(std::move(status));  // the disk may be gone after it
}

bool CipherDisk::is_encrypted_sector(uint64_t offset, Bytes sector) const {
  if (offset < page_bytes || is_zero_sector(sector)) return false;
  if (offset < boundary_) return true;
  const uint64_t index = (offset - boundary_) / sector_bytes;
  return index < zone_sums_.size() && zone_sums_[index] == crc64(sector);
}

void CipherDisk::decrypt(uint64_t offset, MutableBytes pages) const {
  for (; !pages.empty(); pages = pages.subspan(page_bytes), offset += page_bytes) {
    const MutableBytes page = pages.first(page_bytes);
    std::bitset<page_bytes / sector_bytes> encrypted;
    for (size_t at = 0; at < page_bytes; at += sector_bytes)
      encrypted[at / sector_bytes] =
          is_encrypted_sector(offset + at, page.subspan(at, sector_bytes));
    if (encrypted.all()) {
      cipher_->decrypt(offset / page_bytes, page);
    } else if (encrypted.any()) {
      auto clear = load<std::array<std::byte, page_bytes>>(page);
      cipher_->decrypt(offset / page_bytes, clear);
      for (size_t at = 0; at < page_bytes; at += sector_bytes)
        if (encrypted[at / sector_bytes]) std::memcpy(&page[at], &clear[at], sector_bytes);
    }
  }
}

bool CipherDisk::encrypt_zone(MutableBytes zone) const {
  bool has_changed = false;
  std::array<std::byte, page_bytes> encrypted{};
  for (uint64_t offset = boundary_; !zone.empty();
       zone = zone.subspan(page_bytes), offset += page_bytes) {
    bool is_computed = false;
    for (size_t at = 0; at < page_bytes; at += sector_bytes) {
      const MutableBytes sector = zone.subspan(at, sector_bytes);
      if (is_zero_sector(sector) || is_encrypted_sector(offset + at, sector)) continue;
      if (!std::exchange(is_computed, true))
        cipher_->encrypt(offset / page_bytes, zone.first(page_bytes), encrypted);
      std::memcpy(sector.data(), &encrypted[at], sector_bytes);
      has_changed = true;
    }
  }
  return has_changed;
}

bool CipherDisk::is_in_zone(const Call& call) const {
  return held_bytes_ != 0 && call.offset < boundary_ + held_bytes_ &&
         boundary_ < call.offset + call.size;
}

void CipherDisk::hold(uint64_t zone_bytes, Callback<void()> quiet) {
  SP_ASSERT(cipher_ && !failure_ && held_bytes_ == 0);
  held_bytes_ = zone_bytes;
  quiet_ = std::move(quiet);
  post_if_quiet();
}

void CipherDisk::post_if_quiet() {
  for (const auto& call : calls_)
    if (call->is_at_device && is_in_zone(*call)) return;
  reactor_.post(lifetime_.guard(
      [quiet = std::make_shared<Callback<void()>>(std::move(quiet_))] { quiet->call_once(); }));
}

void CipherDisk::release(uint64_t boundary) {
  if (boundary != boundary_) zone_sums_.clear();
  boundary_ = boundary;
  held_bytes_ = 0;
  for (Call* const call : std::exchange(held_, {})) start(*call);
}

void CipherDisk::fail(Error error) {
  failure_ = std::move(error);
  release(boundary_);
}

bool is_unlocked(const io::Disk& disk) {
  const auto* const cipher_disk = dynamic_cast<const CipherDisk*>(&disk);
  return cipher_disk != nullptr && cipher_disk->has_key();
}

}  // namespace sp::disk
