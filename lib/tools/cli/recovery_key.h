// The recovery key as people keep it: one line with a checksum, so that a typing error is noticed.
// The public half has a text of the same form. Plain values.
#pragma once
#include <string>
#include <vector>

#include "platform/base/result.h"
#include "platform/crypto/keys.h"

namespace sp::cli {

std::string recovery_key_text(const crypto::KeyPair& key);
std::string public_recovery_key_text(const crypto::PublicKey& key);

// One or more keys, one on a line. No error quotes a line.
Result<std::vector<crypto::KeyPair>> parse_recovery_keys(std::string_view text);
Result<crypto::PublicKey> parse_public_recovery_key(std::string_view text);

// From a file or a pipe; "-" is standard input. A terminal is asked for one line, without echo.
Result<std::vector<crypto::KeyPair>> read_recovery_keys(const std::string& path);

// The lines of a file of keys without blanks, in lower case. A comment ('#') gives an empty line.
std::vector<std::string> key_lines(std::string_view text);

}  // namespace sp::cli
