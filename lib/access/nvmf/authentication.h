// Authentication: one transaction of DH-HMAC-CHAP as the controller leads it (Base 8.3.4). The host
// sends, then asks for the answer: negotiate and challenge, reply and success, and its own success
// if it has challenged the target. A Diffie-Hellman group is used whenever the host offers one.
// Pure but for `random`.
#pragma once
#include <string>

#include "access/nvmf/page.h"
#include "cluster/wire/secrets.h"
#include "platform/io/random.h"

namespace sp::nvmf {

// The key in "DHHC-1:0H:BASE64:", transformed for the one who proves itself with it. None: the text
// is malformed, or its CRC is wrong.
std::optional<wire::Secret> key_of_secret(std::string_view text, std::string_view name);

class Authentication {
 public:
  struct Parties {
    std::string host, subsystem;
    std::string secret, target_secret;
  };
  Authentication(io::Random& random, Parties parties)
      : random_(random), parties_(std::move(parties)) {}

  void take(Bytes message);  // of Authentication Send
  Page give();               // for Authentication Receive
  // Both say so only when the host has fetched all that there is for it.
  bool succeeded() const { return step_ == Step::succeeded; }
  bool failed() const { return step_ == Step::failed; }
  const std::string& fault() const { return fault_; }  // for people; empty: none so far

 private:
  enum class Step : uint8_t { negotiate, reply, success, fetch, succeeded, failed };
  enum class Reason : uint8_t {
    failed = 1,
    protocol,
    concatenation,
    hash,
    group,
    payload,
    message
  };

  void negotiate(Bytes message);
  void check_reply(Bytes message);
  wire::Secret response(Bytes key, Bytes challenge, uint32_t sequence, bool of_host) const;
  void offer(uint8_t type, uint8_t id, Page message, Step then);
  void fail(Reason reason, std::string fault);

  io::Random& random_;
  Parties parties_;
  Step step_ = Step::negotiate, after_fetch_ = Step::failed;
  Page offered_;
  std::string fault_;
  uint16_t transaction_ = 0;
  uint32_t sequence_ = 0, group_bits_ = 0;
  wire::Hash hash_ = wire::Hash::sha256;
  wire::Secret challenge_, exponent_, session_key_;
};

}  // namespace sp::nvmf
