// Reading in spite of damage: what is lost is noted, and all else is as it was.
#include <cstring>

#include "backup/stream/image.h"
#include "backup/stream/lenient.h"
#include "unit/backup/stream/rig.h"

using namespace sp;
using namespace sp::replicate;

TEST_CASE("damaged blocks are zeros in the image, and named; nothing else is") {
  io::SimWorld world(1);
  auto& process = world.add_host("export", "10.0.0.1");
  client::MemoryDevice device(process.host(), 4 * object);
  std::vector<std::byte> content(4 * object, std::byte{7});
  std::optional<Status> written;
  device.write(0, content, [&](Status status) { written = std::move(status); });
  REQUIRE(world.run_until([&] { return written.has_value(); }, std::chrono::seconds(5)));
  device.fail_range(5 * block, 2 * block, Code::damaged);
  device.fail_range(object + 9 * block, block, Code::damaged);

  Lenient lenient(process.host(), device, device);
  std::vector<std::byte> image(4 * object, std::byte{1});
  for (uint64_t at = 0; at < image.size(); at += limits::io_bytes_max) {
    std::optional<Status> read;
    lenient.read(at, MutableBytes(image).subspan(at, limits::io_bytes_max),
                 [&](Status status) { read = std::move(status); });
    REQUIRE(world.run_until([&] { return read.has_value(); }, std::chrono::seconds(5)));
    REQUIRE(read->ok());
  }
  const DamageMap damage = lenient.damage();
  CHECK(damage.bytes(DamageMap::Kind::lost) == 3 * block);
  CHECK(damage.lost_text().starts_with("8 KiB at 20480 are lost"));
  CHECK(damage.file("me").find("0x00005000  0x00002000  -\n0x00007000") != std::string::npos);
  std::memset(content.data() + 5 * block, 0, 2 * block);
  std::memset(content.data() + object + 9 * block, 0, block);
  CHECK(image == content);

  lenient.strict();
  std::optional<Status> refused;
  lenient.read(4 * block, MutableBytes(image).first(8 * block),
               [&](Status status) { refused = std::move(status); });
  REQUIRE(world.run_until([&] { return refused.has_value(); }, std::chrono::seconds(5)));
  CHECK(refused->error().message().starts_with("8 KiB at 20480 are damaged on every copy"));

  device.fail_range(0, block, Code::closed);
  std::optional<Status> read;
  lenient.read(0, MutableBytes(image).first(block),
               [&](Status status) { read = std::move(status); });
  REQUIRE(world.run_until([&] { return read.has_value(); }, std::chrono::seconds(5)));
  CHECK(read->error().code() == Code::closed);
}
