#include "api/call.h"

#include <doctest/doctest.h>

#include "api/calls/buckets.h"
#include "api/errors.h"

using namespace sp;
using namespace sp::api;

TEST_CASE("the arguments of a path are escaped, and are not in the body") {
  const EncodedCall list = encode_call(BucketList{"a/b?{c}"});
  CHECK(list.path == "KV/List/a%2Fb%3F%7Bc%7D");
  CHECK_FALSE(list.is_post);
  CHECK(list.json.empty());
  const EncodedCall set = encode_call(BucketSet{"b", Schema::Tags{{"k", ""}}, 0});
  CHECK(set.is_post);
  CHECK(set.json == R"({"runIfVersionIs":0,"set":{"k":""}})");
}

TEST_CASE("a malformed answer to a change leaves its outcome open") {
  const auto empty = parse_json("{}");
  CHECK(decode_answer<AnswerOf<BucketSet>>(BucketSet::call, empty).error().code() ==
        Code::timed_out);
  CHECK(decode_answer<AnswerOf<BucketList>>(BucketList::call, empty).error().code() ==
        Code::failed);
  CHECK(decode_answer<Changed>(BucketSet::call, parse_json(R"({"ok":true,"generation":7})"))
            ->generation == 7);
  CHECK(decode_answer<Changed>(BucketSet::call, error_named(names::in_use, "")).error().reason() ==
        Reason::in_use);
}

TEST_CASE("the reason of an error comes from its name, else from its header") {
  const std::string text = "Split needs feature level 9";
  const Reason sent = reason_of_word(reason_word(Reason::unknown_client));
  CHECK(received_error(names::forbidden, text, sent).reason() == Reason::forbidden);
  CHECK(received_error(names::refused, text, sent).reason() == Reason::unknown_client);
  CHECK(received_error(names::refused, text).reason() == Reason::none);
  CHECK(received_error(names::refused, "no", reason_of_word("newer")).reason() == Reason::none);
  CHECK(received_error("newer", "no").code() == Code::failed);
}
