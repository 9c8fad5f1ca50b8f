#include "health/reading.h"

namespace sp::health {

std::string plain_text(std::string_view text, size_t bytes_max) {
  std::string out;
  for (const char c : text)
    if (c >= ' ' && c < 0x7f && (c != ' ' || !out.empty()) && out.size() < bytes_max) out += c;
  while (!out.empty() && out.back() == ' ') out.pop_back();
  return out;
}

}  // namespace sp::health
