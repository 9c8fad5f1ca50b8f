// The value of tag::gone: since when the volumes of a series have been deleted. Pure.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "platform/base/units.h"

namespace sp::care {

struct GoneMark {
  int64_t since_s = 0;
  // After-delete has removed the newer points. So this point is not the last one of its machine.
  bool is_leftover = false;

  static constexpr std::string_view leftover_suffix = ".leftover";

  static std::optional<GoneMark> parse(std::string_view text) {
    const bool is_leftover = text.ends_with(leftover_suffix);
    if (is_leftover) text.remove_suffix(leftover_suffix.size());
    const auto since_s = parse_number(text, INT64_MAX / 2);
    if (!since_s.ok()) return std::nullopt;
    return GoneMark{static_cast<int64_t>(*since_s), is_leftover};
  }
  std::string text() const {
    return std::to_string(since_s).append(is_leftover ? leftover_suffix : "");
  }
};

}  // namespace sp::care
