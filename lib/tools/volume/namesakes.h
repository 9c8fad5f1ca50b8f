// What a permanent deletion means by a name that is in use, and in the trash too. Blocks.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::cli {

// Asks a person at a terminal about each such name, and replaces it by the "~ID" of the choice.
// Without a terminal the names stay. Code::refused: an answer was none of the choices.
Result<std::vector<std::string>> choose_among_namesakes(Remote& remote,
                                                        const Confirmation& confirmation,
                                                        std::vector<std::string> names,
                                                        bool are_snapshots);

}  // namespace sp::cli
