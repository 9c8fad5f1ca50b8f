#include "platform/io/repeats.h"

#include <cctype>

namespace sp::io {

namespace {

constexpr int64_t interval_ns = 60'000'000'000;
constexpr size_t lines_kept = 256;

std::string without_ports(std::string_view line) {
  std::string out;
  for (size_t i = 0; i < line.size(); ++i) {
    out.push_back(line[i]);
    if (line[i] != ':') continue;
    while (i + 1 < line.size() && std::isdigit(static_cast<unsigned char>(line[i + 1])) != 0) ++i;
  }
  return out;
}

}  // namespace

std::string Repeats::pass(LogLevel level, std::string_view line, int64_t now_ns) {
  if (level < LogLevel::warning) return std::string(line);
  if (said_.size() >= lines_kept)
    std::erase_if(said_, [now_ns](const auto& entry) { return entry.second.again_ns <= now_ns; });
  if (said_.size() >= lines_kept) said_.clear();
  Said& said = said_[without_ports(line)];
  if (now_ns < said.again_ns) {
    ++said.left_out;
    return {};
  }
  std::string out(line);
  if (said.left_out > 0) out += " (and " + std::to_string(said.left_out) + " times before)";
  said = {now_ns + interval_ns, 0};
  return out;
}

}  // namespace sp::io
