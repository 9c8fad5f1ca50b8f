#include "platform/base/assert.h"

#include <cstdio>
#include <cstdlib>

namespace sp {

void assertion_failed(const char* file, int line, const char* expression,
                      std::string_view values) noexcept {
  std::fprintf(stderr, "%s:%d: assertion failed: %s%s%.*s\n", file, line, expression,
               values.empty() ? "" : ", with ", static_cast<int>(values.size()), values.data());
  std::abort();
}

void assertion_failed(const char* file, int line, const char* expression) noexcept {
  assertion_failed(file, line, expression, "");
}

void detail::fail_with_values(const char* file, int line, const char* expression,
                              const std::string& left, const std::string& right) noexcept {
  assertion_failed(file, line, expression, left + " and " + right);
}

}  // namespace sp
