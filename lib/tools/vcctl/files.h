// Sectioned files that people change in their editor.
#pragma once
#include <string>

#include "platform/base/result.h"

namespace sp::vcctl {

// A new file in $TMPDIR with this text, after $VISUAL, $EDITOR or vi has had it: its path. The
// caller removes it.
Result<std::string> edited_file(const std::string& text);
void remove_file(const std::string& path);

}  // namespace sp::vcctl
