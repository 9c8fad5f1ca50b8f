// The call that acknowledges warnings. api/acknowledged.h says what it does.
#pragma once
#include "api/call.h"
#include "api/findings.h"

namespace sp::api {

// Code::invalid for a code whose warnings cannot be acknowledged. The case of letters is ignored.
Result<FindingCode> parse_acknowledged_code(const std::string& text);

struct SpAcknowledge {
  static constexpr CallInfo call{
      "POST", "SpAcknowledge",
      "Lower the current warnings with one code, such as DISK-DOWN, to notes, which do not affect "
      "the health of the cluster; see sp-status(8).",
      needs(Role::operator_)};
  static constexpr uint64_t seconds_max = uint64_t{3650} * 86400;
  using Answer = Value;
  std::string code{};
  std::optional<uint64_t> seconds{};  // 0 ends the acknowledgement
  void fields(Schema& v) {
    v("code", code);
    if (v.reader() != nullptr && v.reader()->object()["code"].text() != nullptr) {
      const auto known = parse_acknowledged_code(code);
      if (!known.ok()) v.check(false, known.error().message());
    }
    v("seconds", seconds, as::range(0, seconds_max));
  }
};

}  // namespace sp::api
