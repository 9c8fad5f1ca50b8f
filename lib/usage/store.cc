#include "usage/store.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "usage/form_post.h"

namespace sp::usage {

namespace {

constexpr double value_max = 0x1p63;

// Calls `take` for each of the words between commas; false as soon as that is.
template <class Take>
bool each_word(std::string_view list, Take take) {
  for (const char *at = list.begin(), *end = at; at < list.end(); at = end + 1) {
    end = std::find(at, list.end(), ',');
    if (!take(at, end)) return false;
    if (end == list.end()) break;
  }
  return true;
}

// {"metric":{...},"values":[...],"timestamps":[...]}. From the end: labels may hold these words.
std::optional<Series> parse_series(std::string_view line, Period minutes) {
  constexpr std::string_view head = R"({"metric":)", middle = R"(,"values":[)";
  constexpr std::string_view last = R"(],"timestamps":[)";
  const size_t times_at = line.rfind(last), values_at = line.rfind(middle, times_at);
  if (!line.starts_with(head) || !line.ends_with("]}") || times_at == line.npos ||
      values_at == line.npos)
    return {};
  auto labels = api::parse_json(line.substr(head.size(), values_at - head.size()));
  if (!labels.ok()) return {};
  Series series{std::move(*labels), {}};
  auto& samples = series.samples;
  const auto times = line.substr(0, line.size() - 2).substr(times_at + last.size());
  const auto values = line.substr(0, times_at).substr(values_at + middle.size());
  const auto take_time = [&](const char* from, const char* to) {
    return std::from_chars(from, to, samples.emplace_back().ms).ptr == to;
  };
  size_t count = 0;
  const auto take_value = [&](const char* from, const char* to) {
    if (count == samples.size()) return false;
    // The mark of a series that has ended is no number.
    double& value = samples[count++].value;
    if (std::from_chars(from, to, value).ptr != to) value = -1;
    return true;
  };
  if (!each_word(times, take_time) || !each_word(values, take_value) || count != samples.size())
    return {};
  std::erase_if(samples, [&](const Sample& sample) {
    const int64_t minute = sample.ms / ms_a_minute;
    const bool usable = sample.value >= 0 && sample.value < value_max;
    return !usable || minute < minutes.begin || minute >= minutes.end;
  });
  return series;
}

}  // namespace

std::string equals(std::string_view label, std::string_view value) {
  return fmt::format("{}={}", label, api::Json().text(value).take());
}

Result<std::string> Store::ask(const char* path, const std::vector<std::string>& selectors,
                               Period minutes) const {
  Form form{{"start", std::to_string(minutes.begin * 60 - 1)},
            {"end", std::to_string(minutes.end * 60)}};
  for (const auto& selector : selectors)
    form.emplace_back("match[]", fmt::format("{{{},{}}}", cluster_, selector));
  auto answer = post_form(server_, path, form, patience_);
  if (answer.ok()) return answer;
  return Error(answer.error().code(),
               fmt::format("the series at {}: {}\nRun this on a server that keeps them; sp-watch "
                           "status says whether they run.",
                           server_.text(), answer.error().message()));
}

Result<api::Value> Store::list(const std::vector<std::string>& selectors, Period minutes) const {
  SP_TRY(const auto text, ask("/api/v1/series", selectors, minutes));
  auto answer = api::parse_json(text, text.size() + 1);
  if (!answer.ok() || (*answer)["data"].array() == nullptr)
    return Error(Code::failed, fmt::format("{} answers with no list of series", server_.text()));
  return answer->take("data");
}

Result<std::vector<Series>> Store::read(const std::vector<std::string>& selectors,
                                        Period minutes) const {
  SP_TRY(const auto text, ask("/api/v1/export", selectors, minutes));
  std::vector<Series> all;
  for (std::string_view rest = text; !rest.empty();) {
    const size_t end = rest.find('\n');
    auto series = end == rest.npos ? std::nullopt : parse_series(rest.substr(0, end), minutes);
    if (!series)
      return Error(Code::failed, fmt::format("{} answers with something else than samples: {}",
                                             server_.text(), rest.substr(0, 200)));
    if (!series->samples.empty()) all.push_back(std::move(*series));
    rest.remove_prefix(end + 1);
  }
  return all;
}

}  // namespace sp::usage
