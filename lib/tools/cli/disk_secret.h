// The disk secret of a node, which opens its encrypted disks (sp-encryption(7)). Its text has one
// secret on a line, the newest first. Thread rule: any thread. Reading and adding block.
#pragma once
#include <string>
#include <vector>

#include "platform/crypto/keys.h"
#include "tools/cli/config.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

struct SecretSource {
  enum class Kind { file, systemd_creds, program };
  Kind kind = Kind::file;
  std::string path;
};

// Of the setting disk_secret; nothing if it is malformed.
std::optional<SecretSource> parse_secret_source(std::string_view setting);
SecretSource secret_source(const Config& config, const NodeConfig& node);

using TextReader = Result<std::string> (*)(const std::string& path, Secrecy secrecy);
// Code::not_found: there is no such file. A program gets 20 seconds.
Result<std::string> read_disk_secret_text(const Config& config, const NodeConfig& node,
                                          TextReader read_file = read_text);
// One or more secrets. No error quotes a line.
Result<std::vector<crypto::KeyPair>> parse_disk_secrets(std::string_view text);
Result<std::vector<crypto::KeyPair>> read_disk_secrets(const Config& config,
                                                       const NodeConfig& node);

// Puts `secret` before those that the node has, durably. No secret is ever removed.
Status add_disk_secret(const Config& config, const NodeConfig& node, const crypto::Key& secret);

}  // namespace sp::cli
