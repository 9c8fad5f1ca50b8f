// Schema: one declaration of the members of a JSON message, from which it is read, written and
// described. A message is a struct with a method like this one:
//
//   void fields(Schema& v) {
//     v.path(volume);
//     v("parent", parent, as::optional | as::subject);
//   }
//
// A member is required unless it is a std::optional, or is marked as::optional or as::newer. Its
// type is bool, an integer, std::string, Fields::Limit, Value, another message, a std::vector or a
// std::map by name of these, a Deferred, or a type with the methods of `TextForm`.
// Plain values. A Schema lives for one call of fields().
#pragma once
#include <concepts>
#include <limits>
#include <span>

#include "api/fields.h"

namespace sp::api {

struct Rule {
  enum class Form : uint8_t { plain, range, size, name, name_or_none, choice, ids, texts, tags };
  uint32_t marks = 0;
  Form form = Form::plain;
  uint64_t min = 0, max = 0;
  NameKind name_kind = NameKind::volume;
  std::string_view words{};

  constexpr bool has(const Rule& any_of) const { return (marks & any_of.marks) != 0; }
  constexpr Rule operator|(const Rule& other) const {
    Rule both = form == Form::plain ? other : *this;
    both.marks = marks | other.marks;
    return both;
  }
};

namespace as {

// It may be missing, and is not written if it is zero, false or empty.
inline constexpr Rule optional{1U << 0};
// It is always written, but the previous release may leave it out.
inline constexpr Rule newer{1U << 1};

// Routing in a system of clusters. Each member that names a volume or snapshot needs one of these.
inline constexpr Rule subject{1U << 2};   // the call runs in the cluster that has it
inline constexpr Rule source{1U << 3};    // a volume gets its content from it
inline constexpr Rule new_name{1U << 4};  // the call gives this name, so it is claimed first
inline constexpr Rule local{1U << 5};     // it has no effect on where the call runs

// Permissions, which mgmt/requests/permits.cc checks before the call runs.
inline constexpr Rule permanent{1U << 6};          // true needs the role admin
inline constexpr Rule tenant{1U << 7};             // another than the caller's needs the role admin
inline constexpr Rule skips_space_check{1U << 8};  // true is refused to tenants
inline constexpr Rule io_limit{1U << 9};           // a tenant needs the right to set limits
inline constexpr Rule bucket{1U << 10};            // one of the system needs the role admin

// Forms, as the methods of Fields check them.
inline constexpr Rule size{.form = Rule::Form::size}, tags{.form = Rule::Form::tags};
constexpr Rule range(uint64_t min, uint64_t max) { return {0, Rule::Form::range, min, max}; }
constexpr Rule name(NameKind kind) { return {.form = Rule::Form::name, .name_kind = kind}; }
constexpr Rule name_or_none(NameKind kind) {
  return {.form = Rule::Form::name_or_none, .name_kind = kind};
}
// `words` are separated by spaces.
constexpr Rule choice(std::string_view words) {
  return {.form = Rule::Form::choice, .words = words};
}
constexpr Rule ids(uint64_t max) { return {0, Rule::Form::ids, 1, max}; }
constexpr Rule texts(uint64_t count_max) { return {0, Rule::Form::texts, 0, count_max}; }

}  // namespace as

struct MemberInfo {
  std::string_view key;  // empty: an argument in the path
  Rule rule;
  std::string type{};  // for people
  bool is_required = true;
  std::vector<MemberInfo> members{};  // of an object, or of the objects in a list
};

template <class T>
concept TextForm = requires(T value, const std::string& text) {
  { value.to_text() } -> std::same_as<std::string>;
  { value.from_text(text) } -> std::same_as<bool>;
};

// A member that is written and described as a T, but that the receiver reads by itself: it has
// several forms, or its faults have their own wording.
template <class T>
struct Deferred {
  Deferred() = default;
  Deferred(T value) : to_write(std::move(value)) {}  // NOLINT(google-explicit-constructor)
  bool empty() const { return !to_write; }

