// Writes that are lent to the device, and what becomes of their loans.
#include <sys/mman.h>
#include <unistd.h>

#include <filesystem>

#include "access/vhost/front_linux.h"
#include "access/vhost/port_linux.h"
#include "platform/base/loan.h"
#include "platform/io/linux/real_host.h"
#include "unit/access/vhost/rig.h"

namespace sp::vhost::test {
namespace {

constexpr uint32_t large_bytes = 256u << 10;

// Completes each write, and keeps what was lent, as a send on a stalled path does.
struct Borrower final : client::BlockDevice {
  explicit Borrower(io::Host& host) : stored(host, device_bytes) {}
  void write_lent(uint64_t offset, const Buffer& from, Done done) override {
    loans.push_back(from);
    write(offset, from.bytes(), std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    if ((offset | from.size()) % 4096 != 0) return stored.flush(std::move(done));  // not kept
    stored.write(offset, from, std::move(done));
  }
  uint64_t size_bytes() const override { return device_bytes; }
  bool read_only() const override { return false; }
  void read(uint64_t, MutableBytes, Done) override { SP_UNREACHABLE(); }
  void write_zeroes(uint64_t, uint64_t, Done) override { SP_UNREACHABLE(); }
  void discard(uint64_t, uint64_t, Done) override { SP_UNREACHABLE(); }
  void flush(Done) override { SP_UNREACHABLE(); }

  client::MemoryDevice stored;
  std::vector<Buffer> loans;
};

std::vector<std::byte> numbered(size_t size) {
  std::vector<std::byte> content(size);
  for (size_t i = 0; i < size; ++i) content[i] = static_cast<std::byte>(1 + i % 251);
  return content;
}

struct LendingRig : Rig {
  explicit LendingRig(bool scatters = false) : Rig({4, 2u << 20, scatters}) {
    memory.set_regions({{0, bytes, keeper}});
    disk = std::make_unique<Disk>(host.reactor, memory, marks, DiskOptions{&borrower, first_tenure},
                                  Disk::Events{[this](uint32_t) { ++interrupts; },
                                               [this] { ++drains; }, [](uint32_t, const char*) {}});
    disk->start(0, layout, features);
  }
  void write(uint64_t offset, size_t size) {
    content = numbered(size);
    guest.write(offset, content, count());
    run();
  }
  bool has_content_at(uint64_t offset) {
    std::vector<std::byte> found(content.size());
    borrower.stored.read(offset, found, [](const Status& status) { CHECK(status.ok()); });
    run_back_end();
    return found == content;
  }

