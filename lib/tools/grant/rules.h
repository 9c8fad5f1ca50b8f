// Which user of a service may open which of root's files (sp-grant(8)). Thread rule: any thread.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/config.h"

namespace sp::grant {

struct Rule {
  enum class Kind : uint8_t {
    file,   // may be read
    token,  // the same, but PATH.USER takes its place if that exists
    disk,   // may be read and written; the path may be the name of a direct drive
  };
  std::string user;
  Kind kind = Kind::file;
  std::string path;
};

bool is_known_user(const std::string& user);
bool may_have_disk_secret(const std::string& user);

// Ordered by user. `node` is null on a host that is no node.
std::vector<Rule> rules_of(const cli::Config& config, const cli::NodeConfig* node);

}  // namespace sp::grant
