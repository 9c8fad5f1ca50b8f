// A command tells the faults of a request by the names of its options.
#include "tools/cli/option_names.h"

#include <doctest/doctest.h>

#include "api/calls/disks.h"
#include "api/calls/templates.h"

namespace sp::cli {
namespace {

// What the management service says of this request, as a command prints it.
template <class Request>
std::string told_faults(std::string_view json) {
  const api::Value value = *api::parse_json(json);
  api::Fields faults(value);
  api::Schema reader(faults);
  Request().fields(reader);
  return with_option_names(faults.finish().error().message());
}

TEST_CASE("each fault of a request names its option, and a range has its unit") {
  CHECK(told_faults<api::SpHealingSet>(R"({"afterSeconds":9999999,"moveRate":5})") ==
        "--after must be a whole number, 0 to 2592000 seconds; --move-rate must be at least "
        "1048576 bytes a second, or 0 for the default");
  CHECK(told_faults<api::TemplateSettings>(R"({"placeTail":"a b"})")
            .starts_with("--place-tail: 'a b' is not"));
  CHECK(told_faults<api::TemplateSettings>(R"({"erasure":{"afterMs":999999999999999}})") ==
        "--erasure-after must be ten years at the most");
}

TEST_CASE("names and plain words that look like a member stay as they are") {
  for (const char* text : {"", "; ", "volume 'placeAll' does not exist", "graceful: no", "grace"})
    CHECK(with_option_names(text) == text);
}

}  // namespace
}  // namespace sp::cli
