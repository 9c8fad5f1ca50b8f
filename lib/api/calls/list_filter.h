// ListFilter: which volumes or snapshots a list has. A row must fit all that is given. Plain
// values.
#pragma once
#include "api/schema.h"

namespace sp::api {

struct ListFilter {
  std::optional<std::string> tenant{};  // an empty text: none
  std::string machine{};                // a name as of sp-vcctl(8): "vmid=100"
  std::string template_name{};
  Schema::Tags tags{};  // an empty value: any
  std::string name{};   // or "~GLOBALID"
  // A machine or a volume: all rows that VolumeCare needs to judge it.
  std::string related_to{};
  std::string taken_of{};  // a volume: its snapshots
  std::string prefix{};    // of the name

  bool operator==(const ListFilter&) const = default;
  void fields(Schema& v) {
    v("tenant", tenant);
    v("machine", machine, as::optional);
    v("template", template_name, as::optional);
    v("tags", tags, as::optional | as::tags);
    v("name", name, as::optional | as::local);
    v("relatedTo", related_to, as::optional | as::local);
    v("takenOf", taken_of, as::optional | as::local);
    v("prefix", prefix, as::optional);
  }
};

// For the calls that accept any other member.
struct LenientFilter : ListFilter {
  void fields(Schema& v) {
    ListFilter::fields(v);
    v.allow_unknown();
  }
};

}  // namespace sp::api
