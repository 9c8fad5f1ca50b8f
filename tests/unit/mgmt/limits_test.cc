// The I/O limits that calls give to volumes, templates and tenants.
#include "cluster/map/limit_rules.h"
#include "token_bench.h"

namespace sp::mgmt::test {
namespace {

struct LimitsBench : TokenBench {
  LimitsBench() {
    agree(map::RaiseFeatureLevel{map::level_of_fine_limits});
    done(first, "POST VolumeTemplateUpdate/t", "{'iops':100}");
    done(first, "POST VolumeTemplateCreate", "{'name':'gold','placeAll':'ssd','readIops':900}");
    done(first, "POST VolumeCreate", volume("a"));
  }
  std::string update(const std::string& json) {
    return outcome(first, "POST VolumeUpdate/a", json);
  }
  bool has(const std::string& name, const map::Rates& rates) {
    return map::rates_in_force(row(name)) == rates;
  }
};

}  // namespace

TEST_CASE_FIXTURE(LimitsBench, "a burst needs a time and a lower limit, and goes with that limit") {
  for (const char* json : {"{'burstIops':300}", "{'burstSeconds':5}", "{'readIops':1.5}",
                           "{'burstIops':100,'burstSeconds':5}", "{'burstBw':300,'burstSeconds':5}",
                           "{'burstIops':300,'burstSeconds':86401}"})
    CHECK_MESSAGE(update(json) == "invalidParam", json);
  CHECK(update("{'burstIops':101,'burstSeconds':86400}") == "ok");
  CHECK(done(first, "GET Volume/a").elements().at(0)["burstIops"].integer_or_zero() == 101);
  CHECK(update("{'iops':200}") == "ok");
  CHECK(has("a", {{200}}));
}

TEST_CASE_FIXTURE(LimitsBench, "temporary limits end by themselves, whatever the clocks do") {
  for (const char* json : {"{'limitsFor':60}", "{'limitsFor':0,'iops':5}",
                           "{'limitsFor':60,'iops':5,'limitType':'perGiB'}"})
    CHECK_MESSAGE(update(json) == "invalidParam", json);
  CHECK(update("{'burstIops':300,'burstSeconds':5}") == "ok");
  const map::Rates usual = map::rates_in_force(row("a"));
  CHECK(update("{'writeIops':5,'limitsFor':60}") == "ok");
  done(first, "POST VolumeSnapshot/a", "{'name':'shot'}");
  CHECK(has("shot", usual));
  agree(map::EndTemporaryLimits{row("a").id, 1});  // of earlier ones
  SUBCASE("right clocks") {}
  SUBCASE("clocks that were set back") { member.cluster_time = {1, 1}; }
  world.run_for(std::chrono::seconds(55));
  CHECK(has("a", {{100, 0, 0, 5}}));
  world.run_for(std::chrono::seconds(7));
  CHECK(has("a", usual));
  CHECK(update("{'iops':'-','limitsFor':60}") == "ok");
  CHECK(has("a", {}));
  CHECK(update("{'readIops':7,'limitsFor':60}") == "ok");
  CHECK(has("a", {{0, 0, 7}}));
  CHECK(update("{'limitsFor':0}") == "ok");
  CHECK(has("a", usual));
}

TEST_CASE_FIXTURE(LimitsBench, "the tag qc gives a volume the limits of another template") {
  done(first, "POST VolumeCreate", volume("b", ",'tags':{'qc':'gold'}"));
  CHECK(has("b", {{0, 0, 900}}));
  done(first, "POST VolumeCreate", "{'name':'c','baseOn':'a','iops':7,'tags':{'qc':'gold'}}");
  CHECK(has("c", {{7, 0, 900}}));
  done(first, "POST VolumeTemplateUpdate/gold", "{'readIops':800,'propagate':true}");
  done(first, "POST VolumeTemplateUpdate/t", "{'iops':200,'propagate':true}");
  CHECK(has("a", {{200}}));
  CHECK(has("b", {{0, 0, 800}}));
  CHECK(update("{'tags':{'qc':'gold'}}") == "ok");
  CHECK(update("{'iops':7}") == "ok");
  CHECK(update("{'tags':{'qc':'gold'}}") == "ok");
  CHECK(has("a", {{7, 0, 800}}));
  CHECK(done(first, "POST VolumeUpdate/a", "{'tags':{'qc':'tin'}}")["note"].text() != nullptr);
  CHECK(has("a", {{200}}));
  CHECK(update("{'iops':7}") == "ok");
  CHECK(update("{'tags':{'qc':'t'}}") == "ok");
  CHECK(has("a", {{200}}));
}

TEST_CASE_FIXTURE(LimitsBench, "a tenant escapes neither its limits nor those of its template") {
  const std::string acme = tenant("acme", ",'writeBw':4096");
  CHECK(done(acme, "GET SpTenantsList").elements().at(0)["writeBw"].integer_or_zero() == 4096);
  const std::string gold = volume("b", ",'tags':{'qc':'gold'}");
  CHECK(outcome(acme, "POST VolumeCreate", gold) == "forbidden");
  done(acme, "POST VolumeCreate", volume("c", ",'tags':{'qc':'t'}"));
  for (const char* json : {"{'tags':{'qc':'gold'}}", "{'readIops':5}", "{'limitsFor':0}"})
    CHECK_MESSAGE(outcome(acme, "POST VolumeUpdate/c", json) == "forbidden", json);
  done(first, "POST SpTenantUpdate/acme", "{'maySetLimits':true}");
  done(acme, "POST VolumeCreate", gold);
  CHECK(map::limited_tenant_of(member.row, row("b")) != nullptr);
}

}  // namespace sp::mgmt::test
