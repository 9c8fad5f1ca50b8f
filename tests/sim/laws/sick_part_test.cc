// Law 1: a sick part costs no more than a dead one. Each of its cases also asks for the status, by
// law 3: there is no harm without a finding, and no finding without harm.
#include <fmt/format.h>

#include <algorithm>

#include "platform/base/units.h"
#include "sim/actor/adviser.h"
#include "sim/laws/troubles.h"

namespace sp::sim::laws {

namespace {

constexpr auto sick_before_measuring = std::chrono::seconds(50);
constexpr auto sick_measured = std::chrono::seconds(30);
constexpr auto sick_after_measuring = std::chrono::seconds(12);  // to check the status
constexpr auto sick_moment = std::chrono::seconds(4);
constexpr auto sick_wait_max = std::chrono::seconds(10);  // the promise of sp-guarantees(7)
constexpr auto sick_advice_repeated_after = std::chrono::minutes(1);
constexpr double sick_share_least = 0.75;

struct Rates {
  double well = 0, dead = 0;
  bool survives() const { return dead > well / 2; }
};

Status measure_rates(Case& one, const Shape& shape, Rates& rates) {
  SP_CHECK(shape.form(one));
  SP_TRY(rates.well, one.rate(std::chrono::seconds(10)));
  Cluster::Node& node = one.cluster.node(shape.sick);
  if (shape.is_one_server())
    one.cluster.world.disks().set_dead(node.server->paths.front(), true);
  else if (shape.has_client_on_sick_node())
    one.cluster.end_server(node, Cluster::Death::silent);
  else
    one.cluster.end_node(node, Cluster::Death::silent);
  SP_CHECK(one.wait(sick_wait_max));
  SP_TRY(rates.dead, one.rate(std::chrono::seconds(10)));
  return {};
}

struct SickCase {
  Case& one;
  const Shape& shape;
  const Trouble& trouble;
  const Rates& rates;
  Health before{};
  double rate = 0;

  Status check_service() const {
    const io::Duration waited = one.take_longest_wait();
    const bool must_serve = rates.survives() || trouble.kind == Trouble::Kind::moment;
    const double least = sick_share_least * (rates.survives() ? rates.dead : rates.well);
    if (must_serve && rate < least)
      return broken(
          fmt::format("{:.0f} requests a second, and {:.0f} with the node dead", rate, rates.dead));
    if (must_serve && waited >= sick_wait_max)
      return broken("a request has waited for " + format_duration(waited));
    if (trouble.kind == Trouble::Kind::slow && rate == 0)
      return broken("a needed part is not used");
    return {};
  }

  bool is_harm() const {
    if (trouble.kind == Trouble::Kind::moment) return false;
    const bool drive_fails =
        trouble.part == Trouble::Part::drive || trouble.part == Trouble::Part::journal;
    return (drive_fails && trouble.kind != Trouble::Kind::slow) ||
           rate < sick_share_least * rates.well;
  }

  // A status that is ok claims that the volume survives the loss of another node.
  Status check_claim() const {
    SP_TRY(const Health health, one.health_at(shape.sick == 1 ? 2 : 1));
    if (!health.is_ok() || !rates.survives() || trouble.kind == Trouble::Kind::moment ||
        shape.is_one_server())
      return one.wait(sick_after_measuring);
    Cluster::Node& other = one.cluster.node(shape.sick == 2 ? 1 : 2);
    one.cluster.end_node(other, Cluster::Death::silent);
    SP_CHECK(one.wait(sick_after_measuring - std::chrono::seconds(1)));
    if (one.take_longest_wait() >= sick_wait_max)
      return broken("the status was ok, but the loss of another node stops the volume");
    one.cluster.start_node(other);
    return one.wait(std::chrono::seconds(1));
  }

  Status check_status(NodeId asked) const {
    SP_TRY(const Health health, one.health_at(asked));
    const auto wrong = [&](const char* what) {
      return broken(fmt::format("node {} {}: {}", asked, what, health.text()));
    };
    if (is_harm() && !health.warns_of(shape.sick)) return wrong("does not name the sick node");
    if (rate >= sick_share_least * rates.well && health.severity == "critical")
      return wrong("says critical at full speed");
    if (rate == 0 && health.severity != "critical") return wrong("overlooks a standstill");
    for (const Finding& finding : health.findings) {
      if (finding.code == "REQUESTS-WAIT") continue;  // it names those who wait
      if (finding.severity != "note" && !finding.nodes.empty() &&
          !finding.nodes.contains(shape.sick) && !finding.nodes.contains(shape.down) &&
          !is_far_end_blamed(finding))
        return wrong("blames a healthy node");
    }
    return {};
  }

  // A cut link has two ends, and either may be set apart. Another finding names the sick one.
  bool is_far_end_blamed(const Finding& finding) const {
    return trouble.name.starts_with("link") && !finding.code.starts_with("DISK-ERRORS");
  }

  // A drive that has failed its tests needs the command that its finding names.
  Status check_return() const {
    Adviser adviser(one.cluster, sick_advice_repeated_after, false);
    const auto is_back = [&](const Health& health) {
      if (new_warnings(before, health).empty()) return true;
      if (trouble.kind == Trouble::Kind::for_good) adviser.tend();
      return false;
    };
    return one.await_health("ten minutes after the trouble", is_back, std::chrono::minutes(10));
  }

  Status run() {
    SP_TRY(before, shape.form(one));
    const io::Duration whole = sick_before_measuring + sick_measured + sick_after_measuring;
    const bool is_short = trouble.kind == Trouble::Kind::moment;
    trouble.begin(one.cluster, shape, is_short ? io::Duration(sick_moment) : whole);
    SP_CHECK(one.wait(is_short ? sick_wait_max : sick_before_measuring));
    SP_TRY(rate, one.rate(is_short ? sick_wait_max : sick_measured));
    SP_CHECK(check_service());
    SP_CHECK(check_status(shape.sick == 1 ? 2 : 1));
    // A node whose beacon is away still tells the truth. One that is cut off cannot know it.
    if (trouble.part == Trouble::Part::beacon) SP_CHECK(check_status(shape.sick));
    SP_CHECK(check_claim());
    one.cluster.stop_work();
    return check_return();
  }
};

}  // namespace

TEST_CASE("law 1: a sick part costs no more than a dead one") {
  for (const Shape& shape : shapes()) {
    std::optional<Rates> rates;
    for (const Trouble& trouble : troubles()) {
      const std::string name = fmt::format("law 1: {}, {}", shape.name, trouble.name);
      if (!trouble.fits(shape) || !is_chosen(name)) continue;
      if (!rates) {
        Case one(shape.name, shape.setup());
        Status measured = one.start();
        if (measured.ok()) measured = measure_rates(one, shape, rates.emplace());
        REQUIRE_EQ(measured.ok() ? "" : name + ": " + measured.error().message(), "");
      }
      judge(name, shape.setup(), [&](Case& one) {
        return SickCase{one, shape, trouble, *rates}.run();
      });
    }
  }
}

}  // namespace sp::sim::laws