  std::optional<T> to_write;
  Value received;  // the null value if it is missing
};

class Schema {
 public:
  explicit Schema(Fields& fields, std::span<const std::string> path = {}, bool is_careful = true)
      : reader_(&fields), path_read_(path), is_careful_(is_careful) {}
  explicit Schema(Json& json) : writer_(&json) {}
  explicit Schema(std::vector<MemberInfo>& members) : described_(&members) {}

  template <class T>
  void operator()(std::string_view key, T& member, const Rule& rule = {}) {
    if (described_ != nullptr) {
      describe(add_member(key, rule), member);
    } else if (writer_ != nullptr) {
      if (rule.has(as::optional) && is_empty(member)) return;
      writer_->key(key);
      write(member);
    } else if (const Value* const value = find(key, rule)) {
      read(key, *value, member, rule);
    }
  }
  template <class T>
  void operator()(std::string_view key, std::optional<T>& member, const Rule& rule = {}) {
    if (described_ != nullptr) {
      describe(add_member(key, rule | as::optional), member.emplace());
    } else if (writer_ != nullptr) {
      if (member) (*this)(key, *member);
    } else if (const Value* const value = find(key, as::optional)) {
      if (!read(key, *value, member.emplace(), rule)) member.reset();
    }
  }
  void path(std::string& argument, const Rule& rule = {});  // the next {argument} of a call's path

  // These have an effect only while a message is read.
  void check(bool holds, std::string_view fault);
  void ignore(std::string_view key);  // accepted, and without effect
  void allow_unknown();
  Fields* reader() const { return reader_; }       // otherwise null
  bool is_careful() const { return is_careful_; }  // see Request::careful

  const std::vector<std::string>& path_written() const { return path_written_; }

  // Each read() returns false if it has no value to give. `key` names the value in faults.
  using Key = std::string_view;
  using Texts = std::vector<std::string>;
  using Tags = std::map<std::string, std::string>;
  bool read(Key key, const Value& value, bool& into, const Rule& rule);
  bool read(Key key, const Value& value, std::string& into, const Rule& rule);
  bool read(Key key, const Value& value, Fields::Limit& into, const Rule& rule);
  bool read(Key key, const Value& value, Value& into, const Rule& rule);
  bool read(Key key, const Value& value, Texts& into, const Rule& rule);
  bool read(Key key, const Value& value, Tags& into, const Rule& rule);
  bool read(Key key, const Value& value, std::vector<uint16_t>& into, const Rule& rule);
  template <class T>
  bool read(Key, const Value& value, Deferred<T>& into, const Rule&) {
    into.received = value;
    return true;
  }
  template <class T>
  bool read(Key key, const Value& value, std::vector<T>& into, const Rule&) {
    if (value.array() == nullptr) return wrong(key, "a list");
    for (const Value& element : value.elements())
      if (!read(key, element, into.emplace_back(), {})) return false;
    return true;
  }
  template <class T>
  bool read(Key key, const Value& value, std::map<std::string, T>& into, const Rule&) {
    if (value.object() == nullptr) return wrong(key, "an object");
    for (const auto& [name, element] : value.members())
      if (!read(key, element, into[name], {})) return false;
    return true;
  }
  template <class T>
  bool read(Key key, const Value& value, T& into, const Rule& rule) {
    if constexpr (std::is_integral_v<T>) {
      using Limits = std::numeric_limits<std::conditional_t<sizeof(T) == 8, int64_t, T>>;
      const auto number = read_number(key, value, rule, Limits::min(), Limits::max());
      if (number) into = static_cast<T>(*number);
      return number.has_value();
    } else if constexpr (TextForm<T>) {
      return (value.text() != nullptr && into.from_text(*value.text())) ||
             wrong(key, "well formed");
    } else {
      return read_object(key, value, &into,
                         [](void* message, Schema& v) { static_cast<T*>(message)->fields(v); });
    }
  }

