#include "backup/volumecare/sections.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "platform/base/text.h"
#include "platform/base/units.h"

namespace sp::care {

namespace {

constexpr std::string_view blanks = " \t";
constexpr int64_t duration_s_max = 100ll * 366 * 86400;

bool is_control(char c) { return (static_cast<unsigned char>(c) < ' ' && c != '\t') || c == 0x7f; }

bool is_name_character(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' ||
         c == '-';
}

std::string_view trimmed(std::string_view text) {
  const size_t first = text.find_first_not_of(blanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(blanks) - first + 1);
}

std::string_view take_line(std::string_view& text) {
  const size_t end = std::min(text.find_first_of("\r\n"), text.size());
  const std::string_view line = text.substr(0, end);
  text.remove_prefix(std::min(text.size(), end + (text.substr(end, 2) == "\r\n" ? 2 : 1)));
  return line;
}

std::string_view without_comment(std::string_view line) {
  line = trimmed(line);
  if (line.starts_with(';') || line.starts_with('#')) return {};
  // A value may begin with '#', as names of volumes may.
  const size_t equals = line.starts_with('[') ? std::string_view::npos : line.find('=');
  size_t from = equals == std::string_view::npos ? 0 : line.find_first_not_of(blanks, equals + 1);
  // The API stores the name of a cluster as it is given, such as "dc #2".
  if (trimmed(line.substr(0, equals)) == "cluster")
    return trimmed(line.substr(
        0, std::min({line.find(" ;"), line.find("\t;"), line.find(" # "), line.find("\t#")})));
  if (from < line.size() && line.substr(from).starts_with("# ")) from = equals;
  return trimmed(line.substr(0, std::min({line.find(" ;"), line.find("\t;"), line.find(" #", from),
                                          line.find("\t#", from)})));
}

// Editors and web pages put such characters in the place of blanks. Empty: the line has none.
std::string unseen_character_in(std::string_view line) {
  static constexpr std::pair<std::string_view, const char*> unseen[] = {
      {"\u00a0", "a no-break space (U+00A0)"},   {"\u00ad", "a soft hyphen (U+00AD)"},
      {"\u2002", "an en space (U+2002)"},        {"\u2003", "an em space (U+2003)"},
      {"\u2007", "a figure space (U+2007)"},     {"\u2009", "a thin space (U+2009)"},
      {"\u200b", "a zero-width space (U+200B)"}, {"\u202f", "a narrow no-break space (U+202F)"},
      {"\u2060", "a word joiner (U+2060)"},      {"\u3000", "an ideographic space (U+3000)"},
      {"\ufeff", "a byte order mark (U+FEFF)"}};
  for (const auto& [bytes, name] : unseen)
    if (line.find(bytes) != std::string_view::npos)
      return fmt::format("the line has {}: delete it, or type a plain space", name);
  return "";
}

class SectionParser {
 public:
  explicit SectionParser(Faults& faults) : faults_(faults) {}

  void read(std::string_view line) {
    ++line_;
    line = without_comment(line);
    if (line.empty()) return;
    if (std::string unseen = unseen_character_in(line); !unseen.empty())
      faults_.suspect(line_, std::move(unseen));
    if (std::any_of(line.begin(), line.end(), is_control))
      return faults_.add(line_, "the line has a control character: save the file as plain text");
    line.starts_with('[') ? open(line) : put(line);
  }
  std::vector<Section> take() { return std::move(sections_); }

 private:
  void open(std::string_view line) {
    skipping_ = true;
    keys_.clear();
    const std::string_view inner = line.substr(1, line.size() - 2);
    const size_t colon = std::min(inner.find(':'), inner.size());
    Section section{.kind = std::string(trimmed(inner.substr(0, colon))), .line = line_};
    if (colon < inner.size()) section.name = trimmed(inner.substr(colon + 1));
    if (!line.ends_with(']') || !is_plain_name(section.kind) ||
        (colon < inner.size() && section.name.empty()) ||
        section.name.find_first_of("[]; \t") != std::string::npos)
      return faults_.add(line_,
                         fmt::format("{} opens no section: write [kind:name]", in_quotes(line)));
    const auto [first, is_new] = titles_.emplace(section.title(), line_);
    if (!is_new)
      return faults_.add(line_, fmt::format("{} is in line {} already: put the two together",
                                            in_quotes(first->first), first->second));
    sections_.push_back(std::move(section));
    skipping_ = false;
  }

