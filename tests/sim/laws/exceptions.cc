#include "sim/laws/exceptions.h"

#include <fnmatch.h>

#include <algorithm>
#include <vector>

#include "source_tree.h"

namespace sp::sim::laws {

namespace {

struct Exception {
  std::string cases, words;
};

std::vector<Exception> read_exceptions() {
  std::ifstream file(test::source_tree() / "tests/sim/laws/exceptions.tsv");
  REQUIRE(file.is_open());
  std::vector<Exception> exceptions;
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with('#')) continue;
    const size_t tab = line.find('\t');
    REQUIRE_MESSAGE(tab != std::string::npos, line);
    exceptions.push_back({line.substr(0, tab), line.substr(tab + 1)});
  }
  return exceptions;
}

}  // namespace

bool may_fail(const std::string& name) {
  static const std::vector<Exception> exceptions = read_exceptions();
  return std::ranges::any_of(exceptions, [&name](const Exception& exception) {
    return fnmatch(exception.cases.c_str(), name.c_str(), 0) == 0;
  });
}

TEST_CASE("exceptions: sp-guarantees(7) has each of them") {
  std::ifstream file(test::source_tree() / "man/sp-guarantees.7");
  std::string page;
  for (std::string line; std::getline(file, line);) page += line + " ";
  REQUIRE_FALSE(page.empty());
  for (const Exception& exception : read_exceptions())
    CHECK_MESSAGE(page.find(exception.words) != std::string::npos, exception.words);
}

}  // namespace sp::sim::laws
