// CipherDisk: a Disk that encrypts what is written to the device under it, and decrypts what is
// read. Without a key it passes everything on, and costs one indirect call.
//
// The pages between the first superblock and the `boundary` are encrypted, and all others are not.
// A sector of zeros on the device reads as zeros. So sectors that were never written or were
// discarded keep their meaning, also in a torn page. Reads are decrypted in the caller's memory.
// Writes go through a Buffer, which a server takes from its arena.
//
// It owns the device. Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>
#include <vector>

#include "platform/base/lifetime.h"
#include "platform/crypto/page_cipher.h"
#include "platform/io/disk.h"
#include "platform/io/reactor.h"

namespace sp::disk {

class JournalDisk;

class CipherDisk final : public io::Disk {
 public:
  static constexpr size_t page_bytes = crypto::PageCipher::page_bytes;
  static constexpr size_t sector_bytes = 512;

  CipherDisk(io::Reactor& reactor, std::unique_ptr<io::Disk> device);
  ~CipherDisk() override;

  uint64_t size_bytes() const override { return device_->size_bytes(); }
  uint32_t alignment() const override { return page_bytes; }
  io::DiskTraits traits() const override { return device_->traits(); }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override;
  void write(uint64_t offset, Bytes from, io::DiskDone done) override;
  void write_gathered(uint64_t offset, std::span<const Bytes> pieces, io::Durable durable,
                      io::DiskDone done) override;
  void flush(io::DiskDone done) override;
  void discard(uint64_t offset, uint64_t size, io::DiskDone done) override;
  bool peek(uint64_t offset, MutableBytes into) const override;

  // Operations that are in flight at this call are unknown to hold().
  void use_key(const crypto::Key& key, uint64_t boundary);
  bool has_key() const { return cipher_.has_value(); }
  const crypto::Key& key() const { return key_; }
  uint64_t boundary() const { return boundary_; }
  JournalDisk* journal() const;  // the device under it, if that is one
  uint64_t operation_count() const { return operation_count_; }  // since it has a key

  // The rest is for conversion.h. The *zone* is the range that begins at the boundary.
  io::Disk& device() { return *device_; }
  // A crash has left the zone partly encrypted: those sectors that have these checksums. It can be
  // read, but not written.
  void set_zone_sums(std::vector<uint64_t> sums) { zone_sums_ = std::move(sums); }
  const std::vector<uint64_t>& zone_sums() const { return zone_sums_; }
  // Encrypts those sectors of the zone, as read from the device, that are in clear and not zero.
  // False: there are none.
  bool encrypt_zone(MutableBytes zone) const;
  // Reads and writes of the zone wait from now on. `quiet` runs when none is in flight.
  void hold(uint64_t zone_bytes, Callback<void()> quiet);
  void release(uint64_t boundary);
  // Every read, write and flush ends with this error from now on.
  void fail(Error error);
  bool has_failed() const { return failure_.has_value(); }

 private:
  struct Call;
  class Ticket;

  Call& new_call(uint64_t offset, uint64_t size, io::DiskDone done);
  void start(Call& call);
  void start_write(Call& call);
  void ended(Call& call, Status status);
  bool is_in_zone(const Call& call) const;
  void post_if_quiet();
  bool is_encrypted_page(uint64_t offset) const { return offset != 0 && offset < boundary_; }
  bool is_encrypted_sector(uint64_t offset, Bytes sector) const;
  void decrypt(uint64_t offset, MutableBytes pages) const;

  io::Reactor& reactor_;
  crypto::Key key_{};
  std::optional<crypto::PageCipher> cipher_;
  uint64_t boundary_ = 0;
  uint64_t held_bytes_ = 0;
  uint64_t operation_count_ = 0;
  std::vector<uint64_t> zone_sums_;
  std::optional<Error> failure_;
  Callback<void()> quiet_;
  std::vector<std::unique_ptr<Call>> calls_;
  std::vector<Call*> free_;
  std::vector<Call*> held_;
  Lifetime lifetime_;
  std::unique_ptr<io::Disk> device_;
};

// Whether the disk is a CipherDisk with a key.
bool is_unlocked(const io::Disk& disk);

}  // namespace sp::disk
