#include "tools/stats/top.h"

#include <algorithm>
#include <cmath>

namespace sp::stats {

namespace {

// Counters are per second.
struct Busy {
  std::string name;
  double reads = 0, writes = 0, bytes_read = 0, bytes_written = 0;
  double ended = 0, seconds = 0;  // of the operations whose time is known
  double open = 0, oldest_s = 0, cpu_s = 0;
  // Of a server, `local_reads` are those that it has answered as a copy.
  double read_pieces = 0, local_reads = 0, refused = 0, write_pieces = 0, direct_writes = 0;
  std::map<std::string, double> shared_paths;  // by service
  std::string tenant, machine;
  double limited_s = 0;                      // the part of `seconds` that was spent on waiting
  std::map<std::string, double> waited_for;  // the same, by limit
  double limited_share() const {
    return limited_s > 0 ? limited_s / std::max(seconds, limited_s) : 0;
  }
  double latency_s() const { return ended > 0 ? seconds / ended : 0; }
};

// A series, and the figure of a row that it adds to.
struct Feed {
  std::string series;
  double Busy::*into;
  std::string_view op{};  // only with this label
};

struct TopView {
  std::string_view name;
  const char* label;  // that tells the rows of a node apart
  cli::Column column;
  std::vector<Feed> feeds;
};

// Empty: the view has no columns about routes.
std::vector<Feed> route_feeds(std::string_view view) {
  if (view == "disks") return {};
  if (view == "servers") {
    return {{"sp_server_read_ops_total", &Busy::read_pieces},
            {"sp_server_copy_reads_total", &Busy::local_reads},
            {"sp_server_copy_reads_refused_total", &Busy::refused},
            {"sp_server_write_ops_total", &Busy::write_pieces},
            {"sp_server_direct_writes_total", &Busy::direct_writes}};
  }
  const std::string prefix = view == "volumes" ? "sp_volume_" : "sp_client_";
  return {{prefix + "read_pieces_total", &Busy::read_pieces},
          {prefix + "local_reads_total", &Busy::local_reads},
          {prefix + "local_reads_refused_total", &Busy::refused},
          {prefix + "local_reads_overdue_total", &Busy::refused},
          {prefix + "write_pieces_total", &Busy::write_pieces},
          {prefix + "direct_writes_total", &Busy::direct_writes}};
}

const TopView& view_named(const std::string& name) {
  static const TopView views[] = {{"volumes",
                                   "id",
                                   {"volume", "VOLUME"},
                                   {{"sp_volume_read_ops_total", &Busy::reads},
                                    {"sp_volume_write_ops_total", &Busy::writes},
                                    {"sp_volume_read_ops_total", &Busy::ended},
                                    {"sp_volume_write_ops_total", &Busy::ended},
                                    {"sp_volume_read_bytes_total", &Busy::bytes_read},
                                    {"sp_volume_write_bytes_total", &Busy::bytes_written},
                                    {"sp_volume_read_seconds_total", &Busy::seconds},
                                    {"sp_volume_write_seconds_total", &Busy::seconds},
                                    {"sp_volume_limit_wait_seconds_total", &Busy::limited_s},
                                    {"sp_volume_inflight", &Busy::open},
                                    {"sp_volume_oldest_request_seconds", &Busy::oldest_s}}},
                                  {"disks",
                                   "disk",
                                   {"disk", "DISK"},
                                   {{"sp_disk_read_ops_total", &Busy::reads},
                                    {"sp_disk_write_ops_total", &Busy::writes},
                                    {"sp_disk_read_bytes_total", &Busy::bytes_read},
                                    {"sp_disk_write_bytes_total", &Busy::bytes_written},
                                    {"sp_disk_latency_seconds_count", &Busy::ended},
                                    {"sp_disk_latency_seconds_sum", &Busy::seconds},
                                    {"sp_disk_inflight", &Busy::open},
                                    {"sp_disk_oldest_request_seconds", &Busy::oldest_s}}},
                                  {"servers",
                                   "service",
                                   {"server", "SERVER"},
                                   {{"sp_server_read_ops_total", &Busy::reads},
                                    {"sp_server_write_ops_total", &Busy::writes},
                                    {"sp_disk_read_bytes_total", &Busy::bytes_read},
                                    {"sp_disk_write_bytes_total", &Busy::bytes_written},
                                    {"sp_disk_latency_seconds_count", &Busy::ended},
                                    {"sp_disk_latency_seconds_sum", &Busy::seconds},
                                    {"sp_disk_inflight", &Busy::open},
                                    {"sp_disk_oldest_request_seconds", &Busy::oldest_s},
                                    {"sp_service_cpu_seconds_total", &Busy::cpu_s}}},
                                  {"nodes",
                                   "node",
                                   {},
                                   {{"sp_client_latency_seconds_count", &Busy::reads, "read"},
                                    {"sp_client_latency_seconds_count", &Busy::writes, "write"},
                                    {"sp_client_read_bytes_total", &Busy::bytes_read},
                                    {"sp_client_write_bytes_total", &Busy::bytes_written},
                                    {"sp_client_latency_seconds_count", &Busy::ended},
                                    {"sp_client_latency_seconds_sum", &Busy::seconds},
                                    {"sp_volume_inflight", &Busy::open},
                                    {"sp_client_oldest_request_seconds", &Busy::oldest_s},
                                    {"sp_service_cpu_seconds_total", &Busy::cpu_s}}}};
  const auto* const found = std::ranges::find(views, name, &TopView::name);
  SP_ASSERT(found != std::end(views));
  return *found;
}

// By the label of the view.
std::map<std::string, Busy> rows_of(const Interval& node, const TopView& view) {
  const auto is_fed = [&](const Sample& sample) {
    return std::ranges::count(view.feeds, sample.name, &Feed::series) > 0;
  };
  std::map<std::pair<std::string, std::map<std::string, std::string>>, double> before;
  std::map<std::string, bool> had_answered;
  for (const Sample& sample : node.before) {
    if (is_fed(sample)) before[{sample.name, sample.labels}] = sample.value;
    if (sample.name == "sp_service_up") had_answered[sample.label("service")] = sample.value != 0;
  }
  std::map<std::string, double> shared_paths;
  for (const Sample& sample : node.after)
    if (sample.name == "sp_shared_memory_paths")
      shared_paths[sample.label("service")] = sample.value;
  std::map<std::string, Busy> rows;
  for (const Sample& sample : node.after) {
    if (view.name == "volumes" && sample.name == "sp_volume_open")
      rows[sample.label("id")].name = sample.label("name");
    if (view.name == "volumes" && sample.name == "sp_volume_owner") {
      rows[sample.label("id")].tenant = sample.label("tenant");
      rows[sample.label("id")].machine = sample.label("machine");
    }
    if (!is_fed(sample)) continue;
    const std::string service = sample.label("service");
    if (view.name == "servers" && !service.starts_with("server")) continue;
    Busy& row = rows[sample.label(view.label)];
    const double earlier = before[{sample.name, sample.labels}];
    // Nobody knows how much of its counters is of this interval.
    const bool was_silent = !had_answered.try_emplace(service, true).first->second;
    const double rise = was_silent ? 0 : sample.value - (sample.value < earlier ? 0 : earlier);
    for (const Feed& feed : view.feeds) {
      if (feed.series != sample.name || (!feed.op.empty() && feed.op != sample.label("op")))
        continue;
      if (feed.into == &Busy::read_pieces) row.shared_paths[service] = shared_paths[service];
      if (feed.into == &Busy::limited_s && rise > 0)
        row.waited_for[(sample.label("of") == "tenant" ? "tenant:" : "") + sample.label("limit")] +=
            rise;
      if (feed.into == &Busy::oldest_s)
        row.oldest_s = std::max(row.oldest_s, sample.value);
      else
        row.*feed.into += feed.into == &Busy::open ? sample.value : rise / node.seconds;
    }
  }
  return rows;
}

// What has not ended for long is slower than anything that has.
double rank_of(const Busy& row, const std::string& sort) {
  if (sort == "latency") return std::max(row.latency_s(), row.oldest_s);
  if (sort == "limited") return row.limited_share();
  return sort == "bytes" ? row.bytes_read + row.bytes_written : row.reads + row.writes;
}

uint64_t whole(double value) { return static_cast<uint64_t>(std::llround(std::max(value, 0.0))); }

void add_route_cells(std::vector<cli::Cell>& cells, const Busy& row) {
  const auto percent = [](double part, double all) {
    return whole(all > 0 ? 100 * std::min(part / all, 1.0) : 0);
  };
  double paths = 0;
  for (const auto& [service, count] : row.shared_paths) paths += count;
  cells.insert(cells.end(), {percent(row.local_reads, row.read_pieces), whole(row.refused),
                             percent(row.direct_writes, row.write_pieces), whole(paths)});
}

void add_limit_cells(std::vector<cli::Cell>& cells, const Busy& row) {
  const auto or_none = [](const std::string& text) { return text.empty() ? "-" : text; };
  const auto longest =
      std::ranges::max_element(row.waited_for, {}, [](const auto& one) { return one.second; });
  cells.insert(cells.end(),
               {or_none(row.tenant), or_none(row.machine), whole(100 * row.limited_share()),
                or_none(longest == row.waited_for.end() ? "" : longest->first)});
}

// With the feeds of its routes.
TopView whole_view(const std::string& name) {
  if (name == "threads")
    return {"threads", "thread", {}, {{"sp_client_thread_cpu_seconds_total", &Busy::cpu_s}}};
  TopView view = view_named(name);
  for (const Feed& feed : route_feeds(view.name)) view.feeds.push_back(feed);
  return view;
}

cli::Table thread_table(const std::vector<Interval>& nodes, size_t rows_max) {
  const TopView view = whole_view("threads");
  const auto number = [](const std::string& text) {
    return whole(std::strtod(text.c_str(), nullptr));
  };
  std::multimap<double, std::vector<cli::Cell>, std::greater<>> ranked;
  for (const Interval& node : nodes) {
    for (const auto& [thread, row] : rows_of(node, view)) {
      const uint64_t id = number(node.after.front().label("node"));
      ranked.insert({row.cpu_s, {number(thread), id, whole(row.cpu_s * 100)}});
    }
  }
  cli::Table table({{"thread", "THREAD"}, {"node", "NODE"}, {"cpuPercent", "CPU_%"}});
  for (auto& [rank, cells] : ranked)
    if (table.rows() < rows_max) table.add(std::move(cells));
  return table;
}

}  // namespace

cli::Table top_table(const std::vector<Interval>& nodes, const TopChoice& choice) {
  if (choice.view == "threads") return thread_table(nodes, choice.rows_max);
  const TopView view = whole_view(choice.view);
  const bool has_names = !view.column.key.empty();
  const bool has_cpu = std::ranges::count(view.feeds, &Busy::cpu_s, &Feed::into) > 0;
  const bool has_routes = !route_feeds(view.name).empty();
  std::multimap<double, std::vector<cli::Cell>, std::greater<>> ranked;
  for (const Interval& node : nodes) {
    if (node.after.empty()) continue;
    const std::string id = node.after.front().label("node");
    for (const auto& [key, row] : rows_of(node, view)) {
      const bool is_closed = view.name == "volumes" && row.name.empty();
      if (is_closed && row.ended == 0) continue;
      std::vector<cli::Cell> cells;
      if (has_names) cells.emplace_back(is_closed ? "~" + key : row.name.empty() ? key : row.name);
      cells.insert(cells.end(),
                   {whole(std::strtod(id.c_str(), nullptr)), whole(row.reads), whole(row.writes),
                    cli::Bytes64{whole(row.bytes_read)}, cli::Bytes64{whole(row.bytes_written)},
                    whole(row.latency_s() * 1e6), whole(row.open), whole(row.oldest_s * 1e3)});
      if (has_cpu) cells.emplace_back(whole(row.cpu_s * 100));
      if (has_routes) add_route_cells(cells, row);
      if (view.name == "volumes") add_limit_cells(cells, row);
      ranked.emplace(rank_of(row, choice.sort), std::move(cells));
    }
  }
  std::vector<cli::Column> columns{
      {"node", "NODE"},        {"reads", "READS/S"},        {"writes", "WRITES/S"},
      {"readBytes", "READ/S"}, {"writeBytes", "WRITTEN/S"}, {"latencyUs", "LATENCY_US"},
      {"inflight", "OPEN"},    {"oldestMs", "OLDEST_MS"}};
  if (has_names) columns.insert(columns.begin(), view.column);
  if (has_cpu) columns.push_back({"cpuPercent", "CPU_%"});
  if (has_routes) {
    columns.push_back(view.name == "servers" ? cli::Column{"copyPercent", "COPY_%"}
                                             : cli::Column{"localPercent", "LOCAL_%"});
    columns.insert(
        columns.end(),
        {{"refused", "REFUSED/S"}, {"directPercent", "DIRECT_%"}, {"sharedMemoryPaths", "SHM"}});
  }
  if (view.name == "volumes")
    columns.insert(columns.end(), {{"tenant", "TENANT"},
                                   {"machine", "MACHINE"},
                                   {"limitedPercent", "LIMITED_%"},
                                   {"limitedBy", "LIMITED_BY"}});
  cli::Table table(std::move(columns));
  for (auto& [rank, cells] : ranked)
    if (table.rows() < choice.rows_max) table.add(std::move(cells));
  return table;
}

std::set<std::string> series_of(const TopChoice& choice) {
  std::set<std::string> names{"sp_service_up", "sp_shared_memory_paths"};
  if (choice.view == "volumes") names.insert({"sp_volume_open", "sp_volume_owner"});
  for (const Feed& feed : whole_view(choice.view).feeds) names.insert(feed.series);
  return names;
}

std::vector<std::string> silent_services(const std::vector<Sample>& samples) {
  std::vector<std::string> texts;
  for (const Sample& sample : samples)
    if (sample.name == "sp_service_up" && sample.value == 0)
      texts.push_back(sample.label("service") + " on node " + sample.label("node") +
                      " does not answer");
  return texts;
}

}  // namespace sp::stats
