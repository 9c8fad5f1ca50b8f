// Words: the arguments of storpool(8), taken one after the other. Body: the JSON object that their
// keys and values make. Pure; plain values.
#pragma once
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/result.h"

namespace sp::compat {

class Words {
 public:
  explicit Words(const std::vector<std::string>& arguments)
      : left_(arguments.begin(), arguments.end()) {}

  size_t count() const { return left_.size(); }
  std::string_view next() const { return left_.empty() ? std::string_view() : left_.front(); }
  // A verb or key: the first word of the next argument. Empty at the end.
  std::string keyword();
  // A name or value, whole. Code::invalid names `of` when there is none.
  Result<std::string> value(std::string_view of);

 private:
  std::deque<std::string> left_;
};

// Whether `word` is in a list with blanks between its words.
bool is_among(std::string_view word, std::string_view list);

class Body {
 public:
  // Takes the value of `key` from `words`. Code::invalid for a wrong value, or a key given twice.
  // The key is one of the table in words.cc.
  Status take(const std::string& key, Words& words);
  void put(const std::string& member, std::string json) { members_[member] = std::move(json); }
  void put_text(const std::string& member, std::string_view text);
  void drop(const std::string& member) { members_.erase(member); }
  bool has(const std::string& member) const { return members_.contains(member); }
  std::string json() const;  // members in the order of their names

 private:
  std::map<std::string, std::string> members_;  // values are JSON
  std::map<std::string, std::string> tags_;
  std::map<std::string, std::vector<uint64_t>> lists_;
};

Result<uint64_t> parse_seconds(std::string_view text);  // a number, or a duration as 48h

}  // namespace sp::compat
