#include "tools/stats/exposition.h"

#include <fmt/format.h>

#include <charconv>
#include <cmath>

#include "api/value.h"

namespace sp::stats {

namespace {

constexpr std::string_view last_line = "# EOF";

// From behind the opening quote to behind the closing one.
std::optional<std::string> take_quoted(std::string_view& rest) {
  std::string value;
  for (size_t at = 0; at < rest.size(); ++at) {
    if (rest[at] == '"') {
      rest.remove_prefix(at + 1);
      return value;
    }
    const bool is_escaped = rest[at] == '\\' && at + 1 < rest.size();
    if (is_escaped) ++at;
    value += is_escaped && rest[at] == 'n' ? '\n' : rest[at];
  }
  return std::nullopt;
}

std::optional<Sample> parse_line(std::string_view rest) {
  Sample sample;
  sample.name = rest.substr(0, rest.find('{'));
  rest.remove_prefix(sample.name.size());
  while (rest.starts_with('{') || rest.starts_with(',')) {
    const size_t equal = rest.find("=\"");
    if (equal == std::string_view::npos) return std::nullopt;
    const std::string key(rest.substr(1, equal - 1));
    rest.remove_prefix(equal + 2);
    auto value = take_quoted(rest);
    if (!value) return std::nullopt;
    sample.labels[key] = std::move(*value);
  }
  if (!rest.starts_with("} ")) return std::nullopt;
  const char* const end = rest.data() + rest.size();
  const auto [stop, fault] = std::from_chars(rest.data() + 2, end, sample.value);
  if (fault != std::errc() || stop != end || !std::isfinite(sample.value)) return std::nullopt;
  return sample;
}

}  // namespace

Labels Labels::with(std::string_view name, std::string_view value) const {
  Labels more;
  std::string& text = more.text_;
  text.reserve(text_.size() + name.size() + value.size() + 4);
  text.append(text_).append(text_.empty() ? "" : ",").append(name).append("=\"");
  for (const char letter : value) {
    if (letter == '\\' || letter == '"' || letter == '\n') text += '\\';
    text += letter == '\n' ? 'n' : letter;
  }
  text += '"';
  return more;
}

void Samples::line(Metric metric, std::string_view ending, const Labels& labels,
                   std::string_view value) {
  const Description& about = description(metric);
  std::string& lines = lines_[static_cast<size_t>(metric)];
  lines.append(about.name).append(about.type == Type::counter ? "_total" : ending);
  lines.append("{").append(labels.text()).append("} ").append(value).append("\n");
}

void Samples::add(Metric metric, const Labels& labels, double value) {
  line(metric, "", labels, fmt::to_string(value));
}

void Samples::add(Metric metric, const Labels& labels, const meter::Latencies& latencies) {
  const auto& powers = meter::Latencies::powers;
  uint64_t count = 0;
  for (size_t i = 0; i < latencies.buckets.size(); ++i) {
    count += latencies.buckets[i];
    const std::string bound =
        i < powers.size() ? fmt::to_string(std::ldexp(1.0, powers[i]) / 1e6) : "+Inf";
    line(metric, "_bucket", labels.with("le", bound), std::to_string(count));
  }
  line(metric, "_sum", labels, fmt::to_string(static_cast<double>(latencies.sum_ns) / 1e9));
  line(metric, "_count", labels, std::to_string(count));
}

std::string exposition(const std::vector<const Samples*>& all, Dialect dialect) {
  std::string text;
  for (size_t metric = 0; metric < catalogue().size(); ++metric) {
    const Description& about = catalogue()[metric];
    bool is_introduced = false;
    for (const Samples* const samples : all) {
      if (samples->lines(metric).empty()) continue;
      if (!std::exchange(is_introduced, true))
        text +=
            fmt::format("# HELP {0} {1}\n# TYPE {0} {2}\n",
                        dialect == Dialect::prometheus ? series_name(static_cast<Metric>(metric))
                                                       : std::string(about.name),
                        about.help, type_text(about.type));
      text += samples->lines(metric);
    }
  }
  text.append(last_line).append("\n");
  return text;
}

std::string Sample::label(const std::string& key) const {
  const auto found = labels.find(key);
  return found == labels.end() ? "" : found->second;
}

Result<std::vector<Sample>> parse_exposition(std::string_view text) {
  std::vector<Sample> samples;
  for (size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (line == last_line) return samples;
    if (line.starts_with('#')) continue;
    auto sample = parse_line(line);
    if (!sample) return Error(Code::invalid, fmt::format("line {} is no metric", number));
    samples.push_back(std::move(*sample));
  }
  return Error(Code::invalid, "the end of the metrics is missing");
}

std::string samples_json(const std::vector<Sample>& samples) {
  std::string text = "[";
  for (const Sample& sample : samples) {
    api::Json json;
    json.begin_object().put("name", sample.name).key("labels").begin_object();
    for (const auto& [key, value] : sample.labels) json.put(key, value);
    json.end_object().key("value").raw(fmt::to_string(sample.value)).end_object();
    text += (text.size() == 1 ? "\n" : ",\n") + json.take();
  }
  return text + "\n]\n";
}

}  // namespace sp::stats
