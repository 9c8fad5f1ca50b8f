#include "tools/admin/erasure_options.h"

namespace sp::cli {

void ErasureOptions::add(Options& verb) {
  verb.choice(
      "--erasure", {"2+2", "4+2", "8+2", "none"}, scheme,
      "Erasure-code cold data with this scheme. 'none' converts coded data back to copies.");
  verb.duration("--erasure-after", after,
                "Treat data as cold when it has not changed for this time (default 1d).");
  verb.size("--erasure-rate", rate,
            "Bytes per second that each server codes (default 100M). 0 pauses the coding.");
}

std::optional<api::ErasureSettings> ErasureOptions::settings() const {
  if (scheme.empty() && after.count() < 0 && !rate) return std::nullopt;
  api::ErasureSettings given{.scheme = scheme, .rate = rate};
  if (after.count() >= 0) given.after_ms = after.count();
  return given;
}

}  // namespace sp::cli
