// The recovery points of a machine that is not here, while a namesake moves between members.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include "backup/volumecare/run.h"
#include "model/year/model_mover.h"
#include "model/year/two_sites.h"

namespace sp::year {
namespace {

// Berlin has the machine vmid=1 with one point.
struct Namesakes : TwoSites {
  Namesakes() : TwoSites("tag:app=shop") {
    create(berlin, "db", R"("app":"shop","vmid":"1")");
    first_point = "db@vc-" + send_points(berlin);
  }

  void renumber() {
    post(berlin, "VolumeUpdate/db", R"({"tags":{"vmid":"2"}})");
    for (int n = 0; n < 2; ++n) send_points(berlin);
  }

  void move_namesake() {
    pass(std::chrono::hours(1));
    create(berlin, "namesake", R"("vmid":"1")");
    const VolumeId id = berlin.cluster.map().find_volume("namesake")->id;
    REQUIRE_EQ(trouble(cli::checked(move_to_member(berlin.cluster, potsdam.cluster, id, "all"))),
               "");
  }

  size_t run_retention() {  // yields how many points it has deleted
    const keeper::Report report = keeper::run_policies(berlin, berlin, {.past_brake = true}).take();
    REQUIRE_FALSE(report.ended_by.has_value());
    return report.deleted.size();
  }

  std::string first_point;
};

TEST_CASE_FIXTURE(Namesakes, "a move takes no part of the history of another machine along") {
  bool stays = true;
  SUBCASE("a plan has switched it away") { switch_to(rome); }
  SUBCASE("a plan has switched it away under another name") {
    renumber();
    switch_to(rome);
  }
  SUBCASE("it was deleted under another name") {
    renumber();
    post(berlin, "VolumeDelete/db");
  }
  SUBCASE("all points of a deleted machine go with its name") {
    post(berlin, "VolumeDelete/db");
    stays = false;
  }
  move_namesake();
  CHECK((read(berlin, first_point) == 1) == stays);
  CHECK((read(potsdam, first_point) == 0) == stays);
}

TEST_CASE_FIXTURE(Namesakes, "a machine that a plan has brought back moves with all its points") {
  switch_to(rome);
  switch_to(berlin);
  create(berlin, "new", R"("vmid":"1")");
  pass(std::chrono::hours(1));
  take_points(berlin);
  post(berlin, "VolumeDelete/db");
  const VolumeId id = berlin.cluster.map().find_volume("new")->id;
  REQUIRE_EQ(trouble(cli::checked(move_to_member(berlin.cluster, potsdam.cluster, id, "all"))), "");
  CHECK(read(potsdam, first_point) == 1);
}

TEST_CASE_FIXTURE(Namesakes, "an old point that a move has given a new serial replaces no other") {
  std::string tags;
  for (const auto& [key, value] : berlin.cluster.map().find_volume(first_point)->tags)
    if (key.starts_with("vc-"))
      tags += fmt::format(R"({}"{}":"{}")", tags.empty() ? "" : ",", key, value);
  renumber();
  post(berlin, "SnapshotDelete/" + first_point);
  bool is_deleted = false;
  SUBCASE("a plan has switched its machine away") { switch_to(rome); }
  SUBCASE("its machine was deleted") {
    post(berlin, "VolumeDelete/db");
    is_deleted = true;
  }
  store(berlin, care::config_bucket,
        {{care::config_key, "[volumecare]\n[policy:gold]\nevery = 1h\nlast = 2\n"}});
  run_retention();
  create(berlin, "carrier");
  post(berlin, "VolumeSnapshot/carrier", R"({"name":"returned","tags":{)" + tags + "}}");
  CHECK(run_retention() == 0);
  CHECK(berlin.look()->estate.series("vmid=2")->front().has_tag(care::tag::gone) == is_deleted);
}

}  // namespace
}  // namespace sp::year
