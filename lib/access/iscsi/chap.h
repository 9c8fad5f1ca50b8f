// Chap: the target's side of one CHAP exchange (RFC 1994; RFC 7143, 12.1.3), one way or both.
// The target proves itself only to a host that has done so first.
#pragma once
#include <optional>

#include "access/iscsi/keys.h"
#include "access/target/view.h"
#include "cluster/wire/secrets.h"
#include "platform/base/result.h"
#include "platform/io/random.h"

namespace sp::iscsi {

class Chap {
 public:
  // Takes the CHAP keys of one request, and returns the answers. An error ends the login; its
  // message is for the log, and has nothing in it that the peer has sent.
  Result<std::string> take(std::span<const Key> keys, const target::KnownHost& host,
                           io::Random& random);
  bool proved() const { return proved_; }

 private:
  Result<std::string> challenge(std::span<const Key> keys, io::Random& random);
  Result<std::string> answer(std::span<const Key> keys, const target::KnownHost& host) const;
  wire::Secret response(uint8_t identifier, std::string_view secret, Bytes challenge) const;

  std::optional<wire::Hash> hash_;
  uint8_t identifier_ = 0;
  wire::Secret challenge_;
  bool proved_ = false;
};

}  // namespace sp::iscsi
