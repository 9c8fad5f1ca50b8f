#include "api/schema.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/text.h"

namespace sp::api {

namespace {

using Form = Rule::Form;

template <class T>
bool assign_if_given(T& into, std::optional<T> value) {
  if (value) into = std::move(*value);
  return value.has_value();
}

void collect_marked(std::span<const MemberInfo> members, const Value& object, const Rule& mark,
                    std::vector<std::string>& texts) {
  bool is_declared = false, is_given = false;
  for (const MemberInfo& member : members) {
    if (member.key.empty()) continue;
    const bool is_list = member.type.starts_with("list");
    // Some calls also take their list without an object around it.
    const Value& value = is_list && object.array() != nullptr ? object : object[member.key];
    if (is_list) {
      for (const Value& element : value.elements()) {
        if (member.rule.has(mark)) texts.push_back(element.text_or_empty());
        collect_marked(member.members, element, mark, texts);
      }
    } else if (member.rule.has(mark)) {
      is_declared = true;
      if (!value.is_null() && !(std::exchange(is_given, true) && mark.has(as::subject)))
        texts.push_back(value.text_or_empty());
    } else if (!value.is_null()) {
      collect_marked(member.members, value, mark, texts);
    }
  }
  if (mark.has(as::subject) && is_declared && !is_given) texts.emplace_back();
}

}  // namespace

void Schema::path(std::string& argument, const Rule& rule) {
  if (described_ != nullptr) return describe(add_member("", rule), argument);
  if (writer_ != nullptr) return path_written_.push_back(argument);
  SP_ASSERT(!path_read_.empty());
  argument = path_read_.front();
  path_read_ = path_read_.subspan(1);
}

void Schema::check(bool holds, std::string_view fault) {
  if (reader_ != nullptr && !holds) reader_->fault(std::string(fault));
}

void Schema::ignore(std::string_view key) {
  if (reader_ != nullptr) reader_->ignore(key);
  if (described_ != nullptr) add_member(key, as::optional | as::local).type = "ignored";
}

void Schema::allow_unknown() {
  if (reader_ != nullptr) reader_->allow_unknown();
}

const Value* Schema::find(Key key, const Rule& rule) {
  const Value* const value = reader_->find(key);
  if (value == nullptr && !rule.has(as::optional | as::newer)) reader_->require(key);
  return value;
}

bool Schema::wrong(Key key, std::string_view expected) {
  reader_->wrong(key, expected);
  return false;
}

MemberInfo& Schema::add_member(Key key, const Rule& rule) {
  return described_->emplace_back(MemberInfo{key, rule, "", !rule.has(as::optional | as::newer)});
}

bool Schema::read(Key key, const Value& value, bool& into, const Rule&) {
  if (value.boolean() == nullptr) return wrong(key, "true or false");
  into = *value.boolean();
  return true;
}

bool Schema::read(Key key, const Value& value, std::string& into, const Rule& rule) {
  if (value.text() == nullptr) return wrong(key, "a text");
  if (rule.form == Form::name || (rule.form == Form::name_or_none && !value.text()->empty()))
    return assign_if_given(into, reader_->name(key, rule.name_kind));
  if (rule.form == Form::choice) {
    const std::vector<std::string> words = split_text(rule.words, " ");
    if (reader_->choice(key, {words.begin(), words.end()}).empty()) return false;
  }
  into = *value.text();
  return true;
}

bool Schema::read(Key key, const Value&, Fields::Limit& into, const Rule&) {
  return assign_if_given(into, reader_->limit(key));
}

bool Schema::read(Key, const Value& value, Value& into, const Rule&) {
  into = value;
  return true;
}

bool Schema::read(Key key, const Value& value, Texts& into, const Rule& rule) {
  if (rule.form != Form::texts) return read<std::string>(key, value, into, rule);
  into = reader_->texts(key, rule.max);
  return true;
}

bool Schema::read(Key key, const Value& value, Tags& into, const Rule& rule) {
  if (rule.form != Form::tags) return read<std::string>(key, value, into, rule);
  into = reader_->tags(key);
  return true;
}

bool Schema::read(Key key, const Value& value, std::vector<uint16_t>& into, const Rule& rule) {
  if (rule.form != Form::ids) return read<uint16_t>(key, value, into, rule);
  return assign_if_given(into, reader_->ids(key, rule.max));
}

// Json writes an unsigned number of 64 bits as a signed one.
std::optional<uint64_t> Schema::read_number(Key key, const Value& value, const Rule& rule,
                                            int64_t min, int64_t max) {
  if (rule.form == Form::size) return reader_->size(key);
  if (rule.form == Form::range) return reader_->number(key, rule.min, rule.max);
  const int64_t* const number = value.integer();
  if (number != nullptr && *number >= min && *number <= max) return static_cast<uint64_t>(*number);
  wrong(key, fmt::format("a whole number, {} to {}", min, max));
  return std::nullopt;
}

bool Schema::read_object(Key key, const Value& value, void* message,
                         void (*fields)(void*, Schema&)) {
  if (value.object() == nullptr) return wrong(key, "an object");
  Fields members(value);
  if (reader_->allows_unknown()) members.allow_unknown();
  Schema inner(members, {}, is_careful_);
  fields(message, inner);
  const Status status = members.finish();
  if (!status.ok()) reader_->fault(fmt::format("{}: {}", key, status.error().message()));
  return status.ok();
}

void Schema::write(Fields::Limit& value) {
  if (value == Fields::Limit{}) return void(writer_->text("-"));
  writer_->raw(value.thousandths == 0 ? fmt::to_string(value.whole)
                                      : fmt::format("{}.{:03}", value.whole, value.thousandths));
}

std::vector<std::string> marked_texts(std::span<const MemberInfo> members, const Value& request,
                                      const Rule& mark) {
  std::vector<std::string> texts;
  collect_marked(members, request, mark, texts);
  return texts;
}

}  // namespace sp::api
