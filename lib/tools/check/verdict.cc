#include "tools/check/verdict.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/value.h"

namespace sp::check {

namespace {

constexpr size_t summary_bytes_max = 200, line_bytes_max = 900, details_max = 50;

const char* word_of(Level level) {
  constexpr const char* words[] = {"OK", "UNKNOWN", "WARNING", "CRITICAL", "CRITICAL"};
  return words[static_cast<size_t>(level)];
}

std::string title_of(Level level) {
  return std::string(word_of(level)) + (level == Level::call ? " [SC]" : "");
}

std::string one_line(std::string text, size_t bytes_max) {
  if (text.size() > bytes_max) {
    size_t end = bytes_max;
    while (end > 0 && (static_cast<uint8_t>(text[end]) & 0xc0) == 0x80) --end;
    text = text.substr(0, end) + "...";
  }
  for (char& c : text) {
    if (static_cast<uint8_t>(c) < ' ' || c == 0x7f) c = ' ';
    if (c == '|') c = '/';
  }
  return text;
}

std::vector<Item> worst_first(const Verdict& verdict) {
  std::vector<Item> items = verdict.items;
  std::ranges::stable_sort(items, std::greater(), &Item::level);
  return items;
}

std::string details_of(const Verdict& verdict) {
  const std::vector<Item> items = worst_first(verdict);
  std::string text;
  for (size_t i = 0; i < std::min(items.size(), details_max); ++i)
    text += fmt::format("{} {}: {}\n", title_of(items[i].level), one_line(items[i].code, 40),
                        one_line(items[i].text, line_bytes_max));
  if (items.size() > details_max) text += fmt::format("and {} more\n", items.size() - details_max);
  return text;
}

std::string plugin_text(const Verdict& verdict) {
  std::string text = fmt::format("{} - {}", title_of(verdict.level()), verdict.summary());
  if (!verdict.figures.empty()) text += " |";
  for (const Figure& figure : verdict.figures)
    text +=
        fmt::format(" {}={}{};{};{};0{}", figure.label, figure.value, figure.unit, figure.warning,
                    figure.critical, figure.max.empty() ? "" : ";" + figure.max);
  return text + "\n" + details_of(verdict);
}

std::string json_text(const Verdict& verdict) {
  api::Json json;
  json.begin_object().put("state", word_of(verdict.level()));
  json.put_boolean("sc", verdict.level() == Level::call).put("summary", verdict.summary());
  json.key("findings").begin_array();
  for (const Item& item : worst_first(verdict)) {
    json.begin_object().put("state", word_of(item.level));
    json.put_boolean("sc", item.level == Level::call);
    json.put("code", item.code).put("text", item.text).end_object();
  }
  json.end_array().key("figures").begin_object();
  for (const Figure& figure : verdict.figures) json.key(figure.label).number(figure.value);
  return json.end_object().end_object().take() + "\n";
}

}  // namespace

void Verdict::add(Level level, std::string code, std::string text) {
  items.push_back({level, std::move(code), std::move(text)});
}

Verdict verdict_of(Level level, std::string code, std::string text) {
  Verdict verdict;
  verdict.add(level, std::move(code), std::move(text));
  return verdict;
}

Level Verdict::level() const {
  return items.empty() ? Level::ok : std::ranges::max_element(items, {}, &Item::level)->level;
}

std::string Verdict::summary() const {
  if (level() == Level::ok) return one_line(well, summary_bytes_max);
  if (!unwell.empty()) return one_line(unwell, summary_bytes_max);
  const auto more =
      std::ranges::count_if(items, [](const Item& item) { return item.level != Level::ok; }) - 1;
  return one_line(std::ranges::max_element(items, {}, &Item::level)->text, summary_bytes_max) +
         (more == 0 ? "" : fmt::format(" (and {} more)", more));
}

int Verdict::exit_code() const {
  constexpr int codes[] = {0, exit_unknown, 1, 2, 2};
  return codes[static_cast<size_t>(level())];
}

std::string Verdict::kind() const {
  std::set<std::string> codes;
  for (const Item& item : items)
    if (item.level != Level::ok) codes.insert(one_line(item.code, 40));
  std::string text = title_of(level());
  for (const std::string& code : codes) text += " " + code;
  return text;
}

std::string text_of(const Verdict& verdict, const cli::OutputOptions& output) {
  if (output.format == cli::Format::json) return json_text(verdict);
  if (output.format == cli::Format::table) return plugin_text(verdict);
  cli::Table table({{"state", ""}, {"code", ""}, {"text", ""}});
  table.add({title_of(verdict.level()), std::string("overall"), verdict.summary()});
  for (const Item& item : worst_first(verdict))
    table.add({title_of(item.level), item.code, item.text});
  return table.format(output);
}

std::string mail_of(const Verdict& verdict, const std::string& to, const std::string& where) {
  const Level level = verdict.level();
  std::string subject = fmt::format("{}{} {}: {}", level == Level::call ? "[SC] " : "",
                                    level == Level::ok ? "RESOLVED" : word_of(level),
                                    one_line(where, summary_bytes_max), verdict.summary());
  for (char& c : subject)
    if (static_cast<uint8_t>(c) > 0x7f) c = '?';
  return fmt::format(
      "To: {}\nSubject: {}\nAuto-Submitted: auto-generated\nMIME-Version: 1.0\n"
      "Content-Type: text/plain; charset=UTF-8\nContent-Transfer-Encoding: 8bit\n\n"
      "{} - {}\n\n{}\nThe next mail comes when this changes. See sp-check(8).\n",
      to, subject, title_of(level), verdict.summary(), details_of(verdict));
}

}  // namespace sp::check
