// Sectioned files: policies, sites and plans. `[kind]` or `[kind:name]` opens a section, `key =
// value` fills it. A line that begins with ';' or '#' is a comment, and so is what follows a ';'
// after a blank. Lines end in LF, CRLF or CR; a byte order mark of UTF-8 is skipped.
//
// Nothing stops at a fault: each is noted with its line, so that people see all of them at once.
// Pure; plain values.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/result.h"

namespace sp::care {

constexpr size_t sectioned_bytes_max = 512u << 10;
constexpr size_t faults_told_max = 50;

class Faults {
 public:
  struct Fault {
    uint32_t line = 0;  // from 1; 0: of the file as a whole
    std::string text;
  };
  void add(uint32_t line, std::string text);
  // What may be the cause of any fault in this line. Each gets it appended.
  void suspect(uint32_t line, std::string text) { suspected_[line] = std::move(text); }
  bool empty() const { return all_.empty(); }
  std::vector<Fault> by_line() const;
  // Code::invalid, with a line "FILE:LINE: text" for each.
  Status status(std::string_view file) const;

 private:
  std::vector<Fault> all_;
  std::map<uint32_t, std::string> suspected_;
};

struct Entry {
  std::string key, value;
  uint32_t line = 0;
};

struct Section {
  std::string kind, name;  // `name` is empty in [kind]
  uint32_t line = 0;
  std::vector<Entry> entries;  // in the order of the file; keys are unique
  std::string title() const;   // "[kind:name]"
};

// In the order of the file. A section or key that comes again is a fault, and left out.
std::vector<Section> parse_sections(std::string_view text, Faults& faults);
// The section [kind:name]. Any other section is a fault, and so is the lack of this one.
std::optional<Section> parse_only_section(std::string_view text, std::string_view kind,
                                          std::string_view name, Faults& faults);
// What parse_sections() reads back. Values have no control characters and no ';' after a blank.
std::string text_of(const Section& section);

std::vector<std::string> words_of(std::string_view text);  // between blanks and commas
// Letters, digits, '_' and '-', at most 64, no '-' in front: fit for names, tags and arguments.
bool is_plain_name(std::string_view name);
// For messages: between quotes, cut short, without control characters.
std::string in_quotes(std::string_view text);

// The values of one section by their types. What is absent gives nothing; what is wrong gives
// nothing and a fault. Section and Faults outlive it.
class Keys {
 public:
  Keys(const Section& section, Faults& faults) : section_(section), faults_(faults) {}

  std::optional<std::string> text(std::string_view key);
  std::vector<std::string> words(std::string_view key);
  std::optional<uint64_t> number(std::string_view key, uint64_t min, uint64_t max);
  std::optional<uint64_t> size(std::string_view key);
  std::optional<int64_t> seconds(std::string_view key, int64_t min_s = 0);            // a duration
  std::optional<std::string> one_of(std::string_view key, std::string_view choices);  // "a b c"
  std::vector<Entry> with_prefix(std::string_view prefix);  // `key` is what follows it
  void require(std::string_view key);
  // "key: text" at the line of the key, or of the section when it has none.
  void fault(std::string_view key, std::string_view text);
  // Each key that nobody has asked for is a fault, which names those that were asked for.
  void finish();

 private:
  const Entry* find(std::string_view key);

  const Section& section_;
  Faults& faults_;
  std::set<std::string, std::less<>> known_, prefixes_;
};

}  // namespace sp::care
