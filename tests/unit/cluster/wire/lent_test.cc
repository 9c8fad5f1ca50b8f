// Borrowed data in a connection, and the body of a lent write. All times are simulated.
#include "cluster/wire/lent_write.h"
#include "unit/cluster/wire/paths_rig.h"

namespace sp::wire::test {
namespace {

// More than the socket takes at once. The result expires when the connection drops the data.
std::weak_ptr<void> send_borrowed(PathEnd& end) {
  const auto memory = std::make_shared<std::vector<std::byte>>(limits::message_data_bytes_max);
  end.connection->send({MessageType::ping, end.sent++, {}, Buffer::borrow(*memory, memory)});
  return memory;
}

TEST_CASE("lent: the body of a lent write is that of a write and one byte") {
  WriteRequest write;
  write.crcs = {uint64_t{1} << 56};  // this body also ends in the byte 1
  std::vector<std::byte> body = encode(write);
  CHECK_FALSE(decode_lent(body).has_value());
  body.push_back(std::byte{1});
  CHECK(encode_lent(write) == body);
  CHECK(decode_lent(body).value().crcs == write.crcs);
  CHECK_FALSE(decode<WriteRequest>(body).has_value());
  body.back() = std::byte{2};
  CHECK_FALSE(decode_lent(body).has_value());
  CHECK_FALSE(decode_lent({}).has_value());
}

TEST_CASE("lent: a stalled path does not keep borrowed data after the connection has moved") {
  PathRig rig(2);
  rig.connect();
  rig.set(0, PathRig::dead);
  const auto loan = send_borrowed(rig.near);
  rig.settle();
  CHECK_EQ(rig.moves(), 1);
  CHECK(rig.world.run_until([&] { return loan.expired(); }, 30ms));
  rig.set(0, {});
  CHECK_EQ(rig.work(8s), 0);
  CHECK_EQ(rig.network_in_use(), 0);
}

TEST_CASE("lent: a connection ends if it cannot give borrowed data back") {
  PathRig rig(1);
  rig.connect();
  send_borrowed(rig.near);
  rig.settle();
  rig.world.run_for(2 * limits::request_timeout);
  CHECK_FALSE(rig.near.end.has_value());
  rig.set(0, PathRig::dead);
  const auto loan = send_borrowed(rig.near);
  rig.world.run_until([&] { return rig.near.end.has_value(); }, 2 * limits::request_timeout);
  CHECK(loan.expired());
  CHECK(rig.near.end == Code::unreachable);
}

}  // namespace
}  // namespace sp::wire::test
