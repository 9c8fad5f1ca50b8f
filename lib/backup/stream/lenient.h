// Lenient: a volume or snapshot that is read in spite of damage: what no copy has whole is noted,
// and reads as zeros, or with strict() as an error that says where it is. For reading only. Thread
// rule: one reactor; as BlockDevice and Inventory.
#pragma once
#include <map>
#include <memory>

#include "access/client/block_device.h"
#include "access/client/inventory.h"
#include "backup/stream/damage_map.h"

namespace sp::replicate {

class Lenient final : public client::BlockDevice, public client::Inventory {
 public:
  using Done = BlockDevice::Done;
  // Both are of the same volume, and outlive this.
  Lenient(io::Host& host, client::BlockDevice& device, client::Inventory& inventory)
      : host_(host), device_(device), inventory_(inventory) {}

  uint64_t size_bytes() const override { return device_.size_bytes(); }
  bool read_only() const override { return true; }
  void read(uint64_t offset, MutableBytes into, Done done) override;
  void write(uint64_t, Bytes, Done done) override { refuse(std::move(done)); }
  void write_zeroes(uint64_t, uint64_t, Done done) override { refuse(std::move(done)); }
  void discard(uint64_t, uint64_t, Done done) override { refuse(std::move(done)); }
  void flush(Done done) override { device_.flush(std::move(done)); }
  client::Inventory* inventory() override { return this; }
  void look_up(uint32_t object, VolumeId since, client::ObjectBlocks& into, Done done) override;
  void list(uint32_t object, VolumeId since, client::ObjectList& into, Done done) override {
    inventory_.list(object, since, into, std::move(done));
  }

  void strict() { strict_ = true; }
  // Of the whole volume, as far as it was read.
  DamageMap damage() const;

 private:
  struct Blocks;
  void refuse(Done done);
  void note(uint64_t offset);
  Status why() const;

  io::Host& host_;
  client::BlockDevice& device_;
  client::Inventory& inventory_;
  bool strict_ = false;
  std::map<uint64_t, uint64_t> lost_;  // end by offset; apart from each other
};

}  // namespace sp::replicate
