#include "api/schema.h"

#include <doctest/doctest.h>

using namespace sp;
using namespace sp::api;

namespace {

struct Part {
  std::string volume{}, snapshot{};
  void fields(Schema& v) {
    v("volume", volume, as::optional | as::subject);
    v("snapshot", snapshot, as::optional | as::subject);
  }
};

struct Sample {
  uint16_t id = 0;
  bool known = false;
  uint64_t count = 0;
  std::optional<std::string> note{};
  std::vector<Part> parts{};
  std::optional<Fields::Limit> iops{};
  Deferred<std::vector<uint64_t>> later{};
  void fields(Schema& v) {
    v("id", id);
    v("known", known, as::newer);
    v("count", count, as::optional | as::range(1, 9));
    v.check(count != 7, "not seven");
    v("note", note);
    v("parts", parts, as::optional);
    v("iops", iops);
    v("later", later, as::optional);
  }
};

// As the service reads a request. Empty: it is valid.
std::string request_faults(std::string_view json) {
  const Value value = *parse_json(json);
  Fields faults(value);
  Schema reader(faults);
  Sample().fields(reader);
  const Status status = faults.finish();
  return status.ok() ? "" : status.error().message();
}

Result<Sample> decode_sample(std::string_view json) { return decode<Sample>(*parse_json(json)); }

std::vector<MemberInfo> sample_members() {
  std::vector<MemberInfo> members;
  Schema describer(members);
  Sample().fields(describer);
  return members;
}

}  // namespace

TEST_CASE("an empty optional member is left out, but an empty text that was given is written") {
  CHECK(encode(Sample{}) == R"({"id":0,"known":false})");
  CHECK(encode(Sample{.note = ""}) == R"({"id":0,"known":false,"note":""})");
}

TEST_CASE("a message is written as it was read") {
  const std::string json =
      R"({"id":65535,"known":true,"count":9,"parts":[{"volume":"a"},{}],"iops":1.050})";
  CHECK(encode(*decode_sample(json)) == json);
}

TEST_CASE("a missing or malformed member is never read as zero") {
  CHECK(decode_sample(R"({"id":0})").ok());
  for (const char* json : {"{}", "[]", "null", R"({"id":null})", R"({"id":65536})", R"({"id":-1})",
                           R"({"id":1.5})", R"({"id":1,"known":0})", R"({"id":1,"count":10})",
                           R"({"id":1,"parts":{}})", R"({"id":1,"parts":[{"volume":1}]})"}) {
    CAPTURE(json);
    CHECK_FALSE(decode_sample(json).ok());
  }
}

TEST_CASE("an unknown member is a fault of a request, but not of an answer") {
  for (const char* json : {R"({"id":1,"extra":1})", R"({"id":1,"parts":[{"extra":1}]})"}) {
    CHECK(request_faults(json).find("extra") != std::string::npos);
    CHECK(decode_sample(json).ok());
  }
}

TEST_CASE("all faults are reported, in the order of the declaration") {
  CHECK(request_faults(R"({"note":1,"count":7})") ==
        "id is missing; not seven; note must be a text");
}

TEST_CASE("a deferred member is written with its type, and received unchecked") {
  CHECK(encode(Sample{.later = std::vector<uint64_t>()}).ends_with(R"("later":[]})"));
  CHECK(decode_sample(R"({"id":1,"later":"all"})")->later.received.text_or_empty() == "all");
}

TEST_CASE("the description has the types, and says what is required") {
  std::string text;
  for (const MemberInfo& member : sample_members())
    text += member.type + (member.is_required ? "," : "?,");
  CHECK(text == "number,boolean?,number?,text?,list of object?,limit?,list of number?,");
}

TEST_CASE("each object of a list has one subject, also without an object around the list") {
  const std::string list = R"([{"snapshot":"s","volume":"a"},{"snapshot":"t"},{}])";
  for (const std::string& json : {list, R"({"parts":)" + list + "}"}) {
    const Value request = *parse_json(json);
    CHECK(marked_texts(sample_members(), request, as::subject) == Schema::Texts{"a", "t", ""});
    CHECK(marked_texts(sample_members(), request, as::new_name).empty());
  }
}

TEST_CASE("no limit is written as a dash, which every release accepts") {
  CHECK(encode(Fields::Limit{}) == R"("-")");
}
