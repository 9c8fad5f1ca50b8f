// The options of sp-template that are about erasure coding.
#pragma once
#include <chrono>
#include <optional>
#include <string>

#include "api/calls/templates.h"
#include "tools/cli/options.h"

namespace sp::cli {

struct ErasureOptions {
  std::string scheme;                   // empty: not given
  std::chrono::milliseconds after{-1};  // negative: not given
  std::optional<uint64_t> rate;

  void add(Options& verb);
  std::optional<api::ErasureSettings> settings() const;  // none if no option is given
};

}  // namespace sp::cli
