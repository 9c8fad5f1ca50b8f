#include "platform/base/text.h"

#include <doctest/doctest.h>

#include <random>

using namespace sp;

TEST_CASE("only ASCII letters get lower case") {
  CHECK(lower_case("@AZ[ az 09 \xc3\x84") == "@az[ az 09 \xc3\x84");
}

TEST_CASE("split text has the parts that were joined, whatever stands between them") {
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    std::vector<std::string> parts(random() % 5);
    std::string text(random() % 3, ',');
    for (std::string& part : parts) {
      if (&part != &parts.front()) text += std::string(random() % 3, ' ') + ",";
      part.assign(1 + random() % 3, static_cast<char>('a' + random() % 26));
      text += part;
    }
    text.append(random() % 3, ' ');
    CHECK_MESSAGE(split_text(text, " ,") == parts, text);
  }
}
