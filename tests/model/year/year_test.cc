// SP_YEARS says how many years are lived, and SP_FIRST_YEAR the seed of the first.
#include "model/year/year.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

namespace sp::year {
namespace {

// The verbs print what they have done.
class Silence {
 public:
  Silence() : out_(dup(STDOUT_FILENO)), error_(dup(STDERR_FILENO)) {
    const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    redirect(nowhere, nowhere);
    close(nowhere);
  }
  ~Silence() {
    redirect(out_, error_);
    close(out_);
    close(error_);
  }
  Silence(const Silence&) = delete;
  Silence& operator=(const Silence&) = delete;

 private:
  static void redirect(int out, int error) {
    if (std::getenv("SP_YEAR_TALKS") != nullptr) return;
    std::fflush(nullptr);
    dup2(out, STDOUT_FILENO);
    dup2(error, STDERR_FILENO);
  }
  int out_, error_;
};

uint64_t setting(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

TEST_CASE("in a year of two sites no promise of backups, alarms, bills or space is broken") {
  constexpr uint64_t years_in_ci = 4;
  const uint64_t first = setting("SP_FIRST_YEAR", 1), years = setting("SP_YEARS", years_in_ci);
  Tally tally;
  for (uint64_t seed = first; seed < first + years; ++seed) {
    std::string wrong;
    {
      const Silence silence;
      wrong = Year(seed, tally).live();
    }
    if (!wrong.empty()) FAIL_CHECK(wrong, "\nSP_FIRST_YEAR=", seed, " SP_YEARS=1 replays it");
  }
  if (std::getenv("SP_YEARS") != nullptr)
    for (const auto& [what, count] : tally) fmt::print("{:8} {}\n", count, what);
  if (years < years_in_ci) return;
  for (const char* const what :
       {"points deleted", "sent difference", "not sent", "retag", "move", "revert", "restore",
        "restore refused", "hold", "copy", "backup", "switch here", "destroy", "move bulk",
        "remove disk", "remove disk refused", "rename template", "change member",
        "change member refused"})
    CHECK_MESSAGE(tally[what] > 0, "it never happened: ", std::string(what));
}

}  // namespace
}  // namespace sp::year
