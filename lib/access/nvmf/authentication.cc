#include "access/nvmf/authentication.h"

#include "cluster/wire/host_key.h"

namespace sp::nvmf {
namespace {

constexpr uint8_t type_common = 0, type_chap = 1;
constexpr uint8_t id_negotiate = 0, id_challenge = 1, id_reply = 2, id_target_success = 3;
constexpr uint8_t id_host_success = 4, id_host_failure = 0xf0, id_target_failure = 0xf1;
constexpr size_t message_head_bytes = 16, descriptor_bytes = 64, ids_max = 30;
constexpr wire::Hash hashes[] = {wire::Hash::sha256, wire::Hash::sha384, wire::Hash::sha512};
constexpr uint32_t bits_of_groups[] = {0, 2048, 3072, 4096, 6144, 8192};

// In a time that says nothing of where they differ.
bool same_response(Bytes one, Bytes other) {
  std::byte difference{};
  for (size_t i = 0; i < one.size(); ++i) difference |= one[i] ^ other[i];
  return difference == std::byte{};
}

std::optional<uint8_t> first_offered(Bytes offered, std::initializer_list<uint8_t> liked) {
  for (const uint8_t id : liked)
    if (std::ranges::find(offered, std::byte{id}) != offered.end()) return id;
  return std::nullopt;
}

}  // namespace

std::optional<wire::Secret> key_of_secret(std::string_view text, std::string_view name) {
  const auto parsed = wire::parse_host_key(text);
  if (!parsed.ok()) return std::nullopt;
  if (parsed->transformation == 0) return parsed->key;
  return wire::hmac(hashes[parsed->transformation - 1], parsed->key,
                    {as_bytes(name), as_bytes("NVMe-over-Fabrics")});
}

void Authentication::take(Bytes message) {
  if (message.size() < 8) return fail(Reason::payload, "a message is too short");
  const auto is = [message](uint8_t type, uint8_t id) {
    return message[0] == std::byte{type} && message[1] == std::byte{id};
  };
  const auto transaction = field_at<uint16_t>(message, 4);
  if (is(type_common, id_host_failure)) {
    if (fault_.empty()) fault_ = "the host does not accept this target: compare the target secrets";
    step_ = Step::failed;
  } else if (step_ == Step::negotiate && is(type_common, id_negotiate)) {
    transaction_ = transaction;
    negotiate(message);
  } else if (transaction != transaction_) {
    fail(Reason::payload, "a message belongs to another transaction");
  } else if (step_ == Step::reply && is(type_chap, id_reply)) {
    check_reply(message);
  } else if (step_ == Step::success && is(type_chap, id_host_success)) {
    step_ = Step::succeeded;
  } else {
    fail(Reason::message, "a message is out of turn");
  }
}

Page Authentication::give() {
  if (step_ != Step::fetch) fail(Reason::message, "the host asks for an answer out of turn");
  step_ = after_fetch_;
  return std::move(offered_);
}

void Authentication::negotiate(Bytes message) {
  if (message[6] != std::byte{0}) return fail(Reason::concatenation, "the host asks for TLS");
  Bytes descriptor = message.subspan(8);
  size_t left = field_at<uint8_t>(message, 7);
  if (descriptor.size() < left * descriptor_bytes)
    return fail(Reason::payload, "a message is too short");
  for (; left > 0 && descriptor[0] != std::byte{type_chap}; --left)
    descriptor = descriptor.subspan(descriptor_bytes);
  if (left == 0) return fail(Reason::protocol, "the host does not offer DH-HMAC-CHAP");
  const size_t hash_count = field_at<uint8_t>(descriptor, 2);
  const size_t group_count = field_at<uint8_t>(descriptor, 3);
  if (hash_count > ids_max || group_count > ids_max)
    return fail(Reason::payload, "a list is too long");
  const auto hash = first_offered(descriptor.subspan(4, hash_count), {1, 2, 3});
  const auto group =
      first_offered(descriptor.subspan(4 + ids_max, group_count), {1, 2, 3, 4, 5, 0});
  if (!hash) return fail(Reason::hash, "the host offers no hash of SHA-2");
  if (!group) return fail(Reason::group, "the host offers no group of RFC 7919");

  hash_ = hashes[*hash - 1];
  group_bits_ = bits_of_groups[*group];
  sequence_ = static_cast<uint32_t>(1 + random_.below(UINT32_MAX));
  challenge_.resize(wire::size_of(hash_));
  random_.fill(challenge_);
  Page page(message_head_bytes + challenge_.size() + group_bits_ / 8);
  page.put<uint8_t>(6, static_cast<uint8_t>(challenge_.size()));
  page.put<uint8_t>(8, *hash);
  page.put<uint8_t>(9, *group);
  page.put<uint16_t>(10, static_cast<uint16_t>(group_bits_ / 8));
  page.put<uint32_t>(12, sequence_);
  page.put_bytes(message_head_bytes, challenge_);
  if (group_bits_ != 0) {
    exponent_.resize(64);
    random_.fill(exponent_);
    page.put_bytes(message_head_bytes + challenge_.size(), wire::dh_public(group_bits_, exponent_));
  }
  offer(type_chap, id_challenge, std::move(page), Step::reply);
}

void Authentication::check_reply(Bytes message) {
  const size_t size = challenge_.size(), value_at = message_head_bytes + 2 * size;
  if (message.size() < value_at || field_at<uint8_t>(message, 6) != size)
    return fail(Reason::payload, "the reply has a wrong size");
  const size_t value_size = field_at<uint16_t>(message, 10);
  if (message.size() < value_at + value_size || value_size > group_bits_ / 8)
    return fail(Reason::payload, "the reply has a wrong size");
  if (group_bits_ != 0) {
    const auto shared =
        wire::dh_shared(group_bits_, exponent_, message.subspan(value_at, value_size));
    if (!shared) return fail(Reason::payload, "the host's Diffie-Hellman value is not valid");
    session_key_ = wire::digest(hash_, {*shared});
  }
  const auto key = key_of_secret(parties_.secret, parties_.host);
  if (!key) return fail(Reason::failed, "its secret here is malformed: see nvme gen-dhchap-key");
  if (!same_response(response(*key, challenge_, sequence_, true),
                     message.subspan(message_head_bytes, size)))
    return fail(Reason::failed, "the host has another secret");

  Page page(message_head_bytes);
  page.put<uint8_t>(6, static_cast<uint8_t>(size));
  if ((field_at<uint8_t>(message, 8) & 1) == 0)
    return offer(type_chap, id_target_success, std::move(page), Step::succeeded);
  const Bytes challenge = message.subspan(message_head_bytes + size, size);
  if (std::ranges::equal(challenge, challenge_))
    return fail(Reason::failed, "the host sends the challenge back");
  const auto own = key_of_secret(parties_.target_secret, parties_.subsystem);
  if (!own) return fail(Reason::failed, "the host asks for a target secret: set a valid one here");
  page.put<uint8_t>(8, 1);
  page.put_bytes(page.grow(size),
                 response(*own, challenge, field_at<uint32_t>(message, 12), false));
  offer(type_chap, id_target_success, std::move(page), Step::success);
}

wire::Secret Authentication::response(Bytes key, Bytes challenge, uint32_t sequence,
                                      bool of_host) const {
  const wire::Secret augmented = group_bits_ == 0 ? wire::Secret(challenge.begin(), challenge.end())
                                                  : wire::hmac(hash_, session_key_, {challenge});
  constexpr uint8_t zero = 0;
  return wire::hmac(hash_, key,
                    {augmented, struct_bytes(sequence), struct_bytes(transaction_),
                     struct_bytes(zero), as_bytes(of_host ? "HostHost" : "Controller"),
                     as_bytes(of_host ? parties_.host : parties_.subsystem), struct_bytes(zero),
                     as_bytes(of_host ? parties_.subsystem : parties_.host)});
}

void Authentication::offer(uint8_t type, uint8_t id, Page message, Step then) {
  message.put<uint8_t>(0, type);
  message.put<uint8_t>(1, id);
  message.put<uint16_t>(4, transaction_);
  offered_ = std::move(message);
  step_ = Step::fetch;
  after_fetch_ = then;
}

void Authentication::fail(Reason reason, std::string fault) {
  if (fault_.empty()) fault_ = std::move(fault);
  Page page(8);
  page.put<uint8_t>(6, 1);
  page.put<Reason>(7, reason);
  offer(type_common, id_target_failure, std::move(page), Step::failed);
}

}  // namespace sp::nvmf
