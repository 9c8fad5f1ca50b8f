// The files of storpool.conf(5) on this host. Blocking; for one thread.
#pragma once
#include <string>

#include "platform/base/result.h"
#include "tools/compat/conf.h"

namespace sp::compat {

std::string conf_path();  // $SP_STORPOOL_CONF, else /etc/storpool.conf
std::string host_name();

// Defaults, the file, PATH.d/*.conf by name, the environment: each over those before it.
// Code::not_found when there is neither a file nor a token in the environment.
Result<Settings> load_settings(const std::string& host,
                               std::vector<std::string>* warnings = nullptr);

// Replaces the file in one step, and keeps its owner and mode; a new one is for its owner and the
// group storpool. Code::refused for a file that conf_of() did not make, unless `overwrite`.
Status write_conf(const std::string& path, const std::string& text, bool overwrite);

}  // namespace sp::compat
