#include "tools/compat/words.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/value.h"
#include "platform/base/units.h"

namespace sp::compat {

namespace {

constexpr uint64_t sector_bytes = 512;

enum class Kind { text, number, size, iops, bandwidth, seconds, flag, yes_or_no, tag, disk };

struct Key {
  std::string_view word;
  Kind kind;
  std::string_view member{};  // of the request, where it is not the word
};

constexpr Key keys[] = {
    {"addDisk", Kind::disk, "addDisks"},
    {"baseOn", Kind::text},
    {"bound", Kind::flag, "bind"},
    {"bw", Kind::bandwidth},
    {"deleteAfter", Kind::seconds},
    {"force", Kind::yes_or_no},
    {"iops", Kind::iops},
    {"limitType", Kind::text},
    {"onAttached", Kind::text},
    {"onRemoteAttached", Kind::text},
    {"parent", Kind::text},
    {"placeAll", Kind::text},
    {"placeHead", Kind::text},
    {"placeTail", Kind::text},
    {"propagate", Kind::yes_or_no},
    {"rename", Kind::text},
    {"replication", Kind::number},
    {"reuseServer", Kind::yes_or_no},
    {"revertSize", Kind::flag},
    {"rmDisk", Kind::disk, "rmDisks"},
    {"shrinkOk", Kind::flag},
    {"size", Kind::size},
    {"tag", Kind::tag},
    {"targetDeleteDate", Kind::number},
    {"template", Kind::text},
};

std::string json_text(std::string_view text) { return api::Json().text(text).take(); }

Result<std::string> json_of(Kind kind, const std::string& value) {
  if (kind == Kind::text || (value == "-" && (kind == Kind::iops || kind == Kind::bandwidth)))
    return json_text(value);
  if (kind == Kind::iops && value.find('.') != std::string::npos) {
    const auto fraction = api::parse_json(value);
    if (fraction.ok() && fraction->real() != nullptr && *fraction->real() > 0) return value;
  }
  SP_TRY(uint64_t number, kind == Kind::size || kind == Kind::bandwidth ? parse_size(value)
                          : kind == Kind::seconds                       ? parse_seconds(value)
                                                  : parse_number(value, INT64_MAX));
  if (number > INT64_MAX) return Error(Code::invalid, fmt::format("{} is too large", value));
  if (kind == Kind::size) number = (number + sector_bytes - 1) / sector_bytes * sector_bytes;
  return std::to_string(number);
}

}  // namespace

std::string Words::keyword() {
  constexpr std::string_view blanks = " \t\n";
  while (!left_.empty()) {
    const std::string argument = std::move(left_.front());
    left_.pop_front();
    std::vector<std::string> words;
    for (size_t at = argument.find_first_not_of(blanks); at != std::string::npos;) {
      const size_t end = argument.find_first_of(blanks, at);
      words.push_back(argument.substr(at, end - at));
      at = argument.find_first_not_of(blanks, end);
    }
    if (words.empty()) continue;
    left_.insert(left_.begin(), words.begin() + 1, words.end());
    return words.front();
  }
  return {};
}

Result<std::string> Words::value(std::string_view of) {
  if (next().empty()) return Error(Code::invalid, fmt::format("a word is missing after {}", of));
  std::string value = std::move(left_.front());
  left_.pop_front();
  return value;
}

bool is_among(std::string_view word, std::string_view list) {
  return !word.empty() && word.find(' ') == std::string_view::npos &&
         fmt::format(" {} ", list).find(fmt::format(" {} ", word)) != std::string::npos;
}

Result<uint64_t> parse_seconds(std::string_view text) {
  if (auto plain = parse_number(text, INT32_MAX); plain.ok()) return plain;
  SP_TRY(const std::chrono::microseconds duration, parse_duration(text));
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::seconds>(duration).count());
}

Status Body::take(const std::string& word, Words& words) {
  const Key* key = std::find_if(std::begin(keys), std::end(keys),
                                [&](const Key& known) { return known.word == word; });
  SP_ASSERT(key != std::end(keys));
  std::string member(key->member.empty() ? key->word : key->member), json = "true";
  if (key->kind == Kind::yes_or_no) {
    if (is_among(words.next(), "yes true no false"))
      json = is_among(words.keyword(), "yes true") ? "true" : "false";
  } else if (key->kind != Kind::flag) {
    SP_TRY(std::string value, words.value(word));
    if (key->kind == Kind::tag) {
      const size_t equal = value.find('=');
      if (equal == std::string::npos || equal == 0)
        return Error(Code::invalid, fmt::format("'{}' is not a tag: write NAME=VALUE", value));
      tags_[value.substr(0, equal)] = value.substr(equal + 1);
      return {};
    }
    if (key->kind == Kind::disk) {
      auto disk = parse_number(value, UINT16_MAX);
      if (!disk.ok()) return std::move(disk).error().with(word);
      lists_[member].push_back(*disk);
      return {};
    }
    if (key->kind == Kind::size && value.starts_with('+')) {
      member = "sizeAdd";
      value.erase(0, 1);
    }
    auto converted = json_of(key->kind, value);
    if (!converted.ok()) return std::move(converted).error().with(word);
    json = *converted;
  }
  if (!members_.emplace(member, json).second)
    return Error(Code::invalid, fmt::format("{} is given twice", word));
  return {};
}

void Body::put_text(const std::string& member, std::string_view text) {
  put(member, json_text(text));
}

std::string Body::json() const {
  std::map<std::string, std::string> all = members_;
  for (const auto& [member, list] : lists_) all[member] = fmt::format("[{}]", fmt::join(list, ","));
  if (!tags_.empty()) {
    api::Json tags;
    tags.begin_object();
    for (const auto& [name, value] : tags_) tags.put(name, value);
    all["tags"] = tags.end_object().take();
  }
  api::Json json;
  json.begin_object();
  for (const auto& [member, value] : all) json.key(member).raw(value);
  return json.end_object().take();
}

}  // namespace sp::compat