  void write(bool& value) { writer_->boolean(value); }
  void write(std::string& value) { writer_->text(value); }
  void write(Fields::Limit& value);
  void write(Value& value) { writer_->raw(to_json(value)); }
  template <class T>
  void write(Deferred<T>& value) {
    value.to_write ? write(*value.to_write) : write(value.received);
  }
  template <class T>
  void write(std::vector<T>& values) {
    writer_->begin_array();
    for (T& value : values) write(value);
    writer_->end_array();
  }
  template <class T>
  void write(std::map<std::string, T>& values) {
    writer_->begin_object();
    for (auto& [name, value] : values) {
      writer_->key(name);
      write(value);
    }
    writer_->end_object();
  }
  template <class T>
  void write(T& value) {
    if constexpr (std::is_integral_v<T>) {
      writer_->number(static_cast<int64_t>(value));
    } else if constexpr (TextForm<T>) {
      writer_->text(value.to_text());
    } else {
      writer_->begin_object();
      value.fields(*this);
      writer_->end_object();
    }
  }

 private:
  const Value* find(Key key, const Rule& rule);
  bool wrong(Key key, std::string_view expected);
  std::optional<uint64_t> read_number(Key key, const Value& value, const Rule& rule, int64_t min,
                                      int64_t max);
  bool read_object(Key key, const Value& value, void* message, void (*fields)(void*, Schema&));
  MemberInfo& add_member(Key key, const Rule& rule);

  static bool is_empty(const Value& value) { return value.is_null(); }
  template <class T>
  static bool is_empty(const T& value) {
    if constexpr (requires { value.empty(); })
      return value.empty();
    else if constexpr (std::equality_comparable<T>)
      return value == T{};
    else
      return false;
  }

  static void describe(MemberInfo& info, bool&) { info.type += "boolean"; }
  static void describe(MemberInfo& info, std::string&) { info.type += "text"; }
  static void describe(MemberInfo& info, Fields::Limit&) { info.type += "limit"; }
  static void describe(MemberInfo& info, Value&) { info.type += "value"; }
  template <class T>
  static void describe(MemberInfo& info, Deferred<T>& value) {
    describe(info, value.to_write.emplace());
  }
  template <class T>
  static void describe(MemberInfo& info, std::vector<T>&) {
    T element{};
    info.type += "list of ";
    describe(info, element);
  }
  template <class T>
  static void describe(MemberInfo& info, std::map<std::string, T>&) {
    T element{};
    info.type += "object of ";
    describe(info, element);
  }
  template <class T>
  static void describe(MemberInfo& info, T& value) {
    if constexpr (std::is_integral_v<T>) {
      info.type += "number";
    } else if constexpr (TextForm<T>) {
      info.type += "text";
    } else {
      info.type += "object";
      Schema inner(info.members);
      value.fields(inner);
    }
  }

  // One of the three is set.
  Fields* reader_ = nullptr;
  Json* writer_ = nullptr;
  std::vector<MemberInfo>* described_ = nullptr;
  std::span<const std::string> path_read_;
  std::vector<std::string> path_written_;
  bool is_careful_ = true;
};

template <class T>
std::string encode(T message) {
  Json json;
  Schema(json).write(message);
  return json.take();
}

// For messages of other programs, which may be newer: unknown members are no fault. Code::invalid,
// with `what` in the message.
template <class T>
Result<T> decode(const Value& value, std::string_view what = "the answer") {
  const Value none;
  Fields faults(none);
  faults.allow_unknown();
  T message{};
  Schema(faults).read(what, value, message, {});
  SP_CHECK(faults.finish());
  return message;
}

// The texts that a request has in the members with this mark. It need not be a valid request. Of
// several subjects in one object the first one counts, and an object without one yields "".
std::vector<std::string> marked_texts(std::span<const MemberInfo> members, const Value& request,
                                      const Rule& mark);

}  // namespace sp::api
