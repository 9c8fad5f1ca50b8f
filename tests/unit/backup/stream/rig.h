// Volumes in memory that know which of their blocks were written, and pipes that are strings.
#pragma once
#include <doctest/doctest.h>

#include <map>
#include <set>
#include <vector>

#include "access/client/inventory.h"
#include "access/client/memory_device.h"
#include "backup/stream/byte_stream.h"
#include "platform/io/sim/world.h"

namespace sp::replicate {

using Stream = std::vector<std::byte>;
constexpr uint64_t block = limits::block_bytes, object = limits::object_bytes;

class MemoryInventory final : public client::Inventory {
 public:
  explicit MemoryInventory(io::Host& host) : host_(host) {}
  void look_up(uint32_t index, VolumeId since, client::ObjectBlocks& into, Done done) override {
    ++open, ++looked_up;
    open_most = std::max(open_most, open);
    const auto of = [index](const std::set<uint64_t>& blocks) {
      client::BlockSet set;
      for (const uint64_t number : blocks)
        if (number / set.size() == index) set.set(number % set.size());
      return set;
    };
    into.content = of(content);
    into.changed = since == 0 ? into.content : of(changed);
    auto box = std::make_shared<Done>(std::move(done));
    // Answers overtake each other.
    const auto time = std::chrono::microseconds(index == slow ? 5000 : 10 + index * 7 % 40);
    host_.reactor.later(time, [this, box] {
      --open;
      box->call_once(failure ? Status(Error(*failure, "as told")) : Status());
    });
  }
  // Few at a time, so that it takes several answers.
  void list(uint32_t index, VolumeId since, client::ObjectList& into, Done done) override {
    into.stride = stride;
    into.next = UINT32_MAX;
    for (const uint64_t number : since == 0 ? content : changed) {
      const auto found = static_cast<uint32_t>(number / limits::blocks_per_object);
      if (found < index || (found - index) % stride != 0) continue;
      if (!into.objects.empty() && into.objects.back() == found) continue;
      if (into.objects.size() == 2) {
        into.next = into.objects.back() + 1;
        break;
      }
      into.objects.push_back(found);
    }
    const auto knows = [this] {
      return list_failure ? Status(Error(*list_failure, "")) : Status();
    };
    auto box = std::make_shared<Done>(std::move(done));
    host_.reactor.later(std::chrono::microseconds(10 + index * 7 % 40),
                        [box, knows] { box->call_once(knows()); });
  }
  std::set<uint64_t> content, changed;  // blocks of the volume
  uint32_t stride = 4;
  uint32_t slow = UINT32_MAX;  // an object that is looked up for longer than others
  std::optional<Code> list_failure;
  std::optional<Code> failure;
  size_t open = 0, open_most = 0, looked_up = 0;

 private:
  io::Host& host_;
};

// In pieces of at most `most`.
class MemorySource final : public ByteSource {
 public:
  MemorySource(io::Host& host, Stream stream, size_t most)
      : host_(host), stream_(std::move(stream)), most_(most) {}
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    const size_t size = std::min({into.size(), most_, stream_.size() - at_});
    std::copy_n(stream_.begin() + static_cast<std::ptrdiff_t>(at_), size, into.begin());
    at_ += size;
    auto box = std::make_shared<Callback<void(Result<size_t>)>>(std::move(done));
    host_.reactor.post([box, size] { box->call_once(size); });
  }

 private:
  io::Host& host_;
  Stream stream_;
  size_t most_, at_ = 0;
};

class MemorySink final : public ByteSink {
 public:
  MemorySink(io::Host& host, Stream& into) : host_(host), into_(into) {}
  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    into_.insert(into_.end(), head.begin(), head.end());
    into_.insert(into_.end(), body.begin(), body.end());
    end(std::move(done));
  }
  void write_zeros(uint64_t size, Callback<void(Status)> done) override {
    into_.resize(into_.size() + size);
    end(std::move(done));
  }
  void finish(Callback<void(Status)> done) override { end(std::move(done)); }
  size_t breaks_at = SIZE_MAX;  // nobody reads more

 private:
  void end(Callback<void(Status)> done) {
    auto box = std::make_shared<Callback<void(Status)>>(std::move(done));
    const bool broken = into_.size() > breaks_at;
    host_.reactor.post([box, broken] {
      box->call_once(broken ? Status(Error(Code::closed, "broken pipe")) : Status());
    });
  }
  io::Host& host_;
  Stream& into_;
};

struct Volume {
  Volume(io::Host& host, uint64_t size) : device(host, size), inventory(host) {}
  client::MemoryDevice device;
  MemoryInventory inventory;
};

struct Rig {
  io::SimWorld world{1};
  io::Host& host = world.add_host("replicate", "10.0.0.1").host();
  Status outcome;
  bool done = false;

  Callback<void(Status)> ends() {
    done = false;
    return [this](Status status) { outcome = std::move(status), done = true; };
  }
  Status wait() {
    REQUIRE(world.run_until([this] { return done; }, std::chrono::seconds(60)));
    return std::move(outcome);
  }
  void write(Volume& volume, uint64_t at, uint64_t count, uint8_t value) {
    const Buffer data = Buffer::allocate(count * block);
    std::fill_n(data.data(), data.size(), std::byte{value});
    volume.device.write(at * block, data.bytes(), ends());
    REQUIRE(wait().ok());
    for (uint64_t number = at; number < at + count; ++number) {
      volume.inventory.content.insert(number);
      volume.inventory.changed.insert(number);
    }
  }
  void discard(Volume& volume, uint64_t at, uint64_t count) {
    volume.device.discard(at * block, count * block, ends());
    REQUIRE(wait().ok());
    for (uint64_t number = at; number < at + count; ++number) {
      volume.inventory.content.erase(number);
      volume.inventory.changed.insert(number);
    }
  }
  Stream all_of(client::BlockDevice& device) {
    Stream content(device.size_bytes());
    device.read(0, content, ends());
    REQUIRE(wait().ok());
    return content;
  }
};

}  // namespace sp::replicate
