// The headers that most sources use. precompiled.cmake parses them once for the build.
// A source still includes what it uses: a build with -DSP_TOGETHER=OFF does not read this file.
#ifndef SP_PRECOMPILED_H  // compilers warn of "#pragma once" in the file that they compile
#define SP_PRECOMPILED_H
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <bitset>
#include <charconv>
#include <chrono>
#include <deque>
#include <filesystem>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <variant>
#include <vector>

#include "cluster/map/command.h"
#include "cluster/member/member.h"
#include "cluster/wire/connection.h"
#include "platform/io/host.h"
#include "tools/cli/options.h"
#endif
