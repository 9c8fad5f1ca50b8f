// SpSeries: curves by name. Nothing that a client has written gets into a query: only numbers, and
// the id of a volume that the map has.
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <set>

#include "api/client.h"
#include "mgmt/calls/live_series.h"
#include "mgmt/calls/page.h"
#include "mgmt/calls/series_fetch.h"
#include "platform/base/units.h"

namespace sp::mgmt {

namespace {

constexpr int64_t day_s = 86400, seconds_kept_s = 7 * day_s;
constexpr size_t curve_lines_max = 12;
constexpr std::string_view slowest_curve = "volumes.slowest";
// Of the searches for the slowest volumes, which look at all of them.
constexpr size_t slowest_last_steps = 4, slowest_peak_steps = 12;
constexpr uint64_t slowest_samples_max = 1'000'000;  // of one metric, in the series of seconds

// In MetricsQL. `@` is what selects the cluster and the subject, with the window of one step. Each
// series of the result has the name of its line as the label `line`, or the `id` of a volume.
struct Curve {
  std::string_view name, unit, query;
};
constexpr Curve curves[] = {
    {"cluster.iops", "ops",
     R"(label_move(sum(rate(sp_client_latency_seconds_count@)) by (op), "op", "line"))"},
    {"cluster.bytes", "bytes/s",
     R"((label_set(sum(rate(sp_client_read_bytes_total@)), "line", "read"),
         label_set(sum(rate(sp_client_write_bytes_total@)), "line", "write")))"},
    {"cluster.latency", "seconds",
     R"(label_move(sum(rate(sp_client_latency_seconds_sum@)) by (op) /
                   sum(rate(sp_client_latency_seconds_count@)) by (op), "op", "line"))"},
    {"cluster.routes", "share",
     R"((label_set(sum(rate(sp_client_local_reads_total@)) /
                   sum(rate(sp_client_read_pieces_total@)), "line", "local reads"),
         label_set((sum(rate(sp_client_local_reads_refused_total@)) +
                    sum(rate(sp_client_local_reads_overdue_total@))) /
                   sum(rate(sp_client_read_pieces_total@)), "line", "refusals"),
         label_set(sum(rate(sp_client_direct_writes_total@)) /
                   sum(rate(sp_client_write_pieces_total@)), "line", "direct writes")))"},
    {"cluster.shared", "bytes/s",
     R"(label_set(sum(rate(sp_shared_memory_sent_bytes_total@)), "line", "sent"))"},
    {"cluster.space", "bytes",
     R"((label_set(max(last_over_time(sp_cluster_used_bytes@)), "line", "used"),
         label_set(max(last_over_time(sp_cluster_capacity_bytes@)), "line", "capacity")))"},
    {"volume.iops", "ops",
     R"((label_set(sum(rate(sp_volume_read_ops_total@)), "line", "read"),
         label_set(sum(rate(sp_volume_write_ops_total@)), "line", "write")))"},
    {"volume.bytes", "bytes/s",
     R"((label_set(sum(rate(sp_volume_read_bytes_total@)), "line", "read"),
         label_set(sum(rate(sp_volume_write_bytes_total@)), "line", "write")))"},
    {"volume.latency", "seconds",
     R"((label_set(sum(rate(sp_volume_read_seconds_total@)) /
                   sum(rate(sp_volume_read_ops_total@)), "line", "read"),
         label_set(sum(rate(sp_volume_write_seconds_total@)) /
                   sum(rate(sp_volume_write_ops_total@)), "line", "write")))"},
    {"volume.routes", "share",
     R"((label_set(sum(rate(sp_volume_local_reads_total@)) /
                   sum(rate(sp_volume_read_pieces_total@)), "line", "local reads"),
         label_set((sum(rate(sp_volume_local_reads_refused_total@)) +
                    sum(rate(sp_volume_local_reads_overdue_total@))) /
                   sum(rate(sp_volume_read_pieces_total@)), "line", "refusals"),
         label_set(sum(rate(sp_volume_direct_writes_total@)) /
                   sum(rate(sp_volume_write_pieces_total@)), "line", "direct writes")))"},
    {"volume.limits", "share",
     R"(label_set(clamp_max(sum(rate(sp_volume_limit_wait_seconds_total@)) /
                            (sum(rate(sp_volume_read_seconds_total@)) +
                             sum(rate(sp_volume_write_seconds_total@))), 1), "line", "waiting"))"},
    // Operations that hang have no latency yet: their age stands for it. Each sum is of one rate,
    // which the series add up as they read.
    {slowest_curve, "seconds",
     R"(max((label_set(
          (sum(rate(sp_volume_read_seconds_total@)) by (id) +
           sum(rate(sp_volume_write_seconds_total@)) by (id)) /
          (sum(rate(sp_volume_read_ops_total@)) by (id) +
           sum(rate(sp_volume_write_ops_total@)) by (id)), "of", "ended"),
          max(max_over_time(sp_volume_oldest_request_seconds@)) by (id) > 1)) by (id))"},
    {"disk.iops", "ops",
     R"((label_set(sum(rate(sp_disk_read_ops_total@)), "line", "read"),
         label_set(sum(rate(sp_disk_write_ops_total@)), "line", "write")))"},
    {"disk.bytes", "bytes/s",
     R"((label_set(sum(rate(sp_disk_read_bytes_total@)), "line", "read"),
         label_set(sum(rate(sp_disk_write_bytes_total@)), "line", "write")))"},
    {"disk.latency", "seconds",
     R"(label_set(sum(rate(sp_disk_latency_seconds_sum@)) /
                  sum(rate(sp_disk_latency_seconds_count@)), "line", "mean"))"},
    {"disk.space", "bytes",
     R"((label_set(max(last_over_time(sp_disk_used_bytes@)), "line", "used"),
         label_set(max(last_over_time(sp_disk_capacity_bytes@)), "line", "capacity")))"},
};

