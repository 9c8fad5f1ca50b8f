// storpool.conf(5): the file from which drivers of clouds learn where the API is, and which client
// their host is. Lines KEY=VALUE hold for all hosts, those below [HOST] for that host alone.
// Pure; plain values. conf_files.h has the files.
#pragma once
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/result.h"
#include "tools/cli/config.h"

namespace sp::compat {

using Settings = std::map<std::string, std::string>;

// The first line of what conf_of() makes.
inline constexpr std::string_view made_mark = "# Made by storpool_mkconf(8)";

// Lays what one file says for `host` over `settings`. Keys are names that a shell takes, since
// drivers give them to one. Code::invalid names `file` and the line, and quotes no value.
// Quotes around a value are no part of it. `warnings` gets one for each such line; it may be null.
Status read_conf(std::string_view text, const std::string& file, const std::string& host,
                 Settings& settings, std::vector<std::string>* warnings = nullptr);

// One line KEY=VALUE each; `for_shell`: values are quoted so that `eval` takes them as text.
std::string settings_text(const Settings& settings, bool for_shell);

// The file for a cluster. `host` is the name of this host, which may be longer or shorter than
// that of its node. Code::invalid when no node has management.
Result<std::string> conf_of(const cli::Config& config, const std::string& token,
                            const std::string& host);

}  // namespace sp::compat
