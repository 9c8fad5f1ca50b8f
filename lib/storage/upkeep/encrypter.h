// Encrypter: keeps the encryption of one disk as the map and the node's secrets want it. It
// converts the disk (disk/conversion.h), seals the disk's key for a new secret or a new recovery
// key, and reports to the map.
//
// The server owns it, and destroys it together with the disk. Thread rule: the server's reactor.
#pragma once
#include <string>

#include "platform/base/lifetime.h"
#include "storage/disk/conversion.h"
#include "storage/serve/context.h"

namespace sp::upkeep {

class Encrypter {
 public:
  // `device` is that of the disk's store. `keys` may change between two turns of the reactor.
  Encrypter(serve::Context& context, serve::LocalDisk& disk, disk::CipherDisk& device,
            const disk::Superblock& superblock, const disk::Keyring& keys);

  void tick();
  // Until release(), the caller alone writes superblocks. False: a step is in progress.
  bool hold() { return !std::exchange(is_busy_, true); }
  void release() { is_busy_ = false; }

 private:
  bool is_usable() const;
  bool may_convert() const;
  std::string obstacle() const;
  std::optional<disk::KeyHolders> holders() const;
  void follow_keys();
  void begin();
  void convert();
  void zone_ended(const Status& status, io::Duration took);
  disk::ConversionDone then_adopt(const disk::Superblock& next, const char* event);
  void note_failure(const Error& error);
  void report(const map::DiskEncryption& known, const std::string& problem);

  serve::Context& context_;
  serve::LocalDisk& disk_;
  disk::CipherDisk& device_;
  disk::Superblock superblock_;  // as both copies have it
  const disk::Keyring& keys_;
  // To seal for: the newest secret of the last keys that opened the disk. So a disk takes a new
  // recovery key even after its node has lost the secret.
  std::optional<crypto::KeyPair> secret_;
  bool has_turn_ = false;
  bool is_busy_ = false;
  bool is_reporting_ = false;
  std::string failure_;  // of the last step
  io::Instant retry_at_;
  std::optional<io::Instant> keyed_at_;  // the device does not know operations up to then
  uint64_t operations_seen_ = 0;
  io::Timer pause_;
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
