#include "api/value.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <iterator>
#include <nlohmann/json.hpp>
#include <utility>

#include "api/utf8.h"
#include "platform/base/limits.h"

namespace sp::api {

namespace {

constexpr size_t depth_max = 16;

// Builds Values from the parser's events; no recursion, so depth costs no stack. Lists have
// millions of members: each object gets just the memory that it needs, once.
class Builder : public nlohmann::json_sax<nlohmann::json> {
 public:
  Value result;
  std::string fault;

  bool null() override { return put({}); }
  bool boolean(bool value) override { return put(Value(value)); }
  bool number_integer(int64_t value) override { return put(Value(value)); }
  bool number_unsigned(uint64_t value) override {
    return value > INT64_MAX ? put(Value(static_cast<double>(value)))
                             : put(Value(static_cast<int64_t>(value)));
  }
  bool number_float(double value, const std::string&) override { return put(Value(value)); }
  bool string(std::string& value) override { return put(Value(std::move(value))); }
  bool binary(nlohmann::json::binary_t&) override { return stop("binary data"); }
  bool key(std::string& name) override {
    open_[depth_ - 1].name = std::move(name);
    return true;
  }
  bool start_object(size_t) override { return push(false); }
  bool start_array(size_t) override { return push(true); }
  bool end_object() override {
    Value::Object& members = open_[--depth_].members;
    names_.clear();
    for (const auto& [name, value] : members) names_.push_back(name);
    std::sort(names_.begin(), names_.end());
    const auto twice = std::adjacent_find(names_.begin(), names_.end());
    if (twice != names_.end())
      return stop(fmt::format("the key '{}' is given twice", twice->substr(0, 100)));
    return put(Value(taken(members)));
  }
  bool end_array() override { return put(Value(taken(open_[--depth_].elements))); }
  bool parse_error(size_t at, const std::string&, const nlohmann::detail::exception&) override {
    return stop(fmt::format("not valid at byte {}", at));
  }

 private:
  struct Open {  // an object or an array; used again for the next one that is as deep
    Value::Object members;
    Value::Array elements;
    std::string name;  // of the member being read
    bool is_array = false;
  };
  bool stop(std::string why) {
    if (fault.empty()) fault = std::move(why);
    return false;
  }
  bool push(bool is_array) {
    if (depth_ >= depth_max) return stop(fmt::format("nested deeper than {}", depth_max));
    if (open_.size() == depth_) open_.emplace_back();
    open_[depth_++].is_array = is_array;
    return true;
  }
  template <class List>
  static List taken(List& from) {
    List list(std::make_move_iterator(from.begin()), std::make_move_iterator(from.end()));
    from.clear();
    return list;
  }
  bool put(Value value) {
    if (depth_ == 0) {
      result = std::move(value);
      return true;
    }
    Open& open = open_[depth_ - 1];
    if (open.is_array)
      open.elements.push_back(std::move(value));
    else
      open.members.emplace_back(std::move(open.name), std::move(value));
    return true;
  }

