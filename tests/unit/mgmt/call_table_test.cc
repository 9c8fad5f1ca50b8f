// The table of calls against sp-api(7). tests/style/api_page.sh checks the page against the rows in
// the sources, so this test also finds a file whose rows calls.cc does not name.
#include <doctest/doctest.h>

#include <fstream>
#include <set>
#include <string>

#include "mgmt/calls.h"
#include "source_tree.h"

TEST_CASE("the table of calls and sp-api(7) have the same calls, each of them once") {
  std::ifstream page(sp::test::source_tree() / "man/sp-api.7");
  REQUIRE(page.is_open());
  std::set<std::string> entries;
  for (std::string line; std::getline(page, line);)
    if (line.starts_with(".It GET Pa ") || line.starts_with(".It POST Pa ")) entries.insert(line);
  for (const sp::api::Call& call : sp::api::calls()) {
    const std::string entry = ".It " + std::string(call.method) + " Pa " + std::string(call.path);
    CHECK_MESSAGE(entries.erase(entry) == 1, "not in the page, or twice in the table: ", entry);
    CHECK_MESSAGE(call.summary.ends_with('.'), "the summary is not a sentence: ", entry);
  }
  for (const std::string& entry : entries) FAIL_CHECK("not in the table: ", entry);
}
