// Moves between members for callers that cannot accept a risk with an option.
#include "mgmt/planning/safeguards.h"
#include "mgmt/system/move_guards.h"
#include "system_rig.h"

namespace sp::sim {
namespace {

bool status_says(SystemRig& rig, const std::string& text) {
  return api::to_json(SystemRig::ok(rig.get(0, "SpStatus"))).find(text) != std::string::npos;
}

TEST_CASE("a volume that a cloud acquires stays and serves, until the safeguards only warn") {
  SystemRig rig(1, 2, SystemRig::setup_of(1));
  const std::string id = rig.create(0, "shop", R"(,"tags":{"cvm":"7"})");
  rig.create(1, "mail", R"(,"tags":{"cvm":"7"})");
  SystemRig::ok(rig.reassign(0, id, "rw"));
  const auto acquire = [&] {
    return SystemRig::ok(rig.post(1, "MultiCluster/VolumeAcquire/" + id,
                                  R"({"onRemoteAttached":"detachForce"})"))["note"]
        .text_or_empty();
  };
  CHECK(acquire().find("safeguards warn --in simulated") != std::string::npos);
  CHECK(rig.map(0).departures.empty());
  CHECK(status_says(rig, "the move of 'shop' to 'm1' is left out"));
  const auto disk = rig.use(1, id);
  CHECK_EQ(rig.map(0).attachments.size(), 1);

  SystemRig::ok(rig.post(0, "KV/Set/sp-settings", R"({"set":{"safeguards":"warn"}})"));
  CHECK(!SystemRig::ok(rig.move(0, id, 1, R"(,"dryRun":true)"))["note"].is_null());
  CHECK(!status_says(rig, "is allowed"));
  CHECK(acquire().ends_with("one virtual machine cvm=7 with 'mail'"));
  rig.until_moved(id, 1);
  CHECK(status_says(rig, "the move of 'shop' to 'm1' is allowed"));
  CHECK_EQ(rig.map(0).buckets.at("sp-safeguards").pairs.size(), 2);
  rig.verify(disk);
  for (Cluster::Node& node : rig.member(0).nodes) rig.member(0).set_clock(node, 25 * 3'600'000);
  rig.pass(std::chrono::seconds(5));
  CHECK(!status_says(rig, "SAFEGUARD"));
}

TEST_CASE("only the setting allows fewer copies and clear text") {
  SystemRig rig(2, 1, SystemRig::setup_of(1), false);
  mgmt::CheckStep step;
  step.manifest.value.rows.emplace_back().template_name = "work";
  step.protection.emplace().value = {{"work", {3, 3, 2, 3, false}}};
  const auto warnings = [&](mgmt::Leniency leniency) {
    step.leniency = static_cast<uint32_t>(leniency);
    const auto found = mgmt::check_guards(rig.map(0), step, "a");
    return found.ok() ? std::to_string(found->size()) : "refused";
  };
  CHECK_EQ(warnings(mgmt::Leniency::none), "refused");
  CHECK_EQ(warnings(mgmt::Leniency::by_setting), "1");
  step.encrypts = true;
  CHECK_EQ(warnings(mgmt::Leniency::none), "refused");
  CHECK_EQ(warnings(mgmt::Leniency::by_setting), "2");
}

}  // namespace
}  // namespace sp::sim