struct CurveWish {
  const Curve* curve = nullptr;
  std::string selector;
  int64_t from_s = 0, step_s = 0;
  size_t count = 0;
  io::Address address;
  std::string_view top{};  // a function that picks four lines; empty: all are wanted
  std::string subject{};   // the global id of a volume, or the number of a disk
};

Status select_subject(Context& context, CurveWish& wish, const std::string& of) {
  const map::Map& map = context.map();
  const std::string_view curve = wish.curve->name;
  wish.selector = "cluster=" + Json().text(map.cluster.name).take();
  if (curve.starts_with("volume.")) {
    SP_TRY(const map::Volume* const volume, context.volume(of));
    wish.subject = global_id(map, volume->id);
    wish.selector += fmt::format(R"(,id="{}")", wish.subject);
  } else if (curve.starts_with("disk.")) {
    const auto disk = parse_number(of, UINT16_MAX);
    if (!disk.ok()) return Error(Code::invalid, "of must be the number of a disk");
    wish.subject = std::to_string(*disk);
    wish.selector += fmt::format(R"(,disk="{}")", wish.subject);
  } else if (!of.empty()) {
    return Error(Code::invalid, fmt::format("{} takes no member 'of'", curve));
  }
  return {};
}

Result<CurveWish> read_curve_wish(Context& context, const SpSeries& request, Fields& faults) {
  const int64_t now_s = context.host().clock.wall_ms() / 1000;
  const int64_t to_s = request.to_s.value_or(now_s), span_s = request.span_s;
  CurveWish wish{.curve = std::ranges::find(curves, request.what, &Curve::name)};
  if (wish.curve == std::end(curves)) {
    std::vector<std::string_view> known;
    for (const Curve& curve : curves) known.push_back(curve.name);
    faults.fault(fmt::format("what must be one of {}", fmt::join(known, ", ")));
  }
  SP_CHECK(faults.finish());
  SP_CHECK(select_subject(context, wish, request.of));
  wish.step_s = (span_s + request.points - 1) / request.points;
  const bool fine = wish.step_s < 60 && to_s - span_s >= now_s - seconds_kept_s;
  if (!fine) wish.step_s = (wish.step_s + 59) / 60 * 60;
  // On whole steps, so that a curve keeps its shape while time goes on. The last step is under way.
  wish.count = static_cast<size_t>((span_s + wish.step_s - 1) / wish.step_s);
  const int64_t last_s = (to_s + wish.step_s - 1) / wish.step_s * wish.step_s;
  wish.from_s = last_s - static_cast<int64_t>(wish.count - 1) * wish.step_s;
  const SeriesPlaces& places = context.core().options.series;
  wish.address = fine ? places.second : places.minute;
  return wish;
}

