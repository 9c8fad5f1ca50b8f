// Bytes become text in one function.
#include "tools/cli/text_file.h"

#include <doctest/doctest.h>

#include <random>

#include "api/utf8.h"

namespace sp::cli {
namespace {

std::string text_or_refusal(std::string_view bytes) {
  const auto text = text_of(bytes);
  return text.ok() ? *text : text.error().message();
}

TEST_CASE("characters of each length are read from UTF-8 and from UTF-16") {
  using namespace std::string_view_literals;
  const std::string text = "a\u00e4\u20ac\U0001f600\r\n";
  CHECK(text_or_refusal(text) == text);
  CHECK(text_or_refusal("\xef\xbb\xbf" + text) == text);
  CHECK(text_or_refusal("\xff\xfe\x61\0\xe4\0\xac\x20\x3d\xd8\0\xde\r\0\n\0"sv) == text);
  CHECK(text_or_refusal("\xfe\xff\0\x61\0\xe4\x20\xac\xd8\x3d\xde\0\0\r\0\n"sv) == text);
  for (const char* empty : {"", "\xef\xbb\xbf", "\xff\xfe"}) CHECK(text_or_refusal(empty).empty());
}

TEST_CASE("what is no text is refused with its place, and is not quoted") {
  using namespace std::string_view_literals;
  CHECK(text_or_refusal("secret\n# K\xf6ln\n") ==
        "line 2 has a byte at column 4 that is not text in UTF-8: save the file as UTF-8");
  for (const std::string_view bytes : {
           "x\xc3"sv,                   // cut inside a character
           "x\0y\0"sv,                  // UTF-16 without its mark
           "\xff\xfex\0y"sv,            // cut inside a unit
           "\xff\xfex\0\x3d\xd8y\0"sv,  // half of a pair
       })
    CHECK(text_or_refusal(bytes).starts_with("line 1 has a byte at column 2 "));
  CHECK_FALSE(text_of("\xff\xfe\0\0x\0\0\0"sv).ok());  // UTF-32
}

TEST_CASE("bytes without a mark are read unchanged if they are UTF-8, and else refused") {
  constexpr std::string_view alphabet = "a\n\x80\x9f\xa4\xc0\xc3\xe0\xe2\xed\xf0";
  std::mt19937 random(1);
  for (int round = 0; round < 5000; ++round) {
    std::string bytes(random() % 6, ' ');
    for (char& byte : bytes) byte = alphabet[random() % alphabet.size()];
    const auto text = text_of(bytes);
    REQUIRE(text.ok() == api::is_utf8(bytes));
    if (text.ok()) CHECK(*text == bytes);
  }
}

}  // namespace
}  // namespace sp::cli
