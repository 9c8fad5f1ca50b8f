// What a share finds on its volume, and what its file system sees of it.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstring>

#include "access/client/memory_device.h"
#include "access/nfs/content.h"
#include "access/nfs/held_device.h"
#include "platform/io/sim/world.h"

namespace sp::share::test {

namespace {

struct Held {
  Held() {
    auto made = std::make_unique<client::MemoryDevice>(host, uint64_t{1} << 30);
    volume = made.get();
    device = std::make_unique<HeldDevice>(host, std::move(made), nullptr);
  }
  void settle() { world.run_for(std::chrono::seconds(1)); }
  client::BlockDevice::Done noted() {
    return [this](const Status& status) { ++(status.ok() ? done : failed); };
  }
  void put(client::BlockDevice& to, uint64_t offset, const Buffer& data) {
    to.write(offset, data.bytes(), noted());
    settle();
  }
  bool has(client::BlockDevice& from, uint64_t offset, const Buffer& data) {
    const Buffer found = Buffer::allocate(data.size());
    from.read(offset, found.mutable_bytes(), noted());
    settle();
    return std::ranges::equal(found.bytes(), data.bytes());
  }
  Content inspected(const std::string& share_id = "a") {
    Content content;
    const Inspection inspection(*device, share_id,
                                [&](Result<Content> found) { content = *found; });
    settle();
    return content;
  }

  io::SimWorld world{1};
  io::Host& host = world.add_host("nfs", "10.0.0.1").host();
  client::MemoryDevice* volume = nullptr;
  std::unique_ptr<HeldDevice> device;
  int done = 0, failed = 0;
};

Buffer filled(int value, size_t blocks = 1) {
  Buffer data = Buffer::allocate(blocks * 4096);
  std::memset(data.data(), value, data.size());
  return data;
}

Content content_with(std::initializer_list<std::pair<size_t, std::string_view>> parts) {
  const Buffer block = filled(0);
  for (const auto& [at, bytes] : parts) std::memcpy(block.data() + at, bytes.data(), bytes.size());
  return content_of(block.bytes(), "a");
}

}  // namespace

TEST_CASE_FIXTURE(Held, "a volume with one block anywhere is not blank") {
  CHECK(inspected().kind == Content::Kind::blank);
  put(*volume, volume->size_bytes() - 4096, filled(1));
  CHECK(inspected().kind == Content::Kind::other);
  put(*volume, 0, mark_of("a"));
  CHECK(inspected("a").kind == Content::Kind::marked);
  CHECK(inspected("b").kind == Content::Kind::other);
}

TEST_CASE("a first block says which file system it is, and how large") {
  const Content xfs = content_with({{0, "XFSB"}, {6, "\x10"}, {13, "\x01"}, {127, "\x19"}});
  CHECK(xfs.kind == Content::Kind::xfs);
  CHECK((xfs.block_bytes == 4096 && xfs.blocks == 65536 && xfs.inodes_percent == 25));
  const std::pair<size_t, std::string_view> magic{1080, "\x53\xef"}, journal{1116, "\x04"};
  const Content ext4 = content_with(
      {magic, journal, {1028, "\x07"}, {1048, "\x02"}, {1120, "\x80"}, {1360, "\x01"}});
  CHECK(ext4.kind == Content::Kind::ext4);
  CHECK((ext4.block_bytes == 4096 && ext4.blocks == (uint64_t{1} << 32) + 7));
  CHECK(content_with({magic}).kind == Content::Kind::ext2);
  CHECK(content_with({magic, journal, {1048, "\x40"}}).kind == Content::Kind::other);
  CHECK(content_with({{0, "XFSB"}}).kind == Content::Kind::other);
  CHECK(content_with({magic, journal, {450, "\xee"}, {510, "\x55\xaa"}}).kind ==
        Content::Kind::partitions);
}

TEST_CASE_FIXTURE(Held, "a file system hears that its volume is lost only when it is abandoned") {
  volume->fail_all(Code::damaged);
  put(*device, 0, filled(1));
  CHECK((failed == 1 && !device->fenced() && !device->error_last().empty()));
  volume->fail_all(Code::closed);
  const Buffer data = filled(2);
  put(*device, 0, data);
  volume->hold(true);
  device->flush(noted());
  settle();
  CHECK((failed == 1 && device->fenced()));
  device->abandon();
  device->discard(0, 4096, noted());
  CHECK_EQ(failed, 1);
  settle();
  CHECK((failed == 4 && done == 0));
}

TEST_CASE_FIXTURE(Held, "the mark stays until the new file system is whole") {
  put(*device, 0, mark_of("a"));
  device->keep_first_block();
  CHECK(has(*device, 0, filled(0)));
  put(*device, 0, filled(1, 2));
  CHECK(has(*device, 0, filled(1, 2)));
  device->discard(0, 1 << 20, noted());
  settle();
  CHECK(has(*device, 0, filled(0, 2)));
  device->write_zeroes(0, 4096, noted());
  put(*device, 0, filled(3, 2));
  CHECK(has(*volume, 0, mark_of("a")));
  device->put_first_block(noted());
  settle();
  CHECK(has(*volume, 0, filled(3, 2)));
  put(*device, 0, filled(4));
  CHECK(has(*volume, 0, filled(4)));
  CHECK_EQ(failed, 0);
}

}  // namespace sp::share::test
