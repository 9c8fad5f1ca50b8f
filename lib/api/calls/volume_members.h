// Members that several calls about volumes, snapshots and templates have.
#pragma once
#include "api/call.h"
#include "cluster/map/io_limits.h"

namespace sp::api {

// Whether a request that is being read has the member, well formed or not.
inline bool is_in_request(Schema& v, std::string_view key) {
  return v.reader() != nullptr && v.reader()->has(key);
}

// Reports missing members before all other faults. Declare these members with the returned rule.
inline Rule report_missing_first(Schema& v, std::initializer_list<std::string_view> keys) {
  if (v.reader() == nullptr) return {};
  for (const std::string_view key : keys) v.reader()->require(key);
  return as::optional;
}

// Reads an object of a Deferred member. The caller adds its own faults, and calls finish().
template <class Message>
Message read_deferred(Fields& faults) {
  Message message{};
  Schema reader(faults);
  message.fields(reader);
  return message;
}

// What happens to the attachments of a volume that is deleted or moved.
inline constexpr Rule on_attached_rule =
    as::optional | as::choice("fail detach detachForce export");

// Chooses a template, by its name or by how it keeps data.
struct TemplateChoice {
  std::string template_name{}, place_all{}, place_tail{}, place_head{};
  uint64_t copies = 0;
  void fields(Schema& v) {
    v("template", template_name, as::optional | as::name(NameKind::template_));
    v("placeAll", place_all, as::optional | as::name(NameKind::placement_group));
    v("placeTail", place_tail, as::optional | as::name(NameKind::placement_group));
    v("placeHead", place_head, as::optional | as::name(NameKind::placement_group));
    v("replication", copies, as::optional | as::range(1, limits::copies_in_rooms));
    bool reuses_server = false;
    v("reuseServer", reuses_server, as::optional);
    v.check(!reuses_server,
            "reuseServer: copies are never put on one server on purpose; leave it out");
  }
  bool operator==(const TemplateChoice&) const = default;
  bool empty() const { return *this == TemplateChoice{}; }
};

struct LimitsWish {
  std::optional<Fields::Limit> iops{}, bandwidth{};  // 0: unlimited
  std::optional<uint32_t> guaranteed_iops{};
  std::optional<std::string> type{};  // "total" or "perGiB"
  std::array<std::optional<Fields::Limit>, map::FineLimits().values.size()> fine{};

  // By the number in map::limit.
  std::optional<Fields::Limit>& operator[](size_t which) {
    if (which >= map::FineLimits::first_limit) return fine[which - map::FineLimits::first_limit];
    return which == map::limit::iops ? iops : bandwidth;
  }
  void fields(Schema& v);
  void pace_fields(Schema& v);    // a move has no fine limits
  void tenant_fields(Schema& v);  // a tenant has no type and no guarantee
  bool has_rates() const;
  bool empty() const { return !has_rates() && !guaranteed_iops && !type; }

  // A limit that is not given stays as before. It is lifted if the type changes. A burst is lifted
  // if it has no effect any more.
  map::Limits on(const map::Limits& before) const;
  map::Rates on_rates(const map::Rates& before) const;
  // Code::invalid if a burst was asked for, and the outcome of on() does not have it.
  Status check_bursts(const map::Limits& after) const;
};

inline constexpr uint64_t delete_date_s_max = uint64_t{1} << 40;

// When a snapshot is deleted automatically.
struct SnapshotExpiry {
  std::optional<int64_t> after_s{}, date_s{};  // 0: never
  std::optional<bool> bind{};                  // with the last volume that is based on it
  void fields(Schema& v) {
    v("deleteAfter", after_s, as::range(0, UINT32_MAX));
    v("targetDeleteDate", date_s, as::range(0, delete_date_s_max));
    v.check(!after_s || !date_s, "deleteAfter and targetDeleteDate exclude each other");
    v("bind", bind);
  }
};

inline void deletion_fields(Schema& v, std::string& subject, bool& now, std::string& on_attached) {
  v.path(subject);
  v("now", now, as::optional | as::permanent);
  v("onAttached", on_attached, on_attached_rule);
}

}  // namespace sp::api
