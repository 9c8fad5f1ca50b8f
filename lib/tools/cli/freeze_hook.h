// Freeze hook: a command of the administrator that brings what lives on volumes to rest while
// snapshots of them are taken, and lets it go on afterwards, whatever happened in between.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::cli {

// Runs `HOOK freeze VOLUME...`, then `work`, then `HOOK thaw VOLUME...`; the hook is a command for
// sh(1). Without one, `work` alone. A hook that fails to freeze has to thaw, too, and nothing is
// done. Signals that would end the program wait until it has thawed. Returns what `work` did, or
// says on stderr what the hook did not, and that it may have to be helped.
int while_frozen(const std::string& program, const std::string& hook,
                 const std::vector<std::string>& volumes, const std::function<int()>& work);

}  // namespace sp::cli
