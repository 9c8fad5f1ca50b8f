// ListFilter: which volumes or snapshots a list has. A row must fit all that is given. The service
// finds the rows by indexes, so such a list costs what it has. Plain values.
#pragma once
#include "api/schema.h"

namespace sp::api {

struct ListFilter {
  std::optional<std::string> tenant{};  // an empty text: none
  std::string machine{};                // a name as of sp-vcctl(8): "vmid=100"
  std::string template_name{};
  Schema::Tags tags{};  // an empty value: any
  std::string name{};   // or "~GLOBALID"
  // A machine or a volume. All rows that VolumeCare needs to judge it (volumecare/ties.h).
  std::string related_to{};

  bool operator==(const ListFilter&) const = default;
  void fields(Schema& v) {
    v("tenant", tenant);
    v("machine", machine, as::optional);
    v("template", template_name, as::optional);
    v("tags", tags, as::optional | as::tags);
    v("name", name, as::optional | as::local);
    v("relatedTo", related_to, as::optional | as::local);
  }
};

}  // namespace sp::api
