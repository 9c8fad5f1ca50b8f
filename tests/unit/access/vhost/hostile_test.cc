// What a guest can put into its ring.
#include "platform/base/limits.h"
#include "unit/access/vhost/rig.h"

namespace sp::vhost::test {
namespace {

constexpr uint64_t header_at = 0x3000, status_at = 0x3100, table_at = 0x3200, data_at = 0x4000;
constexpr uint16_t next = Descriptor::has_next, writable = Descriptor::writable;

struct RawRig : Rig {
  RawRig() : Rig({8, 8192}) { start(); }

  void offer(const std::vector<Descriptor>& table, uint16_t head = 0) {
    for (size_t i = 0; i < table.size(); ++i) put(i * sizeof(Descriptor), table[i]);
    put(layout.available + layout.available_at(offered), head);
    put(layout.available + RingLayout::index_at, ++offered);
    disk->kick(0);
    run_back_end();
  }
  Answer ask(RequestHeader header, Descriptor data) {
    put(header_at, header);
    put(status_at, uint8_t{0xff});
    data.flags |= next;
    data.next = 2;
    offer({{header_at, 16, next, 1}, data, {status_at, 1, writable}});
    CHECK(answered() == offered);
    return get<Answer>(status_at);
  }
  uint16_t answered() const { return get<uint16_t>(layout.used + RingLayout::index_at); }
  uint16_t offered = 0;
};

}  // namespace

TEST_CASE("a senseless request gets an error and the queue goes on") {
  RawRig rig;
  constexpr uint64_t sectors = device_bytes / 512;
  std::fill_n(&rig.bytes[data_at], 8192, std::byte{5});
  const auto write = [&](uint64_t sector, Descriptor data) {
    return rig.ask({RequestType::write, 0, sector}, data);
  };
  CHECK(write(sectors, {data_at, 4096}) == Answer::error);
  CHECK(write(sectors - 8, {data_at, 8192}) == Answer::error);
  CHECK(write(uint64_t{1} << 55, {data_at, 4096}) == Answer::error);  // offset 0 after an overflow
  CHECK(write(0, {data_at, 100}) == Answer::error);
  CHECK(write(0, {data_at, 0xfffff000}) == Answer::error);
  CHECK(write(0, {rig.bytes.size() - 4096, 8192}) == Answer::error);
  CHECK(write(0, {UINT64_MAX - 100, 4096}) == Answer::error);
  CHECK(write(0, {data_at, 4096, writable}) == Answer::error);
  CHECK(write(0, {data_at, 0}) == Answer::ok);
  CHECK(rig.ask({RequestType::read}, {data_at, 4096}) == Answer::error);
  CHECK(rig.ask({RequestType::read}, {rig.bytes.size(), 4096, writable}) == Answer::error);
  CHECK(rig.ask({RequestType{99}}, {data_at, 4096}) == Answer::unsupported);
  rig.put(table_at, SectorRange{sectors - 8, 16});
  CHECK(rig.ask({RequestType::discard}, {table_at, 16}) == Answer::error);
  rig.put(table_at, SectorRange{0, 8, SectorRange::may_unmap});
  CHECK(rig.ask({RequestType::discard}, {table_at, 16}) == Answer::unsupported);
  rig.device.set_read_only(true);
  CHECK(write(0, {data_at, 4096}) == Answer::error);
  CHECK(rig.ask({RequestType::write_zeroes}, {table_at, 16}) == Answer::error);
  CHECK(rig.stored(0, 8192) == filled(8192, 0));

  rig.device.set_read_only(false);
  CHECK(write(0, {data_at, 8192}) == Answer::ok);
  CHECK(rig.ask({RequestType::write_zeroes}, {table_at, 16}) == Answer::ok);
  CHECK(rig.stored(0, 4096) == filled(4096, 0));
  CHECK(rig.stored(4096, 4096) == filled(4096, 5));
  CHECK(rig.ask({RequestType::serial}, {data_at, 20, writable}) == Answer::ok);
  CHECK(as_text(Bytes(rig.bytes).subspan(data_at, 11)) == std::string_view("the-serial", 11));
}

TEST_CASE("a write that ends outside of the memory fails before anything is copied") {
  RawRig rig;
  size_t accesses = 0;
  rig.memory.after_access = [&accesses] { ++accesses; };
  rig.put(header_at, RequestHeader{RequestType::write});
  const auto accesses_for = [&](uint64_t first, uint64_t second) {
    rig.offer({{header_at, 16, next, 1},
               {first, 4096, next, 2},
               {second, 4096, next, 3},
               {status_at, 1, writable}});
    CHECK(rig.get<Answer>(status_at) == Answer::error);
    return std::exchange(accesses, 0);
  };
  const uint64_t outside = rig.bytes.size();
  accesses_for(outside, data_at);  // the first request also starts the ring
  CHECK(accesses_for(data_at, outside) == accesses_for(outside, data_at));
}

TEST_CASE("a request above 32 MiB is served in steps") {
  RawRig rig;
  constexpr uint32_t size = 33u << 20, large_at = 1u << 30;
  auto large = filled(size, 0);
  for (uint32_t at = 0; at < size; at += 512) std::memcpy(&large[at], &at, sizeof at);
  const auto content = large;
  rig.memory.set_regions({{large_at, large}, {0, rig.bytes}});
  CHECK(rig.ask({RequestType::write, 0, 8}, {large_at, size}) == Answer::ok);
  CHECK(std::memcmp(rig.stored(4096, size).data(), content.data(), size) == 0);

  std::memset(large.data(), 0, size);
  rig.device.hold(true);
  rig.put(header_at, RequestHeader{RequestType::read, 0, 8});
  rig.offer(
      {{header_at, 16, next, 1}, {large_at, size, writable | next, 2}, {status_at, 1, writable}});
  CHECK(rig.device.operations_waiting() <= step_bytes_max / limits::io_bytes_max + 1);
  rig.device.hold(false);
  rig.run_back_end();
  CHECK(rig.get<UsedEntry>(rig.layout.used + rig.layout.used_at(1)).written_bytes == size + 1);
  CHECK(std::memcmp(large.data(), content.data(), size) == 0);
  CHECK(rig.ask({RequestType::read}, {large_at + size / 2, size, writable}) == Answer::error);
  CHECK(rig.ask({RequestType::flush}, {data_at, 0}) == Answer::ok);
}

TEST_CASE("a senseless ring stops its queue") {
  RawRig rig;
  const char* why = "";
  SUBCASE("a loop") {
    rig.offer({{header_at, 16, next, 1}, {header_at, 16, next, 0}});
    why = "no end";
  }
  SUBCASE("a head beyond the table") {
    rig.offer({}, 8);
    why = "starts outside";
  }
  SUBCASE("a link beyond the table") {
    rig.offer({{header_at, 16, next, 8}});
    why = "outside of its table";
  }
  SUBCASE("an indirect table that names itself") {
    rig.offer({{0, 16, Descriptor::indirect}});
    why = "names another";
  }
  SUBCASE("no status") {
    rig.offer({{header_at, 16}});
    why = "no buffer for its status";
  }
  SUBCASE("an index far ahead") {
    rig.offered = 100;
    rig.offer({{status_at, 1, writable}});
    why = "more requests";
  }
  SUBCASE("a request that is open already") {
    rig.device.hold(true);
    rig.offer({{header_at, 16, next, 1}, {data_at, 4097, writable}});
    rig.offer({});
    why = "available again";
  }
  CHECK(rig.fault.find(why) != std::string::npos);
  rig.offer({{}, {}, {status_at, 1, writable}}, 2);
  CHECK(rig.answered() == 0);
  rig.device.hold(false);
  rig.run_back_end();
  CHECK(rig.disk->stop(0).has_value());
}

TEST_CASE("a header may be split and a buffer may span regions") {
  RawRig rig;
  auto upper = filled(4096, 3);
  const uint64_t border = rig.bytes.size();
  rig.memory.set_regions({{border, upper}, {0, rig.bytes}});
  std::fill_n(&rig.bytes[border - 1000], 1000, std::byte{3});
  rig.put(header_at, RequestHeader{RequestType::write, 0, 8});
  rig.offer({{header_at, 5, next, 1},
             {header_at + 5, 11, next, 2},
             {border - 1000, 4096, next, 3},
             {status_at, 1, writable}});
  CHECK(rig.stored(4096, 4096) == filled(4096, 3));
}

TEST_CASE("what the guest changes after the back end has read it has no effect") {
  RawRig rig;
  rig.run_back_end();
  rig.put(header_at, RequestHeader{RequestType::write});
  std::fill_n(&rig.bytes[data_at], 4096, std::byte{5});
  rig.disk->set_polled(true);
  rig.memory.after_access = [&] {
    rig.put(rig.layout.available + rig.layout.available_at(0), uint16_t{1000});
  };
  rig.device.hold(true);
  rig.offer({{header_at, 16, next, 1}, {data_at, 4096, next, 2}, {status_at, 1, writable}});
  std::fill_n(&rig.bytes[data_at], 4096, std::byte{6});
  rig.device.hold(false);
  rig.run_back_end();
  REQUIRE(rig.answered() == 1);
  CHECK(rig.get<uint32_t>(rig.layout.used + rig.layout.used_at(0)) == 0);
  CHECK(rig.stored(0, 4096) == filled(4096, 5));
}

TEST_CASE("a guest gets 32 requests in a turn and 32 MiB at a time") {
  Rig rig({256, 256 << 10});
  rig.start();
  rig.run();
  rig.device.hold(true);
  auto into = filled(256 << 10, 0);
  SUBCASE("small requests") {
    for (int i = 0; i < 256; ++i) rig.guest.read(0, MutableBytes(into).first(4096), rig.count());
    rig.disk->kick(0);
    CHECK(rig.device.operations_waiting() == 32);
  }
  SUBCASE("large requests") {
    for (int i = 0; i < 256; ++i) rig.guest.read(0, into, rig.count());
    rig.run();
    CHECK(rig.device.operations_waiting() == 128);
  }
  rig.device.hold(false);
  rig.run();
  CHECK(rig.succeeded == 256);
}

TEST_CASE("a turn does not count the requests of the turn before") {
  Rig rig({256, 4096});
  rig.start();
  rig.run();
  rig.device.hold(true);
  auto into = filled(4096, 0);
  for (const size_t waiting : {20, 40}) {
    for (int i = 0; i < 20; ++i) rig.guest.read(0, into, rig.count());
    rig.disk->kick(0);
    CHECK(rig.device.operations_waiting() == waiting);
    rig.run();
  }
  rig.device.hold(false);
  rig.run();
}

TEST_CASE("a polled guest does not kick and no request is missed when the polling ends") {
  for (const uint64_t features : {feature::event_index, uint64_t{0}}) {
    Rig rig({4, 4096}, features);
    rig.start();
    rig.run();
    rig.disk->set_polled(true);
    for (int i = 0; i < 2; ++i) {
      rig.guest.flush(rig.count());
      rig.run();
    }
    CHECK(rig.kicks == 1);
    CHECK(rig.disk->has_work());
    rig.disk->set_polled(false);
    rig.run();
    rig.guest.flush(rig.count());
    rig.run();
    CHECK(rig.succeeded == 3);
  }
}

}  // namespace sp::vhost::test