  void put(std::string_view line) {
    const size_t equals = line.find('=');
    const std::string_view key = trimmed(line.substr(0, equals));
    const auto fits = [](char c) { return is_name_character(c) || c == '.'; };
    if (equals == std::string_view::npos || key.empty() ||
        !std::all_of(key.begin(), key.end(), fits))
      return faults_.add(line_, fmt::format("{} is not 'key = value'", in_quotes(line)));
    if (skipping_) return;
    if (sections_.empty())
      return faults_.add(line_,
                         fmt::format("{} stands before the first [section]", in_quotes(key)));
    const auto [first, is_new] = keys_.emplace(key, line_);
    if (!is_new)
      return faults_.add(line_, fmt::format("{} is in line {} already: keep one of the two",
                                            in_quotes(key), first->second));
    const std::string_view value = trimmed(line.substr(equals + 1));
    if (value.starts_with(';'))
      return faults_.add(line_, fmt::format("the value of {} begins with ';'", in_quotes(key)));
    sections_.back().entries.push_back({std::string(key), std::string(value), line_});
  }

  Faults& faults_;
  std::vector<Section> sections_;
  std::map<std::string, uint32_t> titles_, keys_;  // with their lines
  uint32_t line_ = 0;
  bool skipping_ = false;  // the keys of a section that was refused
};

}  // namespace

void Faults::add(uint32_t line, std::string text) {
  if (const auto cause = suspected_.find(line); cause != suspected_.end())
    text += "; " + cause->second;
  all_.push_back({line, std::move(text)});
}

std::vector<Faults::Fault> Faults::by_line() const {
  auto sorted = all_;
  std::stable_sort(sorted.begin(), sorted.end(),
                   [](const Fault& a, const Fault& b) { return a.line < b.line; });
  return sorted;
}

Status Faults::status(std::string_view file) const {
  if (all_.empty()) return {};
  std::string message = fmt::format("{} fault{}", all_.size(), all_.size() == 1 ? "" : "s");
  const auto sorted = by_line();
  for (size_t i = 0; i < std::min(sorted.size(), faults_told_max); ++i) {
    const std::string line = sorted[i].line == 0 ? "" : fmt::format(":{}", sorted[i].line);
    message += fmt::format("\n{}{}: {}", file, line, sorted[i].text);
  }
  if (sorted.size() > faults_told_max)
    message += fmt::format("\nand {} more", sorted.size() - faults_told_max);
  return Error(Code::invalid, std::move(message));
}

std::string Section::title() const {
  return name.empty() ? fmt::format("[{}]", kind) : fmt::format("[{}:{}]", kind, name);
}

std::vector<Section> parse_sections(std::string_view text, Faults& faults) {
  if (text.size() > sectioned_bytes_max) {
    faults.add(0, fmt::format("it has {}, at most {}", format_size(text.size()),
                              format_size(sectioned_bytes_max)));
    return {};
  }
  text = without_byte_order_mark(text);  // a text that was stored through the API may have one
  SectionParser parser(faults);
  while (!text.empty()) parser.read(take_line(text));
  return parser.take();
}

std::optional<Section> parse_only_section(std::string_view text, std::string_view kind,
                                          std::string_view name, Faults& faults) {
  std::optional<Section> found;
  for (Section& section : parse_sections(text, faults)) {
    if (section.kind == kind && section.name == name)
      found = std::move(section);
    else
      faults.add(section.line, fmt::format("{} is not [{}:{}]", section.title(), kind, name));
  }
  if (!found) faults.add(0, fmt::format("there is no section [{}:{}]", kind, name));
  return found;
}

std::string text_of(const Section& section) {
  std::string text = section.title() + "\n";
  for (const Entry& entry : section.entries) {
    const bool would_be_comment = entry.value.starts_with("# ");  // after a blank
    text += fmt::format("{} ={}{}\n", entry.key, would_be_comment ? "" : " ", entry.value);
  }
  return text;
}

std::vector<std::string> words_of(std::string_view text) { return split_text(text, " \t,"); }

bool is_plain_name(std::string_view name) {
  return !name.empty() && name.size() <= 64 && !name.starts_with('-') &&
         std::all_of(name.begin(), name.end(), is_name_character);
}

std::string in_quotes(std::string_view text) {
  size_t size = std::min<size_t>(text.size(), 80);
  while (size > 0 && size < text.size() && (text[size] & 0xc0) == 0x80) --size;
  std::string shown(text.substr(0, size));
  std::replace_if(shown.begin(), shown.end(), is_control, '?');
  return fmt::format("'{}{}'", shown, size < text.size() ? "..." : "");
}

const Entry* Keys::find(std::string_view key) {
  known_.emplace(key);
  const auto at = std::find_if(section_.entries.begin(), section_.entries.end(),
                               [&](const Entry& entry) { return entry.key == key; });
  return at == section_.entries.end() ? nullptr : &*at;
}

std::optional<std::string> Keys::text(std::string_view key) {
  const Entry* const entry = find(key);
  if (entry == nullptr) return std::nullopt;
  if (!entry->value.empty()) return entry->value;
  fault(key, "the value is missing: give one, or take the line out");
  return std::nullopt;
}

std::vector<std::string> Keys::words(std::string_view key) {
  const Entry* const entry = find(key);
  return entry == nullptr ? std::vector<std::string>() : words_of(entry->value);
}

std::optional<uint64_t> Keys::number(std::string_view key, uint64_t min, uint64_t max) {
  const auto value = text(key);
  if (!value) return std::nullopt;
  if (const auto number = parse_number(*value, max); number.ok() && *number >= min) return *number;
  fault(key, fmt::format("{} is not a whole number from {} to {}", in_quotes(*value), min, max));
  return std::nullopt;
}

std::optional<uint64_t> Keys::size(std::string_view key) {
  const auto value = text(key);
  if (!value) return std::nullopt;
  const auto bytes = parse_size(*value);
  if (bytes.ok()) return *bytes;
  fault(key, bytes.error().message());
  return std::nullopt;
}

std::optional<int64_t> Keys::seconds(std::string_view key, int64_t min_s) {
  const auto value = text(key);
  if (!value) return std::nullopt;
  const auto duration = parse_duration(*value);
  if (!duration.ok()) {
    fault(key, duration.error().message());
    return std::nullopt;
  }
  const int64_t whole = std::chrono::ceil<std::chrono::seconds>(*duration).count();
  if (whole >= min_s && whole <= duration_s_max) return whole;
  fault(key, fmt::format("{} is not between {}s and 100 years", in_quotes(*value), min_s));
  return std::nullopt;
}

std::optional<std::string> Keys::one_of(std::string_view key, std::string_view choices) {
  auto value = text(key);
  const auto all = words_of(choices);
  if (!value || std::find(all.begin(), all.end(), *value) != all.end()) return value;
  fault(key, fmt::format("{} is not one of: {}", in_quotes(*value), choices));
  return std::nullopt;
}

std::vector<Entry> Keys::with_prefix(std::string_view prefix) {
  prefixes_.emplace(prefix);
  std::vector<Entry> found;
  for (const Entry& entry : section_.entries)
    if (entry.key.starts_with(prefix))
      found.push_back({entry.key.substr(prefix.size()), entry.value, entry.line});
  return found;
}

void Keys::require(std::string_view key) {
  if (find(key) == nullptr)
    faults_.add(section_.line, fmt::format("{} needs a line '{} = ...'", section_.title(), key));
}

void Keys::fault(std::string_view key, std::string_view text) {
  const auto at = std::find_if(section_.entries.begin(), section_.entries.end(),
                               [&](const Entry& entry) { return entry.key == key; });
  faults_.add(at == section_.entries.end() ? section_.line : at->line,
              fmt::format("{}: {}", key, text));
}

void Keys::finish() {
  std::string known = fmt::format("{}", fmt::join(known_, " "));
  for (const std::string& prefix : prefixes_) known += fmt::format(" {}NAME", prefix);
  for (const Entry& entry : section_.entries) {
    const auto begins = [&](const std::string& prefix) { return entry.key.starts_with(prefix); };
    if (known_.contains(entry.key) || std::any_of(prefixes_.begin(), prefixes_.end(), begins))
      continue;
    faults_.add(entry.line, fmt::format("{} is not a key of [{}]; it has: {}", in_quotes(entry.key),
                                        section_.kind, known));
  }
}

}  // namespace sp::care
