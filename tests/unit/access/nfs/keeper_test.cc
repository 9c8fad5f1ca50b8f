// The order of the steps is checked by fake_steps.h in all of these.
#include "fake_steps.h"

namespace sp::share::test {

namespace {

const std::vector<std::string> steps_up{"confirm", "inspect", "mark",   "attach", "tell",
                                        "format",  "mount",   "server", "grow"};

struct Served : Scene {
  Served() {
    start();
    run(1s);
    REQUIRE(keeper->serving());
  }
};

}  // namespace

TEST_CASE_FIXTURE(Served, "a blank volume gets a file system, and is served") {
  CHECK(taken == steps_up);
  CHECK((announced && !wiped));
  CHECK(admitted == lease_end);
  CHECK_EQ(keeper->trouble(), "");
}

TEST_CASE("what a volume holds is served or left alone, unless it is to be erased") {
  for (const Kind kind : {Kind::marked, Kind::xfs, Kind::ext2, Kind::partitions, Kind::other})
    for (const bool erases : {false, true}) {
      Scene scene;
      scene.content = kind;
      if (erases) scene.row.options[map::share_option::erase] = "yes";
      scene.start();
      scene.run(20s);
      const bool formats = erases || kind == Kind::marked;
      CHECK_EQ(scene.count("format"), formats ? 1 : 0);
      CHECK_EQ(scene.wiped, formats);
      CHECK_EQ(scene.keeper->serving(), formats || kind == Kind::xfs);
      if (scene.keeper->serving()) continue;
      CHECK_EQ(scene.taken.size(), 2u);
      CHECK(scene.keeper->trouble().starts_with("share 'home': cannot be served: "));
    }
}

TEST_CASE("a volume whose first block is lost can be erased, and is left alone otherwise") {
  for (const bool erases : {false, true}) {
    Scene scene;
    scene.content = Kind::xfs;
    scene.is_damaged = true;
    if (erases) scene.row.options[map::share_option::erase] = "yes";
    scene.start();
    scene.run(20s);
    CHECK_EQ(scene.keeper->serving(), erases);
    CHECK_EQ(scene.count("mark"), erases ? 1 : 0);
  }
}

TEST_CASE("the kernel never sees a file system that nobody vouches for") {
  for (const Kind kind : {Kind::blank, Kind::marked, Kind::xfs, Kind::ext4}) {
    Scene scene;
    scene.content = kind;
    scene.row.options[map::share_option::only_empty] = "yes";
    scene.start();
    scene.run(20s);
    const bool is_empty = kind == Kind::blank || kind == Kind::marked;
    CHECK_EQ(scene.keeper->serving(), is_empty);
    CHECK_EQ(scene.count("attach"), is_empty ? 1 : 0);
    CHECK_EQ(scene.keeper->trouble().find("--trust-content") == std::string::npos, is_empty);
  }
}

TEST_CASE("a step that fails is tried again, and the third failure hands the share on") {
  for (const std::string step :
       {"inspect", "mark", "attach", "format", "mount", "address", "server"})
    for (const int failures : {2, 3}) {
      CAPTURE(step);
      Scene scene;
      scene.failing[step] = failures;
      scene.start();
      scene.run(150ms);
      CHECK(scene.keeper->trouble().ends_with(step + " has failed"));
      CHECK(scene.is_silent());
      scene.run(5s);
      CHECK_EQ(scene.count("hand on"), failures - 2);
      CHECK(scene.keeper->serving());  // nobody has taken it
      CHECK_EQ(scene.keeper->trouble(), "");
    }
}

TEST_CASE_FIXTURE(Scene, "folders that no node can serve are refused, and not handed on") {
  failing["mount"] = 10;
  failure_head = map::hopeless_share;
  failure_reason = Reason::hopeless_share;
  start();
  run(20s);
  CHECK_EQ(count("mount") + count("hand on"), 1);
  CHECK(keeper->trouble().starts_with("share 'home': cannot be served: "));
}

TEST_CASE_FIXTURE(Scene, "a cluster that does not answer is no reason to hand a share on") {
  failing = {{"confirm", 10}, {"tell", 10}};
  start();
  run(10s);
  CHECK(keeper->serving());
  CHECK_EQ(count("hand on"), 0);
}

TEST_CASE("a share that is taken away at any moment is silent at once, and leaves nothing") {
  std::vector<std::string> failures = steps_up;
  failures.insert(failures.end(), {"address", "unmount", "detach", "nothing"});
  for (const std::string& step : failures)
    for (auto moment = 0ms; moment < 260ms; moment += 5ms)
      for (const bool fenced : {true, false}) {
        CAPTURE(step);
        CAPTURE(moment.count());
        Scene scene;
        scene.failing[step] = 1;
        scene.start();
        scene.run(moment);
        scene.keeper->leave(fenced);
        CHECK(scene.is_silent());
        CHECK_FALSE(scene.keeper->serving());
        scene.run(300ms);
        CHECK((scene.keeper->gone() && scene.is_clear()));
      }
}

TEST_CASE("a step that hangs does not keep a share that is to go") {
  for (const std::string step :
       {"inspect", "mark", "attach", "format", "mount", "server", "grow", "unmount"}) {
    CAPTURE(step);
    Scene scene;
    scene.hanging = step;
    scene.start();
    scene.run(1s);
    scene.keeper->leave(false);
    scene.run(1s);
    if (step == "unmount") CHECK_FALSE(scene.abandoned);
    scene.run(Keeper::unmount_patience);
    CHECK((scene.keeper->gone() && scene.is_clear()));
  }
}

TEST_CASE_FIXTURE(Served, "a server's word that the volume is lost is as good as the map's") {
  fenced = true;
  run(100ms);
  CHECK((keeper->gone() && is_clear()));
}

TEST_CASE_FIXTURE(Served, "a server that dies is started again; only deaths in a row count") {
  for (int i = 0; i < 4; ++i) {
    server_dies();
    run(Keeper::proven_after + 2s);
    CHECK(keeper->serving());
  }
  CHECK_EQ(count("hand on"), 0);
  CHECK_EQ(count("mount"), 1);
  for (int i = 0; i < 3; ++i) {
    server_dies();
    run(3s);
  }
  CHECK_EQ(count("hand on"), 1);
}

TEST_CASE_FIXTURE(Served, "a server that hangs is started again, unless the cluster is the cause") {
  is_hung = health.is_waiting = true;
  run(2 * Keeper::hung_after);
  health.is_waiting = false;
  run(Keeper::hung_after - 1s);
  CHECK_EQ(count("server"), 1);
  SUBCASE("it ends") {
    run(2s);
    CHECK((keeper->serving() && count("server") == 2 && count("mount") == 1));
    CHECK(keeper->trouble().ends_with("was started again"));
    run(Keeper::cure_shown_for + 1min);
    CHECK_EQ(keeper->trouble(), "");
  }
  SUBCASE("another trouble does not hide that") {
    failing["grow"] = 5;
    size_bytes *= 2;
    run(15s);
    CHECK(keeper->trouble().ends_with(
        "grow has failed; its file server did not answer, and was started again"));
  }
  SUBCASE("it cannot be killed") {
    is_unkillable = true;
    run(2s);
    CHECK((is_silent() && !keeper->serving() && count("hand on") == 0));
    run(Keeper::hung_after);
    CHECK_EQ(count("hand on"), 1);
  }
}

TEST_CASE_FIXTURE(Served, "a file system that has failed is mounted again") {
  health.failure = "it is shut down";
  SUBCASE("at once") {}
  SUBCASE("not while its writes are given up") {
    health.gives_up_writes = true;
    run(5s);
    CHECK((keeper->serving() && count("mount") == 1));
    health.gives_up_writes = false;
  }
  run(5ms);
  CHECK((is_silent() && keeper->trouble().ends_with("it is shut down")));
  run(1s);
  CHECK((keeper->serving() && count("mount") == 2 && count("attach") == 1));
  CHECK(keeper->trouble().find("was mounted again") != std::string::npos);
}

TEST_CASE_FIXTURE(Served,
                  "a step of the clock starts the server again, and a leap second does not") {
  node.set_wall_offset_ms(-1000);
  run(1s);
  CHECK_EQ(count("server"), 1);
  for (const int64_t offset_ms : {120'000, 0, 3'600'000}) {
    node.set_wall_offset_ms(offset_ms);
    run(5ms);
    CHECK(is_silent());
    run(1s);
    CHECK((keeper->serving() && keeper->trouble().empty()));
  }
  CHECK((count("server") == 4 && count("hand on") == 0));
}

TEST_CASE_FIXTURE(Served, "an election shuts clients out; a longer wait ends the server") {
  has_lease = false;
  run(2s);
  CHECK((answers && admitted < host.clock.now() && !keeper->serving()));
  has_lease = true;
  run(100ms);
  CHECK((keeper->serving() && count("server") == 1));

  SUBCASE("without a lease") {
    has_lease = false;
    run(4s);
    CHECK(is_silent());
    has_lease = true;
  }
  SUBCASE("this process has stood still, and wakes up to a lease") { world.run_for(4s); }
  run(100ms);
  CHECK((keeper->serving() && count("server") == 2));
  CHECK_EQ(keeper->trouble(), "");
}

TEST_CASE_FIXTURE(Served, "other clients get a new server, another size a grown file system") {
  row.clients = "10.0.0.7/32";
  run(100ms);
  CHECK_EQ(count("server"), 2);
  failing["grow"] = 5;
  size_bytes *= 2;
  run(1s);
  CHECK(keeper->serving());
  CHECK(keeper->trouble().ends_with("grow has failed"));
  run(60s);
  CHECK_EQ(keeper->trouble(), "");
  CHECK_EQ(count("grow"), 7);
  CHECK_EQ(count("server"), 2);
}

}  // namespace sp::share::test
