#include "tools/cli/acknowledge.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/status.h"
#include "api/findings.h"
#include "platform/base/units.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/health.h"

namespace sp::cli {

namespace {

constexpr size_t findings_listed_max = 200;  // SpStatus may have more than a full list shows

}  // namespace

int acknowledge(Remote& remote, const std::string& code, std::chrono::milliseconds length) {
  api::SpAcknowledge request{code};
  if (length.count() >= 0)
    request.seconds = std::chrono::ceil<std::chrono::seconds>(length).count();
  const auto answer = remote.call(request);
  if (!answer.ok()) return remote.failed(answer.error());
  const std::chrono::seconds granted((*answer)["seconds"].integer_or_zero());
  std::string done = granted.count() == 0
                         ? fmt::format("no warning {} is acknowledged", code)
                         : fmt::format("acknowledged for {}:", format_duration(granted));
  for (const api::Value& text : (*answer)["warnings"].elements())
    done += "\n  " + text.text_or_empty();
  return remote.told(answer, done);
}

bool is_settled(const api::Value& status) {
  const int code = health_exit_code(status);
  if (code != exit_transient) return code == exit_done;
  std::vector<std::string> codes;
  for (const api::Value& row : status["warnings"].elements())
    if (row["severity"].text_or_empty() == "warning") codes.push_back(row["code"].text_or_empty());
  if (codes.empty() || codes.size() >= findings_listed_max) return false;
  return std::ranges::all_of(codes, [](const std::string& text) {
    return text == api::code_text(api::FindingCode::min_copies) ||
           text == api::code_text(api::FindingCode::room_setup) ||
           text == api::code_text(api::FindingCode::single_point);
  });
}

}  // namespace sp::cli
