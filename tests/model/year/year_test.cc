// SP_YEARS says how many years are lived, and SP_FIRST_YEAR the seed of the first.
#include "model/year/year.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <cstdlib>

#include "model/year/silence.h"

namespace sp::year {
namespace {

uint64_t setting(const char* name, uint64_t otherwise) {
  const char* const text = std::getenv(name);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

void live_years(bool with_customers, std::initializer_list<const char*> must_happen,
                StoreUse store_use = StoreUse::none) {
  constexpr uint64_t years_in_ci = 4;
  const uint64_t first = setting("SP_FIRST_YEAR", 1), years = setting("SP_YEARS", years_in_ci);
  Tally tally;
  for (uint64_t seed = first; seed < first + years; ++seed) {
    std::string wrong;
    {
      const Silence silence;
      wrong = Year(seed, tally, with_customers, store_use).live();
    }
    if (!wrong.empty()) FAIL_CHECK(wrong, "\nSP_FIRST_YEAR=", seed, " SP_YEARS=1 replays it");
  }
  if (std::getenv("SP_YEARS") != nullptr)
    for (const auto& [what, count] : tally) fmt::print("{:8} {}\n", count, what);
  if (years < years_in_ci) return;
  for (const char* const what : must_happen)
    CHECK_MESSAGE(tally[what] > 0, "it never happened: ", std::string(what));
}

TEST_CASE("in a year of two sites no promise of backups, alarms, bills or space is broken") {
  live_years(false, {"points deleted",
                     "sent difference",
                     "not sent",
                     "retag",
                     "move",
                     "revert",
                     "restore",
                     "restore refused",
                     "hold",
                     "copy",
                     "backup",
                     "switch",
                     "abort switch",
                     "tier point",
                     "freeze expires",
                     "thaw fails",
                     "destroy",
                     "move bulk",
                     "remove disk",
                     "remove disk refused",
                     "rename template",
                     "change member",
                     "change member refused"});
}

TEST_CASE("in a year with tenants and two clouds each machine keeps its owner and its copies") {
  live_years(true,
             {"revert guest", "restore guest", "renew tenant", "drain guest", "drain guest refused",
              "drain bulk", "drain bulk refused", "switch guests", "switch guests refused",
              "fail guests over", "fail guests over refused", "rejoin refused"});
}

TEST_CASE("in a year with a store that fails each listed point restores equal") {
  live_years(false,
             {"stored full", "stored increment", "stored resumed", "store run refused",
              "pruned full", "pruned increment", "pruned unfinished", "store prune refused"},
             StoreUse::with_faults);
}

TEST_CASE("in a year with a store that loses and archives objects no loss goes unnoticed") {
  live_years(false,
             {"lose part", "lose point", "archive", "restore during prune", "policy drops store",
              "marked point", "warning for a machine without a backup"},
             StoreUse::with_mishaps);
}

}  // namespace
}  // namespace sp::year
