#include "access/iscsi/chap.h"

#include <algorithm>

#include "cluster/wire/hmac.h"

namespace sp::iscsi {
namespace {

std::optional<wire::Hash> hash_of_algorithm(uint32_t number) {
  switch (number) {
    case 5: return wire::Hash::md5;
    case 6: return wire::Hash::sha1;
    case 7: return wire::Hash::sha256;
    case 8: return wire::Hash::sha3_256;
    default: return std::nullopt;
  }
}

}  // namespace

wire::Secret Chap::response(uint8_t identifier, std::string_view secret, Bytes challenge) const {
  return wire::digest(*hash_, {struct_bytes(identifier), as_bytes(secret), challenge});
}

Result<std::string> Chap::take(std::span<const Key> keys, const target::KnownHost& host,
                               io::Random& random) {
  if (proved_) return Error(Code::refused, "it goes on with CHAP after the end");
  if (!hash_) return challenge(keys, random);
  const auto given = parse_binary(value_of(keys, "CHAP_R").value_or(""));
  const bool right =
      given && wire::equal_in_constant_time(*given, response(identifier_, host.secret, challenge_));
  if (!right || value_of(keys, "CHAP_N") != host.user)
    return Error(Code::refused, "its CHAP user or secret is wrong");
  SP_TRY(std::string answers, answer(keys, host));
  proved_ = true;
  return answers;
}

Result<std::string> Chap::challenge(std::span<const Key> keys, io::Random& random) {
  std::string answers;
  for (const std::string_view word : parse_list(value_of(keys, "CHAP_A").value_or(""))) {
    const uint32_t number = parse_number(word).value_or(0);
    hash_ = hash_of_algorithm(number);
    if (!hash_) continue;
    identifier_ = static_cast<uint8_t>(random.number());
    challenge_.resize(wire::size_of(*hash_));
    random.fill(challenge_);
    add_key(answers, "CHAP_A", std::to_string(number));
    add_key(answers, "CHAP_I", std::to_string(identifier_));
    add_key(answers, "CHAP_C", "0x" + to_hex(challenge_));
    return answers;
  }
  return Error(Code::refused, "it offers none of MD5, SHA-1, SHA-256 and SHA3-256 for CHAP");
}

Result<std::string> Chap::answer(std::span<const Key> keys, const target::KnownHost& host) const {
  const auto identifier_text = value_of(keys, "CHAP_I"), challenge_text = value_of(keys, "CHAP_C");
  std::string answers;
  if (!identifier_text && !challenge_text) return answers;
  const auto identifier = parse_number(identifier_text.value_or(""));
  const auto challenge = parse_binary(challenge_text.value_or(""));
  if (!identifier || *identifier > 255 || !challenge)
    return Error(Code::refused, "its CHAP challenge is malformed");
  if (*challenge == challenge_)
    return Error(Code::refused, "it has sent the target's own CHAP challenge back");
  if (host.target_secret.empty() || host.target_secret == host.secret)
    return Error(Code::refused, "it asks for mutual CHAP: give its host a secret of the target");
  const auto proof = response(static_cast<uint8_t>(*identifier), host.target_secret, *challenge);
  add_key(answers, "CHAP_N", host.target_user);
  add_key(answers, "CHAP_R", "0x" + to_hex(proof));
  return answers;
}

}  // namespace sp::iscsi
