// Findings: what sp-status says beside its figures. Each has a code, which leads to the section of
// that name in sp-recovery(7). There is one code for each thing that an administrator has to do,
// not for each text: texts with the same cure share one. Programs know the codes: they stay.
//
// One cause is one finding. Who sees the same many times gives a count and some examples (some_of).
#pragma once
#include <array>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "platform/base/ids.h"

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

// The call of the API that a finding advises, and the command that makes this call.
struct Cure {
  enum class Kind {
    repair,  // it risks no data
    loss,    // it gives up data
    choice,  // only an administrator can know whether it is wanted
  };
  Kind kind = Kind::repair;
  std::string command;  // "sp-disk retest 301"
  std::string path;     // of a POST, after the prefix: "SpDiskRetest/301"
  std::string json = "{}";
};

struct Finding {
  Severity severity = Severity::warning;
  FindingCode code = FindingCode::no_quorum;
  std::string text;  // what is wrong, with numbers and names; what to do, where that is short
  // All that it is about, also those that the text only counts. A disk implies its node.
  std::set<NodeId> nodes{};
  std::set<DiskId> disks{};
  std::optional<Cure> cure{};
  // A warning that monitors treat as critical: all serves, but one more failure may end that.
  bool is_urgent = false;

  // Appends the command in quotes to the text, between `before` and `after`.
  Finding& advise(std::string_view before, Cure advised, std::string_view after = {}) {
    text.append(before).append("'").append(advised.command).append("'").append(after);
    cure = std::move(advised);
    return *this;
  }
  Finding& of_node(NodeId node) { return of_nodes(std::array{node}); }
  Finding& of_disk(DiskId disk) { return of_disks(std::array{disk}); }
  template <class Ids>
  Finding& of_nodes(const Ids& ids) {
    nodes.insert(ids.begin(), ids.end());
    return *this;
  }
  template <class Ids>
  Finding& of_disks(const Ids& ids) {
    disks.insert(ids.begin(), ids.end());
    return *this;
  }
};

class Findings {
 public:
  // The result is valid until the next finding is added.
  Finding& note(FindingCode code, std::string text) {
    return add(Severity::note, code, std::move(text));
  }
  Finding& warn(FindingCode code, std::string text) {
    return add(Severity::warning, code, std::move(text));
  }
  Finding& critical(FindingCode code, std::string text) {
    return add(Severity::critical, code, std::move(text));
  }
  Finding& add(Severity severity, FindingCode code, std::string text) {
    return all_.emplace_back(Finding{severity, code, std::move(text)});
  }
  const std::vector<Finding>& all() const { return all_; }

 private:
  std::vector<Finding> all_;
};

// "1, 2, 3 and 14 more"
std::string some_of(const std::vector<std::string>& names, size_t shown_max = 5);
template <class Ids>
std::string some_numbers(const Ids& ids, size_t shown_max = 5) {
  std::vector<std::string> names;
  names.reserve(ids.size());
  for (const auto id : ids) names.push_back(std::to_string(id));
  return some_of(names, shown_max);
}

}  // namespace sp::api
