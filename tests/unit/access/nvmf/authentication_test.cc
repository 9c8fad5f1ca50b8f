// DH-HMAC-CHAP, with a host that is written from the specification beside the target's code.
#include "access/nvmf/authentication.h"

#include "unit/access/nvmf/rig.h"

namespace sp::nvmf::test {
namespace {

using wire::Hash;

// By nvme gen-dhchap-key: 32 bytes of 1 as they are, 48 bytes of 2 to be transformed by SHA-384.
const std::string host_secret = "DHHC-1:00:AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQHMnzFi:";
const std::string target_secret =
    "DHHC-1:02:AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgICIdmsFQ==:";

struct Proof {
  Data key = filled(32, 1);
  uint8_t hash = 1, group = 0;
  bool both_ways = false, echoes = false;
  std::optional<Data> dh_value;
};

Reply exchange(Line& line, Bytes message) {
  const auto size = static_cast<uint32_t>(message.size());
  REQUIRE(line.run({.opcode = 0x7f, .nsid = 5, .dw10 = 0xe9010100, .dw11 = size}, message).code ==
          0);
  return line.run({.opcode = 0x7f, .nsid = 6, .data_size = 4096, .dw10 = 0xe9010100, .dw11 = 4096});
}

Page message_of(size_t size, uint8_t type, uint8_t id) {
  Page page(size);
  page.put<uint8_t>(0, type), page.put<uint8_t>(1, id), page.put<uint16_t>(4, 77);
  return page;
}

// 0, or why the target has refused.
int prove(Line& line, const Proof& proof) {
  Page negotiate = message_of(72, 0, 0);
  negotiate.put<uint8_t>(7, 1), negotiate.put<uint32_t>(8, 0x02010001);
  negotiate.put<uint8_t>(12, proof.hash), negotiate.put<uint8_t>(43, proof.group);
  const Reply challenge = exchange(line, negotiate.bytes());
  if (challenge.at<uint8_t>(1) == 0xf1) return challenge.at<uint8_t>(7);
  REQUIRE((challenge.at<uint8_t>(8) == proof.hash && challenge.at<uint8_t>(9) == proof.group));
  const Hash hash = proof.hash == 1 ? Hash::sha256 : proof.hash == 2 ? Hash::sha384 : Hash::sha512;
  const size_t size = challenge.at<uint8_t>(6), dh_size = challenge.at<uint16_t>(10);
  const auto bits = static_cast<uint32_t>(dh_size * 8);
  const Bytes theirs = Bytes(challenge.data).subspan(16, size);
  const Data own = proof.echoes ? data_of(theirs) : filled(size, 5), exponent = filled(64, 3);
  const auto response = [&](Bytes key, Bytes value, uint32_t sequence, const std::string& names) {
    Data text = data_of(value);
    if (bits != 0) {
      const auto shared =
          wire::dh_shared(bits, exponent, Bytes(challenge.data).subspan(16 + size, dh_size));
      text = wire::hmac(hash, wire::digest(hash, {shared.value()}), {value});
    }
    return wire::hmac(hash, key,
                      {text, struct_bytes(sequence), as_bytes({"M\0\0", 3}), as_bytes(names)});
  };
  Page reply = message_of(16 + 2 * size + dh_size, 1, 2);
  reply.put<uint8_t>(6, static_cast<uint8_t>(size)), reply.put<uint8_t>(8, proof.both_ways);
  reply.put<uint16_t>(10, static_cast<uint16_t>(dh_size)), reply.put<uint32_t>(12, 1234);
  reply.put_bytes(16, response(proof.key, theirs, challenge.at<uint32_t>(12),
                               "HostHost" + anna + '\0' + subsystem));
  reply.put_bytes(16 + size, own);
  if (bits != 0)
    reply.put_bytes(16 + 2 * size, proof.dh_value.value_or(wire::dh_public(bits, exponent)));
  const Reply success = exchange(line, reply.bytes());
  if (success.at<uint8_t>(1) == 0xf1) return success.at<uint8_t>(7);
  REQUIRE((success.at<uint8_t>(1) == 3 && success.at<uint8_t>(8) == proof.both_ways));
  if (!proof.both_ways) return 0;
  const Data key =
      wire::hmac(Hash::sha384, filled(48, 2), {as_bytes(subsystem + "NVMe-over-Fabrics")});
  CHECK((data_of(Bytes(success.data).subspan(16, size)) ==
         response(key, own, 1234, "Controller" + subsystem + '\0' + anna)));
  const Page last = message_of(16, 1, 4);
  return line.run({.opcode = 0x7f, .nsid = 5, .dw10 = 0xe9010100, .dw11 = 16}, last.bytes()).code;
}

uint16_t knock(Line& line, uint16_t queue = 0, uint16_t controller = 0xffff) {
  const Reply reply = line.run(connect_entry(queue, 32), connect_data(subsystem, anna, controller));
  REQUIRE((reply.code == 0 && reply.result >> 16 == 2));
  return static_cast<uint16_t>(reply.result);
}

}  // namespace

TEST_CASE("a host with its secret gets in by every hash, with and without a group, both ways") {
  for (uint8_t way = 0; way < 6; ++way) {
    CAPTURE(way);
    Rig rig;
    rig.view.hosts[anna] = {.secret = host_secret, .target_secret = target_secret};
    const Proof proof{.hash = static_cast<uint8_t>(way % 3 + 1),
                      .group = static_cast<uint8_t>(way / 2),
                      .both_ways = way % 2 == 1};
    Line admin(rig), io(rig);
    const uint16_t controller = knock(admin);
    CHECK(admin.run(configure(1)).code == 0x191);
    CHECK(rig.front->sessions().empty());
    REQUIRE(prove(admin, proof) == 0);
    REQUIRE(admin.run(configure(1)).code == 0);
    knock(io, 1, controller);
    CHECK(io.run(on_blocks(0x02, 0, 1)).code == 0x191);
    REQUIRE(prove(io, proof) == 0);
    CHECK(io.run(on_blocks(0x02, 0, 1)).code == 0);
    CHECK(prove(admin, proof) == 0);
    CHECK(prove(admin, {.key = filled(32, 9)}) == 1);
    CHECK((admin.ends() && io.ends()));
  }
}

TEST_CASE("a host that fails to prove itself is told why, and harms no controller of that name") {
  Rig rig;
  rig.view.hosts[anna] = {.secret = host_secret, .target_secret = target_secret};
  Line admin(rig);
  const uint16_t controller = knock(admin);
  REQUIRE((prove(admin, {}) == 0 && admin.run(configure(1)).code == 0));
  const std::pair<Proof, int> cases[] = {{{.key = filled(32, 9)}, 1},
                                         {{.hash = 4}, 4},
                                         {{.both_ways = true, .echoes = true}, 1},
                                         {{.group = 1, .dh_value = filled(256, 0)}, 6}};
  for (const auto& one : cases) {
    for (const uint16_t queue : {0, 1}) {
      Line line(rig);
      knock(line, queue, queue == 0 ? 0xffff : controller);
      CHECK(prove(line, one.first) == one.second);
      CHECK(line.ends());
    }
  }
  CHECK(rig.log.find("the host has another secret") != std::string::npos);
  Line skips(rig), unanswered(rig);
  knock(skips);
  CHECK(exchange(skips, message_of(16, 1, 4).bytes()).at<uint8_t>(1) == 0xf1);
  rig.view.hosts[anna].target_secret.clear();
  knock(unanswered);
  CHECK(prove(unanswered, {.both_ways = true}) == 1);
  CHECK(admin.run({.opcode = 0x18}).code == 0);
  rig.view.hosts.erase(anna);
  rig.changed();
  CHECK(admin.ended);
}

TEST_CASE("a host that is given a secret loses the controller that it got without") {
  Rig rig;
  Host host(rig);
  rig.view.hosts[anna].secret = host_secret;
  rig.changed();
  CHECK((host.admin.ended && host.io().ended));
}

TEST_CASE("a sealed secret admits its host, and refuses it while the secret does not open") {
  Rig rig;
  rig.view.hosts[anna] = {.secret = "\tsealed:key:00"};
  Result<std::string> opened = Error(Code::refused, "no key opens it");
  rig.view.unseal = [&opened](const std::string&, const std::string&) { return opened; };
  Line refused(rig), admitted(rig);
  knock(refused);
  CHECK(refused.run(configure(1)).code == 0x191);
  const Page negotiation = message_of(72, 0, 0);
  CHECK(
      refused.run({.opcode = 0x7f, .nsid = 5, .dw10 = 0xe9010100, .dw11 = 72}, negotiation.bytes())
          .code == 0x191);
  CHECK(refused.ends());
  CHECK(rig.log.find("no key opens it") != std::string::npos);
  opened = host_secret;
  knock(admitted);
  REQUIRE(prove(admitted, {}) == 0);
  CHECK(admitted.run(configure(1)).code == 0);
}

TEST_CASE("a secret that is mistyped is no key") {
  CHECK((key_of_secret(host_secret, anna) == filled(32, 1)));
  std::string typo = host_secret, unknown = host_secret;
  typo[20] = 'x';
  unknown[8] = '4';
  for (const std::string& text :
       {typo, unknown, host_secret + "\n", host_secret.substr(0, 30) + ":",
        std::string("DHHC-1:00::"), std::string("DHHC-1:00:")})
    CHECK_FALSE(key_of_secret(text, anna).has_value());
}

}  // namespace sp::nvmf::test