std::string curve_target(const CurveWish& wish) {
  // Scrapes are not exactly a step apart: a window of one alone would be empty now and then.
  const int64_t window_s = wish.step_s == 1 || wish.step_s == 60 ? 2 * wish.step_s : wish.step_s;
  std::string query;
  for (const char c : wish.curve->query)
    if (c == '@')
      query += fmt::format("{{{}}}[{}s]", wish.selector, window_s);
    else if (c != ' ' || !query.ends_with(' '))
      query += c;
  if (!wish.top.empty()) query = fmt::format("{}(4, {})", wish.top, query);
  return fmt::format("/api/v1/query_range?nocache=1&timeout={}s&start={}&end={}&step={}&query={}",
                     series_patience.count(), wish.from_s,
                     wish.from_s + static_cast<int64_t>(wish.count - 1) * wish.step_s, wish.step_s,
                     path_part(query));
}

void put_curve_values(Json& json, Context& context, std::string name,
                      const std::vector<double>& values) {
  if (name.starts_with('~'))
    if (const auto volume = context.volume(name); volume.ok())
      name = shown_name(context.map(), **volume);
  json.begin_object().put("name", name).key("values").begin_array();
  for (const double value : values)
    std::isfinite(value) ? json.raw(fmt::format("{:.6g}", value)) : json.null();
  json.end_array().end_object();
}

void put_curve_line(Json& json, Context& context, const CurveWish& wish, const Value& line) {
  std::vector<double> values(wish.count, NAN);
  for (const Value& pair : line["values"].elements()) {
    if (pair.elements().size() != 2) continue;
    const int64_t time_s = pair.elements()[0].integer_or_zero();
    const std::string text = pair.elements()[1].text_or_empty();
    if (time_s < wish.from_s || time_s > int64_t{UINT32_MAX}) continue;
    if (const auto at = static_cast<size_t>((time_s - wish.from_s) / wish.step_s); at < wish.count)
      std::from_chars(text.data(), text.data() + text.size(), values[at]);
  }
  const std::string name = line["metric"]["line"].text_or_empty();
  put_curve_values(json, context, name.empty() ? "~" + line["metric"]["id"].text_or_empty() : name,
                   values);
}

void put_live_curve(Json& json, Context& context, const CurveWish& wish) {
  const LiveSeries& live = context.core().shared<LiveSeries>();
  if (!live.curve) return;
  const meter::LiveCurve curve = live.curve(std::string(wish.curve->name), wish.subject);
  json.key("live")
      .begin_object()
      .put("unit", wish.curve->unit)
      .put_number("count", meter::LiveCurve::steps);
  json.key("from").number(curve.from_s).key("step").number(meter::LiveCurve::step_s);
  if (!context.caller().is_confined()) json.key("silent").raw(encode(curve.silent));
  json.key("lines").begin_array();
  for (const auto& [name, values] : curve.lines) put_curve_values(json, context, name, values);
  json.end_array().end_object();
}

Task<Result<Value>> fetch_curve_lines(Core& core, CurveWish wish) {
  SP_AWAIT(const std::string body, fetch_series(core, wish.address, curve_target(wish)));
  auto answer = parse_json(body, series_bytes_max);
  if (!answer.ok()) co_return Error(Code::invalid, "the answer is not JSON");
  if ((*answer)["status"].text_or_empty() != "success")
    co_return Error(Code::failed, "they say: " + (*answer)["error"].text_or_empty().substr(0, 300));
  co_return std::move(answer).value().take("data").take("result");
}

