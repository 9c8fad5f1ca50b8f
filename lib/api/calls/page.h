// The calls for the web page (sp-web(7)). Their answers have a bounded size.
#pragma once
#include "api/call.h"

namespace sp::api {

// Which rows of a list a request wants.
struct PageQuery {
  static constexpr size_t rows_max = 1000, match_bytes_max = 1000;
  uint32_t offset = 0, limit = 100;
  std::string match{};
  void fields(Schema& v) {
    v("offset", offset, as::optional | as::range(0, UINT32_MAX));
    v("limit", limit, as::optional | as::range(1, rows_max));
    v("match", match, as::optional);
    v.check(match.size() <= match_bytes_max,
            "match has at most " + std::to_string(match_bytes_max) + " bytes");
  }
};

struct SpVolumesPage {
  static constexpr CallInfo call{"GET", "SpVolumesPage", "Return one page of the volumes.",
                                 needs(Role::viewer, Scope::tenants)};
  PageQuery page{};
  std::string sort{};
  bool descending = false;
  void fields(Schema& v) {
    page.fields(v);
    v("sort", sort, as::optional | as::choice("name size template created state attached"));
    v("descending", descending, as::optional);
  }
};

struct SpVolumeOverview {
  static constexpr CallInfo call{
      "GET", "SpVolumeOverview/{volume}",
      "Return the state, attachments, exports and disks of a volume, and one page of its "
      "snapshots.",
      needs(Role::viewer, Scope::tenants)};
  std::string volume{};
  PageQuery page{};
  void fields(Schema& v) {
    v.path(volume);
    page.fields(v);
  }
};

struct SpCare : PageQuery {
  static constexpr CallInfo call{
      "GET", "SpCare",
      "Return one page of the entities (virtual machines and single volumes) that VolumeCare "
      "protects, with the worst state first; see sp-vcctl(8).",
      needs(Role::viewer)};
};

struct SpCarePoints {
  static constexpr CallInfo call{
      "GET", "SpCarePoints",
      "Return one page of the recovery points of an entity (a virtual machine or single volume).",
      needs(Role::viewer)};
  std::string entity{};
  PageQuery page{};
  void fields(Schema& v) {
    v("entity", entity);
    page.fields(v);
  }
};

struct SpPointHold {
  static constexpr CallInfo call{"POST", "SpPointHold", "Hold a recovery point.",
                                 needs(Role::volumes)};
  std::string entity{}, point{}, reason{};
  void fields(Schema& v) {
    v("entity", entity);
    v("point", point);
    v("reason", reason, as::optional);
  }
};

struct SpSeries {
  static constexpr CallInfo call{"GET", "SpSeries", "Return time series for a chart.",
                                 needs(Role::viewer, Scope::tenants), even_without_quorum};
  static constexpr uint32_t span_max_s = 3 * 366 * 86400, points_max = 3600;
  std::string what{}, of{};
  std::optional<int64_t> to_s{};  // since 1970; none: now
  int64_t span_s = 3600, points = 900;
  void fields(Schema& v) {
    // It is required, but the handler's fault lists the known curves.
    v("what", what, v.reader() ? as::optional : Rule());
    v("of", of, as::optional | as::local);
    v("to", to_s, as::range(1, UINT32_MAX));
    v("seconds", span_s, as::optional | as::range(1, span_max_s));
    v("points", points, as::optional | as::range(2, points_max));
  }
};

}  // namespace sp::api
