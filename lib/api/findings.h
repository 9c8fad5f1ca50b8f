// Findings: what sp-status says beside its figures. Each has a code, which leads to the section of
// that name in sp-recovery(7). There is one code for each thing that an administrator has to do,
// not for each text: texts with the same cure share one. Programs know the codes: they stay.
//
// One cause is one finding. Who sees the same many times gives a count and some examples (some_of).
#pragma once
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sp::api {

enum class FindingCode {
#define SP_FINDING(name, waits, first_command, about) name,
#include "api/finding_codes.def"
#undef SP_FINDING
};
std::string code_text(FindingCode code);   // "NODE-DOWN"
std::vector<FindingCode> finding_codes();  // all
// Whether applications wait while a finding with this code is critical. False for an unknown code,
// which a newer management service may report.
bool applications_wait(std::string_view code);

enum class Severity {
  note,      // as planned: the whole is "ok" with it
  warning,   // redundancy or a reserve is smaller
  critical,  // something does not serve
};
std::string_view severity_text(Severity severity);

struct Finding {
  Severity severity = Severity::warning;
  FindingCode code = FindingCode::no_quorum;
  std::string text;  // what is wrong, with numbers and names; what to do, where that is short
};

class Findings {
 public:
  void note(FindingCode code, std::string text) { add(Severity::note, code, std::move(text)); }
  void warn(FindingCode code, std::string text) { add(Severity::warning, code, std::move(text)); }
  void critical(FindingCode code, std::string text) {
    add(Severity::critical, code, std::move(text));
  }
  void add(Severity severity, FindingCode code, std::string text) {
    all_.push_back({severity, code, std::move(text)});
  }
  const std::vector<Finding>& all() const { return all_; }

 private:
  std::vector<Finding> all_;
};

// "1, 2, 3 and 14 more"
std::string some_of(const std::vector<std::string>& names, size_t shown_max = 5);

}  // namespace sp::api
