#include "platform/crypto/keys.h"

#include <doctest/doctest.h>

#include "platform/crypto/certificate.h"

using namespace sp;
using namespace sp::crypto;

namespace {
Key seed_of(uint8_t number) { return {std::byte{number}}; }
}  // namespace

TEST_CASE("keys are derived as test case 3 of RFC 5869 says") {
  const std::vector<std::byte> secret(22, std::byte{0x0b});
  CHECK(to_hex(derive_key(secret, "")) ==
        "8da4e775a563c18f715f802a063c5a31b8a11f5c5ee1879ec3454e5f3c738d2d");
}

TEST_CASE("a seed gives the same keys in every release") {
  const KeyPair pair(seed_of(1));
  CHECK(to_hex(pair.public_key().signing) ==
        "7664f27719fb5edfb6b5d119c9c71df6d33b6e27015f0d1c183ff09087978076");
  CHECK(to_hex(pair.public_key().sealing) ==
        "9e05e4308c1d5675caef7637ae348a6cfa6594c65785a2be5c1544a1f5e8ef7b");
  CHECK(PublicKey::parse(pair.public_key().text()) == pair.public_key());
  CHECK(signing_key_in(*certificate_of(pair)) == pair.public_key().signing);
}

TEST_CASE("a signature is valid only for its key and its message") {
  const KeyPair pair(seed_of(1));
  const Signature signature = pair.sign(as_bytes("one"));
  CHECK(verify(pair.public_key().signing, as_bytes("one"), signature));
  CHECK_FALSE(verify(pair.public_key().signing, as_bytes("two"), signature));
  CHECK_FALSE(verify(KeyPair(seed_of(2)).public_key().signing, as_bytes("one"), signature));
}

TEST_CASE("a sealed message opens only unchanged, with its key, for its purpose") {
  const KeyPair pair(seed_of(1));
  auto sealed = seal(pair.public_key().sealing, as_bytes("secret"), "test", seed_of(9)).value();
  CHECK(as_text(pair.unseal(sealed, "test").value()) == "secret");
  CHECK_FALSE(pair.unseal(sealed, "other"));
  CHECK_FALSE(KeyPair(seed_of(2)).unseal(sealed, "test"));
  for (size_t at = 0; at < sealed.size(); ++at) {
    CHECK_FALSE(pair.unseal(Bytes(sealed).first(at), "test"));
    sealed[at] ^= std::byte{0x80};
    CHECK_FALSE(pair.unseal(sealed, "test"));
    sealed[at] ^= std::byte{0x80};
  }
}

TEST_CASE("nothing is sealed to a key whose shared secret everybody knows") {
  CHECK_FALSE(seal(Key(), as_bytes("secret"), "test", seed_of(9)));
}
