// For the handlers that run in place of a creation with the prefix ExistOk/ (Call::or_existing).
// Such a handler applies the request's settings to a copy of the existing row, with the code of the
// update, and describes both rows with the code of the list. So a new setting needs no line here.
// Plain values.
#pragma once
#include <string>
#include <vector>

#include "mgmt/requests/context.h"

namespace sp::mgmt {

class Differences {
 public:
  // Two JSON objects. The order within a list does not count.
  void add_objects(const std::string& is, const std::string& asked);
  // `put` writes the object of a row into a Json.
  template <class Row, class Put>
  void add_rows(const Row& is, const Row& asked, const Put& put) {
    Json of_is, of_asked;
    put(of_is, is);
    put(of_asked, asked);
    add_objects(of_is.take(), of_asked.take());
  }
  void add(std::string_view key, std::string_view is, std::string_view asked);
  void add_if_given(std::string_view key, std::string_view is, std::string_view asked) {
    if (!asked.empty()) add(key, is, asked);
  }
  void add_sentence(std::string text) { texts_.push_back(std::move(text)); }

  // `answer`, or Code::exists with all differences. `what` is like "template 'gold'".
  Reply verdict(const std::string& what, std::string answer) const;

 private:
  void add_values(const std::string& key, const Value& is, const Value& asked);

  std::vector<std::string> texts_;
};

}  // namespace sp::mgmt
