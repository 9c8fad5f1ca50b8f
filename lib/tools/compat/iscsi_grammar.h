// The lines of storpool(8) that begin with `iscsi`. Pure.
#pragma once
#include "tools/compat/grammar.h"
#include "tools/compat/words.h"

namespace sp::compat {

Result<Translation> translate_iscsi(Words& words);  // what follows that word

}  // namespace sp::compat
