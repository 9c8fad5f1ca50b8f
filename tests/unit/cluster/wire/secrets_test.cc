// Against the examples of RFC 1321, RFC 4231 and RFC 4648.
#include "cluster/wire/secrets.h"

#include <doctest/doctest.h>

namespace sp::wire {

TEST_CASE("hashes and HMACs of parts are those of the whole") {
  CHECK_EQ(to_hex(digest(Hash::md5, {as_bytes("a"), {}, as_bytes("bc")})),
           "900150983cd24fb0d6963f7d28e17f72");
  CHECK_EQ(to_hex(hmac(Hash::sha256, as_bytes("Jefe"),
                       {as_bytes("what do ya want "), as_bytes("for nothing?")})),
           "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
  CHECK_EQ(hmac(Hash::sha384, {}, {}).size(), size_of(Hash::sha384));
}

TEST_CASE("both ends of Diffie-Hellman come to one secret, and trivial values are refused") {
  const Bytes one = as_bytes("an exponent"), other = as_bytes("another one");
  const Secret of_one = dh_public(2048, one);
  CHECK_EQ(of_one.size(), 256u);
  CHECK(dh_shared(2048, other, of_one).value() == dh_shared(2048, one, dh_public(2048, other)));
  CHECK_FALSE(dh_shared(2048, one, as_bytes("\x01")));
  CHECK_FALSE(dh_shared(2048, one, Secret(256, std::byte(0xff))));
}

TEST_CASE("base64 has one form") {
  CHECK_EQ(to_base64(as_bytes("fooba")), "Zm9vYmE=");
  CHECK_EQ(as_text(from_base64("Zm9vYg==").value()), "foob");
  for (const char* bad : {"Zm9vYg", "Zm9v Yg==", "====", "Zm9vYh==", "="})
    CHECK_FALSE(from_base64(bad));
}

}  // namespace sp::wire
