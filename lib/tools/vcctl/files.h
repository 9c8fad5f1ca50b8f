// Sectioned files as people hand them in: by name, through a pipe, or out of their editor.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::vcctl {

// In UTF-8, whatever an editor saved. "-" is standard input.
Result<std::string> read_file(const std::string& path);

// A new file in $TMPDIR with this text, after $VISUAL, $EDITOR or vi has had it: its path. The
// caller removes it.
Result<std::string> edited_file(const std::string& text);
void remove_file(const std::string& path);

}  // namespace sp::vcctl
