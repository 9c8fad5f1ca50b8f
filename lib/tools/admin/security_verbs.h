// The reports of sp-security(8). Each returns the exit code.
#pragma once
#include "tools/cli/remote.h"

namespace sp::cli {

int list_security_points(Remote& remote);
int check_security_points(Remote& remote);  // 1 while a point is open

}  // namespace sp::cli
