#include "backup/stream/image.h"
#include "backup/stream/receive.h"
#include "backup/stream/send.h"
#include "backup/stream/sparsify.h"
#include "rig.h"

namespace sp::replicate {
namespace {

constexpr uint64_t volume_bytes = 3 * object - 5 * block;

struct TransferRig : Rig {
  Volume source{host, volume_bytes}, target{host, volume_bytes};
  Head head() const {
    Head made;
    made.snapshot = "c.b.2";
    made.size_bytes = source.device.size_bytes();
    return made;
  }
  Stream send(const Head& what, VolumeId since = 0, size_t breaks_at = SIZE_MAX) {
    Stream stream;
    auto sink = std::make_unique<MemorySink>(host, stream);
    sink->breaks_at = breaks_at;
    Sending sending(host, source.device, source.inventory, std::move(sink), what, since, ends());
    sent = wait();
    return stream;
  }
  Status receive(Stream stream, size_t most = 70'000) {
    StreamReader reader(std::make_unique<MemorySource>(host, std::move(stream), most));
    bool there = false;
    reader.next([&](Result<StreamReader::Record> record) {
      REQUIRE(record.ok());
      there = true;
    });
    REQUIRE(world.run_until([&] { return there; }, std::chrono::seconds(1)));
    Receiving receiving(host, reader, target.device, ends());
    Status received = wait();
    complete_to = receiving.complete_to();
    return received;
  }
  void fill_source() {
    write(source, 1, 3, 1);
    write(source, 300, 500, 2);         // more than one request
    write(source, 1020, 8, 3);          // across two objects
    write(source, 2000, 20, 0);         // content that is zeros
    write(source, 3 * 1024 - 6, 1, 4);  // the last one
  }
  Status sent;
  uint64_t complete_to = 0;
};

}  // namespace

TEST_CASE("what is sent is what is received, and zeros cost nothing") {
  TransferRig rig;
  rig.fill_source();
  const Stream stream = rig.send(rig.head());
  REQUIRE(rig.sent.ok());
  CHECK_LT(stream.size(), 513 * block);
  CHECK(rig.receive(stream).ok());
  CHECK(rig.all_of(rig.target.device) == rig.all_of(rig.source.device));
  CHECK_EQ(rig.complete_to, volume_bytes);
}

TEST_CASE("a difference carries what was written and what was discarded, and nothing else") {
  TransferRig rig;
  rig.fill_source();
  REQUIRE(rig.receive(rig.send(rig.head())).ok());
  rig.source.inventory.changed.clear();
  rig.write(rig.source, 350, 2, 7);
  rig.discard(rig.source, 1000, 40);
  rig.discard(rig.source, 0, 2);
  const Stream stream = rig.send(rig.head(), 1);
  CHECK_LT(stream.size(), 3 * block);
  CHECK(rig.receive(stream).ok());
  CHECK(rig.all_of(rig.target.device) == rig.all_of(rig.source.device));
}

TEST_CASE("a transfer that broke off anywhere goes on where it was") {
  TransferRig rig;
  rig.fill_source();
  const Stream whole = rig.send(rig.head());
  for (size_t size = 700; size < whole.size(); size += 299'993) {
    CAPTURE(size);
    rig.target.device.discard(0, volume_bytes, rig.ends());
    REQUIRE(rig.wait().ok());
    const Status broken =
        rig.receive({whole.begin(), whole.begin() + static_cast<std::ptrdiff_t>(size)});
    REQUIRE_FALSE(broken.ok());
    CHECK_EQ(code_name(broken.error().code()), code_name(Code::closed));
    Head rest = rig.head();
    rest.start = rig.complete_to;
    const Stream more = rig.send(rest);
    CHECK_LE(more.size(), whole.size());
    REQUIRE(rig.receive(more).ok());
    CHECK(rig.all_of(rig.target.device) == rig.all_of(rig.source.device));
  }
}

TEST_CASE("a reader that goes away ends the sending, and says so") {
  TransferRig rig;
  rig.fill_source();
  rig.send(rig.head(), 0, 100'000);
  REQUIRE_FALSE(rig.sent.ok());
  CHECK_EQ(code_name(rig.sent.error().code()), code_name(Code::closed));
}

TEST_CASE("a damaged block, or a server that cannot say, ends the sending with its error") {
  TransferRig rig;
  rig.fill_source();
  rig.source.device.fail_range(400 * block, block, Code::damaged);
  rig.send(rig.head());
  REQUIRE_FALSE(rig.sent.ok());
  CHECK_EQ(code_name(rig.sent.error().code()), code_name(Code::damaged));
  rig.source.inventory.failure = Code::refused;
  rig.send(rig.head());
  REQUIRE_FALSE(rig.sent.ok());
  CHECK_EQ(code_name(rig.sent.error().code()), code_name(Code::refused));
}

TEST_CASE("after a write that failed nothing behind it counts as complete") {
  TransferRig rig;
  rig.fill_source();
  const Stream stream = rig.send(rig.head());
  rig.target.device.fail_range(500 * block, block, Code::no_space);
  const Status received = rig.receive(stream);
  REQUIRE_FALSE(received.ok());
  CHECK_EQ(code_name(received.error().code()), code_name(Code::no_space));
  CHECK_LE(rig.complete_to, 500 * block);
  CHECK_GE(rig.complete_to, 300 * block);
}

TEST_CASE("a long range of zeros is discarded part by part, and is complete when all of it is") {
  Rig rig;
  constexpr uint64_t part = 1u << 30, size = 3 * part;
  for (const bool fails : {false, true}) {
    CAPTURE(fails);
    Volume volume(rig.host, size);
    rig.write(volume, 0, 1, 1);
    rig.write(volume, size / block - 1, 1, 1);
    if (fails) volume.device.fail_range(2 * part, block, Code::io);
    Fill fill(rig.host, volume.device);
    fill.zero(0, size);
    CHECK_EQ(fill.complete_to(size), 0);
    fill.when_done(rig.ends());
    CHECK_EQ(rig.wait().ok(), !fails);
    CHECK_EQ(fill.complete_to(size), fails ? 0 : size);
    const auto value_at = [&](uint64_t offset) {
      Stream content(block);
      volume.device.read(offset, content, rig.ends());
      REQUIRE(rig.wait().ok());
      return std::to_integer<int>(content.front());
    };
    CHECK_EQ(value_at(0), 0);
    CHECK_EQ(value_at(size - block), fails ? 1 : 0);
  }
}

TEST_CASE("a small write does not keep the large buffer that it came in") {
  Rig rig;
  Volume volume(rig.host, object);
  const Buffer buffer = Buffer::zeroed(limits::io_bytes_max);
  buffer.data()[block] = std::byte{1};
  volume.device.hold(true);
  Fill fill(rig.host, volume.device);
  fill.write(0, buffer, block, block);
  buffer.data()[block] = std::byte{2};  // it is somebody else's by now
  volume.device.hold(false);
  fill.when_done(rig.ends());
  REQUIRE(rig.wait().ok());
  CHECK_EQ(std::to_integer<int>(rig.all_of(volume.device).front()), 1);
}

TEST_CASE("something behind a stream is refused") {
  TransferRig rig;
  Stream stream = rig.send(rig.head());
  stream.push_back(std::byte{0});
  const Status received = rig.receive(stream);
  REQUIRE_FALSE(received.ok());
  CHECK_EQ(code_name(received.error().code()), code_name(Code::invalid));
}

TEST_CASE("of a large volume only what has changed is looked at, however its sets say so") {
  Rig rig;
  constexpr uint64_t per_object = object / block, objects = 5000;
  Volume volume(rig.host, objects * object);
  std::vector<uint64_t> changed;
  for (const uint64_t index : {0, 3, 4, 8, 12, 16, 17, 2500, 4998, 4999}) {
    rig.write(volume, index * per_object + index % 7, 1, 1);
    changed.push_back(index * per_object + index % 7);
  }
  const auto look = [&](uint64_t start) {
    volume.inventory.looked_up = 0;
    std::vector<uint64_t> found;
    ScanOptions options{.since = 1, .start = start * block, .with_data = false};
    Scan scan(rig.host, volume.device, volume.inventory, options);
    Status outcome;
    bool over = false;
    const std::function<void()> next = [&] {
      scan.next([&](Result<std::optional<Range>> range) {
        over = !range.ok() || !*range;
        if (!range.ok()) outcome = range.error();
        if (over) return;
        found.push_back((*range)->offset / block);
        next();
      });
    };
    next();
    REQUIRE(rig.world.run_until([&] { return over; }, std::chrono::seconds(1)));
    REQUIRE_EQ(outcome.ok(),
               !volume.inventory.list_failure || *volume.inventory.list_failure == Code::refused);
    return found;
  };
  for (const uint32_t stride : {1, 4, 64, 2048}) {
    CAPTURE(stride);
    volume.inventory.stride = stride;
    CHECK_EQ(look(0), changed);
    CHECK_EQ(volume.inventory.looked_up, stride == 2048 ? objects : changed.size());
    CHECK_EQ(look(changed[4]), std::vector(changed.begin() + 4, changed.end()));
  }
  // While one answer takes long all others that may be asked for have come.
  volume.inventory.slow = 100;
  CHECK_EQ(look(0), changed);
  volume.inventory.slow = UINT32_MAX;
  // A server of an older version cannot say: all are looked at.
  volume.inventory.list_failure = Code::refused;
  CHECK_EQ(look(0), changed);
  CHECK_EQ(volume.inventory.looked_up, objects);
  volume.inventory.list_failure = Code::invalid;
  CHECK_EQ(look(0), std::vector<uint64_t>());
}

TEST_CASE("reading ahead is bounded, and ranges come in order and joined") {
  TransferRig rig;
  rig.write(rig.source, 1000, 100, 5);
  rig.discard(rig.source, 1100, 1500);
  ScanOptions options{.since = 1, .with_data = false, .objects_ahead_max = 2};
  Scan scan(rig.host, rig.source.device, rig.source.inventory, options);
  std::string found;
  bool over = false;
  const std::function<void()> next = [&] {
    scan.next([&](Result<std::optional<Range>> range) {
      REQUIRE(range.ok());
      if (!*range) {
        over = true;
        return;
      }
      found += std::string((*range)->is_data ? " data " : " zeros ") +
               std::to_string((*range)->offset / block) + "+" +
               std::to_string((*range)->size / block);
      next();
    });
  };
  next();
  REQUIRE(rig.world.run_until([&] { return over; }, std::chrono::seconds(1)));
  CHECK_EQ(found, " data 1000+100 zeros 1100+1500");
  CHECK_EQ(rig.source.inventory.open_most, 2);
}

TEST_CASE("a raw image has every byte, and becomes the same volume again") {
  TransferRig rig;
  rig.fill_source();
  Stream image;
  {
    Exporting exporting(rig.host, rig.source.device, rig.source.inventory,
                        std::make_unique<MemorySink>(rig.host, image), rig.ends());
    REQUIRE(rig.wait().ok());
  }
  CHECK(image == rig.all_of(rig.source.device));
  // An odd end, in pieces of odd sizes, into a volume that is too small at first.
  image.resize(image.size() - 100);
  Volume small(rig.host, volume_bytes);
  small.device.set_size(block);
  uint64_t grown = 0;
  const auto grow = [&](uint64_t size, Callback<void(Status)> done) {
    ++grown;
    small.device.set_size(std::min(2 * size, volume_bytes));
    auto box = std::make_shared<Callback<void(Status)>>(std::move(done));
    rig.host.reactor.post([box] { box->call_once(Status()); });
  };
  Importing importing(rig.host, small.device,
                      std::make_unique<MemorySource>(rig.host, image, 70'001), grow, rig.ends());
  REQUIRE(rig.wait().ok());
  CHECK_EQ(importing.position(), volume_bytes);
  CHECK_GE(grown, 2);
  image.resize(volume_bytes);
  small.device.set_size(volume_bytes);
  CHECK(rig.all_of(small.device) == image);
}

TEST_CASE("blocks of zeros are given back, and the content stays") {
  TransferRig rig;
  rig.fill_source();
  rig.write(rig.source, 400, 1, 0);  // between others
  const Stream before = rig.all_of(rig.source.device);
  Sparsifying sparsifying(rig.host, rig.source.device, rig.source.inventory, rig.ends());
  REQUIRE(rig.wait().ok());
  CHECK_EQ(sparsifying.zeros_bytes(), 21 * block);
  CHECK_EQ(sparsifying.position(), volume_bytes);
  CHECK(rig.all_of(rig.source.device) == before);
  rig.source.device.fail_range(400 * block, block, Code::damaged);
  Sparsifying failing(rig.host, rig.source.device, rig.source.inventory, rig.ends());
  const Status failed = rig.wait();
  REQUIRE_FALSE(failed.ok());
  CHECK_EQ(code_name(failed.error().code()), code_name(Code::damaged));
}

}  // namespace sp::replicate