  std::shared_ptr<void> keeper = std::make_shared<char>();
  std::vector<std::byte> content;
  Borrower borrower{host};
};

TEST_CASE("a lent write is answered, and its queue stops, only when nothing holds its pages") {
  LendingRig rig;
  rig.write(0, large_bytes);
  REQUIRE(rig.borrower.loans.size() == 1);
  CHECK(rig.borrower.loans[0].data() == &*(rig.bytes.end() - 4 * rig.shape.slot_bytes));
  CHECK(rig.has_content_at(0));
  CHECK(rig.succeeded == 0);
  REQUIRE(!rig.disk->stop(0));
  rig.borrower.loans.clear();
  rig.run();
  CHECK(rig.succeeded == 1);
  CHECK(rig.drains == 1);
  CHECK(rig.disk->stop(0) == 1);
}

TEST_CASE("only large pieces of adjacent pages are lent") {
  const auto loans_of = [](LendingRig& rig, uint64_t offset, size_t size) {
    rig.write(offset, size);
    const size_t count = std::exchange(rig.borrower.loans, {}).size();
    rig.run();
    CHECK(std::exchange(rig.succeeded, 0) == 1);
    CHECK(rig.has_content_at(offset));
    return count;
  };
  LendingRig rig, scattering(true);
  CHECK(loans_of(rig, 0, lent_bytes_min) == 1);
  CHECK(loans_of(rig, 4096, lent_bytes_min - 4096) == 0);
  CHECK(loans_of(rig, 8192, 2u << 20) == 2);
  CHECK(loans_of(rig, (4u << 20) - 4096, large_bytes) == 1);  // the first block is copied
  CHECK(loans_of(scattering, 0, 1u << 20) == 0);
  CHECK(loans_of(scattering, 4096, 2u << 20) == 2);

  const size_t border = rig.bytes.size() - 4 * rig.shape.slot_bytes + 4096;
  const MutableBytes all = rig.bytes;
  rig.memory.set_regions(
      {{0, all.first(border), rig.keeper}, {border, all.subspan(border), rig.keeper}});
  CHECK(loans_of(rig, 16u << 20, large_bytes) == 0);
  rig.memory.set_regions({{0, all}});
  CHECK(loans_of(rig, 20u << 20, large_bytes) == 0);
}

TEST_CASE("a write of parts of blocks is not lent") {
  LendingRig rig;
  rig.write(512, large_bytes);
  rig.write(0, large_bytes + 512);
  CHECK(rig.borrower.loans.empty());
  CHECK(rig.succeeded == 2);
}

TEST_CASE("a loan gives no content once the guest may have reused its pages") {
  LendingRig rig;
  rig.write(0, large_bytes);
  const Buffer& loan = rig.borrower.loans.at(0);
  CHECK(is_loan_intact(loan));
  CHECK(std::ranges::equal(copy_of_loan(loan).bytes(), rig.content));
  SUBCASE("the back end has ended") { rig.disk.reset(); }
  SUBCASE("the memory is lost") { rig.memory.is_lost = true; }
  SUBCASE("the region is removed") { rig.memory.set_regions({}); }
  CHECK(!is_loan_intact(loan));
  CHECK(!copy_of_loan(loan));
  rig.disk.reset();
}

TEST_CASE("a loan is copied from the region that has replaced its own") {
  LendingRig rig;
  rig.write(0, large_bytes);
  std::vector<std::byte> moved = rig.bytes;
  rig.memory.set_regions({{0, moved, rig.keeper}});
  std::ranges::fill(rig.bytes, std::byte{0});
  CHECK(!is_loan_intact(rig.borrower.loans.at(0)));
  CHECK(std::ranges::equal(copy_of_loan(rig.borrower.loans[0]).bytes(), rig.content));
  rig.disk.reset();
}

TEST_CASE("memory that can shrink is not lent") {
  std::atomic<bool> is_lost = false;
  const os::Fd unsealed(::memfd_create("guest", MFD_CLOEXEC));
  REQUIRE(::ftruncate(unsealed.number(), 4096) == 0);
  CHECK(Mapping::create(unsealed, {4096}, is_lost).value()->keeper().expired());
  const os::Fd sealed = create_memory_file("guest", 4096).value();
  CHECK(!Mapping::create(sealed, {4096}, is_lost).value()->keeper().expired());
}

TEST_CASE("a send that outlives its connection or attachment reads zeros, not the guest's pages") {
  const auto host = io::RealHost::create({.log_sink = [](LogLevel, std::string_view) {}}).value();
  const std::string path =
      std::filesystem::temp_directory_path() / ("sp-vhost-lent-" + std::to_string(::getpid()));
  Borrower borrower(host->host());
  FencedSessions fenced(*host);
  Parcel first;
  first.files.push_back(listen_at(path).value());
  Port port(*host, {{&borrower, first_tenure}}, std::move(first), std::nullopt, fenced);
  auto front = Front::connect(*host, path, {4, large_bytes}, 60s).value();
  ::unlink(path.c_str());
  const std::vector<std::byte> content = numbered(large_bytes);
  bool has_failed = false;
  front->device().write(0, content, [&](const Status& status) { has_failed = !status.ok(); });
  REQUIRE(host->run_until(
      [&] { return !borrower.loans.empty() && borrower.stored.operations_waiting() == 0; }, 60s));
  const Bytes pages = borrower.loans[0].bytes();
  CHECK(std::ranges::equal(pages, content));
  SUBCASE("the connection ends") {
    front.reset();
    CHECK(port.is_in_use());
  }
  SUBCASE("the volume is taken") {
    port.close();
    CHECK(host->run_until([&] { return has_failed; }, 60s));
  }
  CHECK(std::ranges::equal(pages, filled(large_bytes, 0)));
  CHECK(!copy_of_loan(borrower.loans[0]));
  borrower.loans.clear();
  CHECK(!port.is_in_use());
}

}  // namespace
}  // namespace sp::vhost::test
