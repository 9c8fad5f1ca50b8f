// The options of sp-template that are about erasure coding, and the call that they make. The
// template is made or changed first, by a call of its own.
#pragma once
#include <chrono>
#include <optional>
#include <string>

#include "api/calls/templates.h"
#include "tools/cli/remote.h"

namespace sp::cli {

struct ErasureOptions {
  std::string scheme;                   // empty: not given
  std::chrono::milliseconds after{-1};  // negative: not given
  std::optional<uint64_t> rate;
  bool force = false;  // of sp-template update

  void add(Options& verb);
  bool any() const { return !scheme.empty() || after.count() >= 0 || rate; }

  // These return the exit code.
  // A template that was made here goes again when its scheme is refused.
  int create(Remote& remote, const api::VolumeTemplateCreate& request, bool exist_ok) const;
  int update(Remote& remote, const api::VolumeTemplateUpdate& request) const;

 private:
  AnyCall coding(const std::string& name) const;
};

}  // namespace sp::cli