  std::vector<Open> open_;
  size_t depth_ = 0;  // of open_ in use
  std::vector<std::string_view> names_;
};

// Stands in JSON text as it is.
bool is_plain(char c) {
  return static_cast<unsigned char>(c) >= 0x20 && static_cast<unsigned char>(c) < 0x80 &&
         c != '"' && c != '\\';
}

const Value nothing;

}  // namespace

Value::Value() = default;
Value::Value(const Value& other) = default;
Value::Value(Value&& other) noexcept = default;
Value& Value::operator=(const Value& other) = default;
Value& Value::operator=(Value&& other) noexcept = default;
Value::~Value() = default;
Value::Value(std::variant<std::monostate, bool, int64_t, double, std::string, Array, Object> value)
    : value_(std::move(value)) {}

const Value& Value::operator[](std::string_view key) const {
  if (const Object* members = object()) {
    for (const auto& [name, value] : *members) {
      if (name == key) return value;
    }
  }
  return nothing;
}

Value Value::take(std::string_view key) {
  if (Object* const members = object()) {
    for (auto& [name, value] : *members) {
      if (name == key) return std::exchange(value, Value());
    }
  }
  return {};
}

std::string Value::text_or_empty() const {
  if (const std::string* value = text()) return *value;
  if (const int64_t* value = integer()) return std::to_string(*value);
  if (const double* value = real()) return fmt::format("{}", *value);
  return "";
}

int64_t Value::integer_or_zero() const { return integer() != nullptr ? *integer() : 0; }
bool Value::boolean_or_false() const { return boolean() != nullptr && *boolean(); }

const Value::Array& Value::elements() const {
  static const Array none;
  return array() != nullptr ? *array() : none;
}

const Value::Object& Value::members() const {
  static const Object none;
  return object() != nullptr ? *object() : none;
}

Result<Value> parse_json(std::string_view text, size_t bytes_max) {
  if (text.size() > bytes_max)
    return Error(Code::invalid,
                 fmt::format("JSON of {} bytes: at most {}", text.size(), bytes_max));
  Builder builder;
  if (!nlohmann::json::sax_parse(text.begin(), text.end(), &builder))
    return Error(Code::invalid, "JSON: " + (builder.fault.empty() ? "not valid" : builder.fault));
  return std::move(builder.result);
}

namespace {

void write(Json& json, const Value& value) {
  if (value.is_null())
    json.null();
  else if (value.boolean() != nullptr)
    json.boolean(*value.boolean());
  else if (value.integer() != nullptr)
    json.number(*value.integer());
  else if (value.real() != nullptr)
    json.raw(fmt::format("{}", *value.real()));
  else if (value.text() != nullptr)
    json.text(*value.text());
  else if (value.array() != nullptr) {
    json.begin_array();
    for (const Value& element : *value.array()) write(json, element);
    json.end_array();
  } else {
    json.begin_object();
    for (const auto& [name, member] : *value.object()) write(json.key(name), member);
    json.end_object();
  }
}

}  // namespace

std::string to_json(const Value& value) {
  Json json;
  write(json, value);
  return json.take();
}

void Json::comma() {
  if (!first_) out_ += ',';
  first_ = false;
}

Json& Json::open(char bracket) {
  comma();
  out_ += bracket;
  open_ += bracket;
  first_ = true;
  return *this;
}

Json& Json::close(char bracket) {
  SP_ASSERT(!open_.empty() && open_.back() == (bracket == '}' ? '{' : '['));
  if (in_row()) take_back();
  open_.pop_back();
  out_ += bracket;
  first_ = false;
  return *this;
}

void Json::take_back() {
  if (!unwanted_) return;
  out_.resize(unwanted_->at);
  first_ = unwanted_->first;
  unwanted_.reset();
}

Json& Json::key(std::string_view name) {
  if (in_row()) {
    take_back();
    if (std::find(row_members_.begin(), row_members_.end(), name) == row_members_.end())
      unwanted_ = {out_.size(), first_};
  }
  text(name);
  out_ += ':';
  first_ = true;
  return *this;
}

Json& Json::text(std::string_view value) {
  comma();
  out_ += '"';
  while (!value.empty()) {
    size_t plain = 0;
    while (plain < value.size() && is_plain(value[plain])) ++plain;
    out_.append(value.data(), plain);
    value.remove_prefix(plain);
    if (value.empty()) break;
    const size_t length = utf8_length(value);
    const char c = value.front();
    if (length == 0)
      out_ += "\\ufffd";
    else if (length > 1)
      out_ += value.substr(0, length);
    else if (c == '"' || c == '\\')
      (out_ += '\\') += c;
    else
      fmt::format_to(std::back_inserter(out_), "\\u{:04x}", static_cast<unsigned>(c));
    value.remove_prefix(std::max<size_t>(length, 1));
  }
  out_ += '"';
  return *this;
}

Json& Json::number(int64_t value) {
  char digits[24];
  const auto end = std::to_chars(digits, digits + sizeof digits, value).ptr;
  return raw({digits, static_cast<size_t>(end - digits)});
}

Json& Json::boolean(bool value) { return raw(value ? "true" : "false"); }
Json& Json::null() { return raw("null"); }

Json& Json::raw(std::string_view json) {
  comma();
  out_ += json;
  return *this;
}

std::string Json::take() {
  SP_ASSERT(open_.empty());
  first_ = true;
  return std::exchange(out_, {});
}

}  // namespace sp::api
