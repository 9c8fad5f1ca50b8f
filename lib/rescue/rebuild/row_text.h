// RowText: the fields of a row that are set, in words. It is a visitor of field lists
// (map/fields.h), so a new field appears by itself. Pure.
#pragma once
#include <string>
#include <string_view>

#include "cluster/map/command_text.h"
#include "cluster/map/fields.h"

namespace sp::rescue {

class RowText {
 public:
  std::string text;  // ", NAME VALUE" for each field

  // `skipped`: names of fields, separated by spaces.
  explicit RowText(std::string_view skipped) : skipped_(" " + std::string(skipped) + " ") {}

  template <class T>
  void operator()(const char* name, const T& value) {
    if (skipped_.find(" " + std::string(name) + " ") != std::string::npos) return;
    map::CommandDescriber describer;  // which hides secrets
    describer(name, value);
    add(name, describer.text.arguments);
  }
  void hex(const char* name, uint64_t value) { (*this)(name, value); }
  template <class T>
  void since(uint32_t /*level*/, const char* name, const T& value) {
    if constexpr (requires { T::first_limit; })
      if (value.empty()) return;
    (*this)(name, value);
  }

 private:
  void add(std::string_view name, std::string_view described);

  std::string skipped_;
};

template <class Row>
std::string other_fields(const Row& row, std::string_view skipped) {
  RowText words(skipped);
  fields(words, row);
  return words.text;
}

}  // namespace sp::rescue