// That there are no series is no fault of the request.
std::string curve_json(Context& context, const CurveWish& wish, const Result<Value>& lines) {
  Json json;
  json.begin_object().put("unit", wish.curve->unit).put_number("count", wish.count);
  json.key("from").number(wish.from_s).key("step").number(wish.step_s);
  json.put("missing",
           lines.ok() ? ""
                      : fmt::format("node {} has asked the series at {}: {}", context.self().node,
                                    wish.address.text(), lines.error().message()));
  json.key("lines").begin_array();
  for (size_t i = 0; lines.ok() && i < std::min(lines->elements().size(), curve_lines_max); ++i)
    put_curve_line(json, context, wish, lines->elements()[i]);
  json.end_array();
  if (!lines.ok() && lines.error().code() == Code::unreachable) put_live_curve(json, context, wish);
  return json.end_object().take();
}

CurveWish last_steps_of(CurveWish wish, size_t count) {
  count = std::min(count, wish.count);
  wish.from_s += static_cast<int64_t>(wish.count - count) * wish.step_s;
  wish.count = count;
  return wish;
}

// Of many volumes: a few long steps, in the series of minutes.
CurveWish peak_search(Context& context, CurveWish wish) {
  wish.top = "topk_max";
  const int64_t span_s = static_cast<int64_t>(wish.count) * wish.step_s;
  const uint64_t volumes = context.map().volumes.size();
  if (volumes * static_cast<uint64_t>(span_s) <= slowest_samples_max) return wish;
  const int64_t last_s = wish.from_s + span_s - wish.step_s;
  wish.step_s = (span_s / static_cast<int64_t>(slowest_peak_steps) / 60 + 1) * 60;
  wish.count = static_cast<size_t>((span_s + wish.step_s - 1) / wish.step_s);
  wish.from_s = last_s - static_cast<int64_t>(wish.count - 1) * wish.step_s;
  if (const io::Address& minute = context.core().options.series.minute; minute.port != 0)
    wish.address = minute;
  return wish;
}

// Ids come from the series and go into a query: only those of the right letters are taken.
void add_slow_ids(std::set<std::string>& ids, const Value& lines) {
  for (const Value& line : lines.elements()) {
    const std::string id = line["metric"]["id"].text_or_empty();
    const bool is_id = !id.empty() && id.size() <= 64 &&
                       id.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.") == id.npos;
    if (is_id && ids.size() < curve_lines_max) ids.insert(id);
  }
}

// Those that are slowest at the end, and those with the highest peaks. Only these get all points.
Task<Result<Value>> fetch_slowest_lines(Context& context, CurveWish wish) {
  CurveWish end = last_steps_of(wish, slowest_last_steps);
  end.top = "topk_last";
  SP_AWAIT(const Value at_end, fetch_curve_lines(context.core(), end));
  SP_AWAIT_VALUE(const auto peaks, fetch_curve_lines(context.core(), peak_search(context, wish)));
  std::set<std::string> ids;
  add_slow_ids(ids, at_end);
  if (peaks.ok()) add_slow_ids(ids, *peaks);
  if (ids.empty()) co_return peaks.ok() ? Result<Value>(Value()) : peaks;
  std::string pattern;
  for (const char c : fmt::format("{}", fmt::join(ids, "|")))
    pattern += c == '.' ? std::string("[.]") : std::string(1, c);
  wish.selector += fmt::format(R"(,id=~"{}")", pattern);
  SP_AWAIT_RETURN(fetch_curve_lines(context.core(), wish));
}

struct OpenCurves {
  size_t count = 0;
};

Reply series(Context& context, SpSeries request, Fields& faults) {
  if (context.caller().is_confined() && !request.what.starts_with("volume."))
    co_return error_named(names::forbidden, "a tenant gets only the series of its own volumes");
  SP_CO_TRY(const CurveWish wish, read_curve_wish(context, request, faults));
  if (wish.address.port == 0)
    co_return curve_json(context, wish, Error(Code::unreachable, "there are none"));
  size_t& open = context.core().shared<OpenCurves>().count;
  if (open >= series_fetches_max)
    co_return error_named(names::busy,
                          fmt::format("{} curves are being made: try again", series_fetches_max));
  ++open;
  const io::AtExit leave([&open] { --open; });
  auto lines = request.what == slowest_curve ? fetch_slowest_lines(context, wish)
                                             : fetch_curve_lines(context.core(), wish);
  co_await lines;
  co_return curve_json(context, wish, lines.value());
}

}  // namespace

CallRows page_series_calls() { return {series}; }

}  // namespace sp::mgmt
