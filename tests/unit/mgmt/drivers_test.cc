// What the drivers of OpenStack, Proxmox, Kubernetes, CloudStack and OpenNebula send, and what they
// read of the answers.
#include "api/fields.h"
#include "driver_bench.h"
#include "mgmt/requests/core.h"
#include "mgmt/system/move_progress.h"

using namespace sp;
using namespace sp::mgmt;
using namespace sp::mgmt::test;

TEST_CASE("prefixes that name clusters mean this one") {
  DriverBench bench;
  const std::string own = location_id(bench.member.row.cluster.id);
  for (const std::string& prefix : std::vector<std::string>{
           "MultiCluster/", "RemoteCommand/demo/", "RemoteCommand/~" + own + "/MultiCluster/"})
    CHECK(bench.data("GET", prefix + "VolumesList").elements().size() == 2);
  CHECK(bench.error("POST", "RemoteCommand/~other.b/VolumeDelete/beta") == "objectDoesNotExist");
  CHECK(bench.member.commands.empty());
  for (const char* cut : {"RemoteCommand/", "RemoteCommand/demo", "MultiCluster/"})
    CHECK(bench.error("GET", cut) == "noSuchCall");
  const Value all = bench.data("GET", "MultiCluster/AllClusters/VolumesSpace");
  REQUIRE(all["clusters"].elements().size() == 1);
  CHECK(all["clusters"].elements()[0]["clusterId"].text_or_empty() == own);
  CHECK(to_json(all["clusters"].elements()[0]["response"]["data"]) ==
        to_json(bench.data("GET", "VolumesSpace")));
}

TEST_CASE("numbers may stand in quotes, and tags be numbers") {
  DriverBench bench;
  bench.data(
      "POST", "VolumeCreate",
      R"({"name":"n","template":"t3","size":"8192","iops":"70","tags":{"vm":12,"on":true,"at":1735150000.125}})");
  const Value volume = bench.shown("n");
  CHECK(volume["size"].integer_or_zero() == 8192);
  CHECK(volume["iops"].integer_or_zero() == 70);
  CHECK(to_json(volume["tags"]) == R"({"at":"1735150000.125","on":"true","vm":"12"})");
  bench.data("POST", "VolumesReassign", R"([{"volume":"n","rw":["1"]}])");
  CHECK(last_command<map::ReassignBeside>(bench).volumes.at(0).read_write.at(0) == 1);
  for (const char* size :
       {R"("")", R"("4096 ")", R"("-4096")", R"("4k")", R"("99999999999999999999")", "1000"})
    CHECK(bench.error("POST", "VolumeUpdate/n", std::string(R"({"size":)") + size + "}") ==
          "invalidParam");
  for (const char* json : {R"({"iops":"nan"})", R"({"iops":"inf"})", R"({"iops":-1})",
                           R"({"iops":1e30})", R"({"tags":{"a":[1]}})"})
    CHECK(bench.error("POST", "VolumeUpdate/n", json) == "invalidParam");
}

TEST_CASE("a volume of one sector, without a name and without limits") {
  DriverBench bench;
  bench.member.row.templates["t3"].limits = {.iops = 5, .bytes_per_second = 6};
  const std::string name =
      bench
          .data("POST", "MultiCluster/VolumeCreate",
                R"({"name":"","size":512,"iops":0,"bw":0,"parent":null,"template":"t3"})")["name"]
          .text_or_empty();
  REQUIRE(name.starts_with('~'));
  CHECK(bench.shown(name)["size"].integer_or_zero() == 4096);
  CHECK(bench.shown(name)["iops"].text_or_empty() == "-");
  CHECK(bench.shown(name)["bw"].text_or_empty() == "-");
  bench.data("POST", "VolumeAcquire/" + name, R"({"onRemoteAttached":"detachForce"})");
  CHECK(bench.error("POST", "VolumeAcquire/none") == "objectDoesNotExist");
  bench.data("POST", "VolumeSnapshot/" + name, R"({"name":""})");
  CHECK(bench
            .data("POST", "VolumesGroupSnapshot",
                  R"({"volumes":[{"name":"","volume":"beta"}]})")["ok"]
            .boolean_or_false());
}

TEST_CASE("a driver takes the name of a volume away") {
  DriverBench bench;
  bench.data("POST", "VolumeUpdate/beta", R"({"rename":""})");
  CHECK(bench.member.row.volumes.at(2).name.empty());
  bench.careful = true;
  CHECK(bench.error("POST", "VolumeUpdate/alpha", R"({"rename":""})") == "invalidParam");
}

TEST_CASE("a scrub that is asked for during a pause has been paused since it began") {
  DriverBench bench;
  const int64_t now_ms = bench.member.time().now_ms;
  bench.member.row.disk_care[100] = {.disk = 100,
                                     .scrubs = static_cast<uint32_t>(now_ms / 1000 - 5),
                                     .scrub_paused = true,
                                     .scrub_paused_ms = now_ms - 60'000};
  const Value disk = bench.data("GET", "DiskDescribe/100");
  CHECK(disk["scrubbingStartedBefore"].integer_or_zero() == 5);
  CHECK(disk["scrubbingPausedFor"].integer_or_zero() == 5);
}

TEST_CASE("what is refused for a moment is tried again for a driver, for a while") {
  DriverBench bench;
  const Error moment(Code::transient, "a snapshot of it is being taken");
  bench.member.refuse_next = moment;
  bench.data("POST", "VolumeUpdate/beta", R"({"sizeAdd":4096})");
  CHECK(bench.member.commands.size() == 2);
  CHECK(bench.shown("beta")["size"].integer_or_zero() == 8192);
  bench.member.refuse_next = moment;
  bench.member.changed = [&] { bench.member.refuse_next = moment; };
  CHECK(bench.error("POST", "VolumeUpdate/beta", R"({"sizeAdd":4096})") == "tryAgain");
  bench.careful = true;
  bench.member.commands.clear();
  CHECK(bench.error("POST", "VolumeUpdate/beta", R"({"sizeAdd":4096})") == "tryAgain");
  CHECK(bench.member.commands.size() == 1);
}

TEST_CASE("a fraction of a limit is kept") {
  DriverBench bench;
  bench.data("POST", "VolumeUpdate/beta", R"({"iops":1.5,"limitType":"perGiB"})");
  CHECK(bench.shown("beta")["iops"].text_or_empty() == "1.5");
  bench.data("POST", "VolumeUpdate/beta", R"({"bw":100})");
  CHECK(bench.shown("beta")["iops"].text_or_empty() == "1.5");
  bench.data("POST", "VolumeUpdate/beta", R"({"iops":"2.0"})");
  CHECK(bench.shown("beta")["iops"].integer_or_zero() == 2);
}

TEST_CASE("a disk has its size, and is as full as its blocks or its objects, if that is known") {
  DriverBench bench;
  const auto disk = [&] { return Value(bench.data("GET", "DisksList")["100"]); };
  bench.member.report_list = {};
  CHECK(disk()["capacity"].integer_or_zero() == int64_t{1} << 40);
  CHECK(disk()["fillPercent"].is_null());
  member::DiskReport report{.disk = 100};
  report.blocks_total = report.objects_total = 200;
  report.blocks_used = 85;
  for (const int objects : {10, 150}) {
    report.objects_used = objects;
    bench.member.report_list = {
        {.service = {ServiceKind::server, 1, 1}, .report = {.disks = {report}}}};
    CHECK(disk()["fillPercent"].integer_or_zero() == (objects == 10 ? 42 : 75));
  }
}

TEST_CASE("members that drivers read are there") {
  DriverBench bench;
  bench.member.report_list = {{.service = {ServiceKind::server, 1, 1},
                               .report = {.disks = {{.disk = 100, .blocks_used = (1 << 18) + 1}}}}};
  const Value disk = bench.data("GET", "DisksList")["100"];
  CHECK(disk["agCount"].integer_or_zero() == 2048);
  CHECK(disk["agAllocated"].integer_or_zero() == 3);
  CHECK(disk["agFree"].integer_or_zero() == 2045);
  CHECK(bench.data("GET", "AttachmentsList").elements().at(0)["tags"]["vm"].text_or_empty() == "7");
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"s"})");
  bench.stored->usage.held[1] = 8192;
  const Value both = bench.data("GET", "VolumesAndSnapshotsList")["volumes"];
  REQUIRE(both.elements().size() == 3);
  CHECK_FALSE(both.elements()[0]["snapshot"].boolean_or_false());
  CHECK(both.elements()[2]["snapshot"].boolean_or_false());
  CHECK(both.elements()[2]["storedSize"].integer_or_zero() == 8192);
  bench.member.row.disk_care[300] = {.disk = 300, .drain = map::Drain::on};
  CHECK(to_json(bench.data("GET", "VolumesGetStatus")["beta"]["softEjectingDrives"]) == "[300]");
}

TEST_CASE("Proxmox finds its tag only on the images that it can name") {
  using Tags = std::map<std::string, std::string>;
  DriverBench bench;
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"s"})");
  const auto is_offered = [&](size_t index, Tags tags) {
    tags["virt"] = "pve";
    std::next(bench.member.row.volumes.begin(), static_cast<ptrdiff_t>(index))->second.tags = tags;
    const Value rows = bench.data("GET", "VolumesAndSnapshotsList")["volumes"];
    return !rows.elements().at(index)["tags"]["virt"].is_null();
  };
  constexpr size_t volume = 0, snapshot = 2;
  CHECK(is_offered(snapshot, {{"pve-type", "iso"}}));
  CHECK(is_offered(snapshot, {{"pve-vm", "100"}, {"pve-base", "1"}}));
  CHECK(is_offered(snapshot, {{"pve-vm", "100"}, {"pve-snap", "s"}, {"pve-snap-v", "a.b.c"}}));
  CHECK_FALSE(is_offered(snapshot, {{"pve-vm", "100"}, {"pve-base", "0"}}));
  CHECK_FALSE(is_offered(snapshot, {{"pve-vm", "100"}, {"pve-disk", "state"}, {"pve-snap", "s"}}));
  CHECK_FALSE(is_offered(snapshot, {{"vc-slot", "20270101T0000Z"}}));
  CHECK_FALSE(is_offered(snapshot, {{"pve-vm", "100"}, {"pve-base", "1"}, {"salvaged", "x"}}));
  CHECK_FALSE(is_offered(volume, {{"pve-vm", "100"}}));
  bench.member.row.volumes.begin()->second.name.clear();
  CHECK(is_offered(volume, {{"pve-vm", "100"}}));
  bench.careful = true;
  CHECK(is_offered(snapshot, {{"vc-slot", "20270101T0000Z"}}));
}

TEST_CASE("a driver adds a writer, and a person is asked") {
  DriverBench bench;
  const char* const second =
      R"([{"volume":"alpha","rw":[1]},{"volume":"beta","detach":"all","force":true}])";
  bench.data("POST", "VolumesReassign", second);
  CHECK(last_command<map::ReassignBeside>(bench).forced == std::set<VolumeId>{2});
  const Response unknown =
      bench.call("POST", "VolumesReassign", R"([{"volume":"alpha","rw":[9]}])");
  CHECK(mentions(unknown, R"("invalidParam","descr":"No such client registered")"));
  bench.careful = true;
  CHECK(bench.error("POST", "VolumesReassign", R"([{"volume":"alpha","rw":[3]}])") ==
        "operationRefused");
  CHECK_FALSE(last_command<map::Reassign>(bench).force);
  CHECK(bench.error("POST", "VolumesReassign", second) == "invalidParam");
}

TEST_CASE("what is open is not detached, and nobody else gets it") {
  for (const char* call : {"VolumesReassign", "VolumesReassignWait"}) {
    DriverBench bench;
    const auto answer =
        bench.start("POST", call, R"([{"volume":"alpha","rw":[1],"detach":"all"}])");
    bench.client_answers(true);
    REQUIRE(answer->has_value());
    CHECK(mentions(**answer, R"("name":"busy")"));
    CHECK(mentions(**answer, "is open at client 2"));
    CHECK(bench.member.row.attachment(1, 1) == nullptr);
  }
}

TEST_CASE("a detach is over when it is answered, so a deletion may follow") {
  DriverBench bench;
  CHECK(bench.error("POST", "VolumeDelete/alpha") == "busy");
  SUBCASE("two calls") {
    const auto answer =
        bench.start("POST", "VolumesReassign", R"([{"volume":"alpha","detach":"all"}])");
    bench.settle();
    CHECK_FALSE(answer->has_value());
    bench.client_answers(false);
    CHECK(answer->value().status == 200);
    bench.data("POST", "VolumeDelete/alpha");
  }
  SUBCASE("detach") {
    const auto open = bench.start("POST", "VolumeDelete/alpha", R"({"onAttached":"detach"})");
    bench.client_answers(true);
    CHECK(mentions(open->value(), "is open at"));
    const auto closed = bench.start("POST", "VolumeDelete/alpha", R"({"onAttached":"detach"})");
    bench.client_answers(false);
    CHECK(closed->value().status == 200);
  }
  SUBCASE("by force") {
    CHECK(bench.error("POST", "VolumeDelete/alpha", R"({"onAttached":"yes"})") == "invalidParam");
    bench.data("POST", "VolumeDelete/alpha", R"({"onAttached":"detachForce"})");
  }
  CHECK(bench.member.named("alpha") == 0);
}

TEST_CASE("a volume that leaves for another member is busy, and no careful deletion detaches it") {
  DriverBench bench;
  bench.careful = true;
  const VolumeId alpha = bench.member.named("alpha");
  bench.member.row.departures[5] = {.id = 5, .volumes = {alpha}};
  CHECK(bench.shown("alpha")["busy"].text_or_empty().starts_with("is being moved to another"));
  CHECK(bench.shown("beta")["busy"].is_null());
  const auto answer = bench.call("POST", "VolumeDelete/alpha", R"({"onAttached":"detachForce"})");
  CHECK(mentions(answer, "is being moved"));
  CHECK(bench.member.row.attachment(alpha, 2) != nullptr);
}

TEST_CASE("a careful deletion cancels the move to another template, unless it is refused") {
  DriverBench bench;
  for (const std::string name : {"alpha", "beta"})
    bench.data("POST", "VolumeUpdate/" + name, R"({"template":"t2"})");
  bench.careful = true;
  CHECK(mentions(bench.call("POST", "VolumeDelete/alpha"), "is attached"));
  CHECK(bench.member.row.moves.size() == 2);
  bench.data("POST", "VolumeDelete/beta");
  CHECK(bench.member.row.moves.size() == 1);
  CHECK(bench.member.named("beta") == 0);
}

TEST_CASE("a move to another template that lacks space is a finding at once") {
  DriverBench bench;
  bench.data("POST", "VolumeUpdate/beta", R"({"template":"t2"})");
  MoveStatus& status = bench.api->core().shared<MoveProgress>().moves[bench.member.named("beta")];
  status.lacks_space = true;
  CHECK(mentions(bench.call("GET", "SpStatus"), "beta to template 't2' waits for free space"));
  status.lacks_space = false;
  CHECK_FALSE(mentions(bench.call("GET", "SpStatus"), "MOVE-STALLED"));
}

TEST_CASE("the deletion of what a rebase needs is refused before it detaches") {
  DriverBench bench;
  const VolumeId alpha = bench.member.named("alpha"), beta = bench.member.named("beta");
  bench.member.row.moves[beta] = {.volume = beta, .snapshot = alpha};
  const auto answer = bench.call("POST", "VolumeDelete/alpha", R"({"onAttached":"detachForce"})");
  CHECK(mentions(answer, "is needed"));
  CHECK(bench.member.row.attachment(alpha, 2) != nullptr);
}

TEST_CASE("a client that does not run, or does not answer, detaches when it can") {
  DriverBench bench;
  SUBCASE("down") { bench.member.row.services.at({ServiceKind::client, 2, 1}).up = false; }
  SUBCASE("silent") {}
  const auto answer =
      bench.start("POST", "VolumesReassign", R"([{"volume":"alpha","detach":[2]}])");
  REQUIRE(bench.world.run_until([&] { return answer->has_value(); }, std::chrono::seconds(30)));
  CHECK((*answer)->status == 200);
  CHECK(bench.member.row.attachment(1, 2)->state == map::AttachmentState::detaching);
}

TEST_CASE("a freeze that waits for a detach does not freeze another volume of that name") {
  DriverBench bench;
  auto& map = bench.member.row;
  const VolumeId alpha = bench.member.named("alpha"), beta = bench.member.named("beta");
  for (auto& [key, row] : map.attachments) row.state = map::AttachmentState::detaching;
  const auto answer = bench.start("POST", "VolumeFreeze/alpha");
  bench.settle();
  REQUIRE_FALSE(answer->has_value());
  bench.data("POST", "VolumeUpdate/alpha", R"({"rename":"old"})");
  bench.data("POST", "VolumeUpdate/beta", R"({"rename":"alpha"})");
  map.attachments.clear();
  bench.api->map_changed();
  bench.settle();
  CHECK(answer->value().status != 200);
  CHECK_FALSE((map::is_snapshot(map, alpha) || map::is_snapshot(map, beta)));
}

TEST_CASE("a volume in another template than its snapshot moves there") {
  DriverBench bench;
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"s"})");
  SUBCASE("parent") {
    bench.data("POST", "VolumeCreate", R"({"name":"c","parent":"s","template":"t2"})");
  }
  SUBCASE("baseOn") {
    bench.data("POST", "VolumeCreate", R"({"name":"c","baseOn":"beta","replication":2})");
  }
  SUBCASE("the snapshot says so") {
    bench.data("POST", "SnapshotUpdate/s", R"({"template":"t2","iops":1000})");
    const Value snapshot = bench.data("GET", "Snapshot/s").elements().at(0);
    CHECK(snapshot["templateName"].text_or_empty() == "t3");
    CHECK(snapshot["iops"].integer_or_zero() == 1000);
    bench.data("POST", "VolumeCreate", R"({"name":"c","parent":"s"})");
  }
  CHECK(last_command<map::MoveVolume>(bench).volume == bench.member.named("c"));
  CHECK(last_command<map::MoveVolume>(bench).template_name == "t2");
}

TEST_CASE("what a driver asks of a volume that moves takes the place of the move") {
  DriverBench bench;
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"s"})");
  bench.data("POST", "VolumeUpdate/beta", R"({"template":"t2"})");
  const size_t moves = bench.member.commands.size();
  CHECK(bench.error("POST", "VolumeFreeze/beta", R"({"wrong":1})") == "invalidParam");
  REQUIRE(bench.member.commands.size() == moves);
  bench.data("POST", "VolumeUpdate/beta", R"({"template":"t2"})");
  REQUIRE(bench.member.row.moves.size() == 1);
  bench.data("POST", "VolumeRevert/beta", R"({"toSnapshot":"s","revertSize":true})");
  CHECK(last_command<map::RevertAcross>(bench).volume == 2);
  SUBCASE("delete") { bench.data("POST", "VolumeDelete/beta"); }
  SUBCASE("freeze") { bench.data("POST", "VolumeFreeze/beta"); }
  SUBCASE("back") { bench.data("POST", "VolumeUpdate/beta", R"({"template":"t3"})"); }
  CHECK(bench.member.row.moves.empty());
}

TEST_CASE("a volume goes back to a snapshot with its size, or with that of the snapshot") {
  DriverBench bench;
  bench.data("POST", "VolumeSnapshot/beta", R"({"name":"small"})");
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"foreign"})");
  bench.data("POST", "VolumeUpdate/beta", R"({"size":8192})");
  bench.data("POST", "VolumeRevert/beta", R"({"toSnapshot":"small","revertSize":false})");
  CHECK(bench.shown("beta")["size"].integer_or_zero() == 8192);
  bench.data("POST", "VolumeRevert/beta", R"({"toSnapshot":"small","revertSize":true})");
  CHECK(bench.shown("beta")["size"].integer_or_zero() == 4096);
  CHECK(bench.error("POST", "VolumeRevert/beta",
                    R"({"toSnapshot":"foreign","revertSize":false})") == "operationRefused");
  bench.data("POST", "VolumeRevert/beta", R"({"toSnapshot":"foreign"})");
  last_command<map::RevertAcross>(bench);
  bench.careful = true;  // the state refuses that
  bench.data("POST", "VolumeRevert/beta", R"({"toSnapshot":"foreign"})");
  last_command<map::RevertVolume>(bench);
}

TEST_CASE("a volume goes back to a recovery point of the volume that it has replaced") {
  DriverBench bench;
  bench.data("POST", "VolumeSnapshot/alpha", R"({"name":"point","tags":{"vc-volume":"old"}})");
  bench.data("POST", "VolumeUpdate/beta", R"({"tags":{"vc-id":"old"}})");
  bench.careful = true;
  bench.data("POST", "VolumeRevert/beta", R"({"toSnapshot":"point","now":true})");
  last_command<map::RevertAcross>(bench);
}

TEST_CASE("names of errors, and propagate alone, are as drivers know them") {
  DriverBench bench;
  const char* const stale = R"({"set":{"a":"2"},"runIfVersionIs":3})";
  CHECK(bench.error("POST", "KV/Set/conf", stale) == "runIfVersionIsMismatch");
  bench.data("POST", "VolumeTemplateUpdate/t3", R"({"propagate":true})");
  last_command<map::LimitVolumes>(bench);
  bench.careful = true;
  CHECK(bench.error("POST", "KV/Set/conf", stale) == "versionMismatch");
  CHECK(bench.error("POST", "VolumeDelete/alpha") == "operationRefused");
}

TEST_CASE("with a default template, a driver creates volumes that have only a class of service") {
  DriverBench bench;
  // What StorPool's Cinder driver 2.4.0 sends.
  const auto request = [](const std::string& name, const std::string& qos_class) {
    return R"({"name":")" + name + R"(","size":4096,"tags":{"qc":")" + qos_class + R"("}})";
  };
  const auto template_of = [&](const std::string& name, const std::string& json) {
    bench.data("POST", "VolumeCreate", json);
    return bench.shown(name)["templateName"].text_or_empty();
  };
  CHECK(bench.error("POST", "VolumeCreate", request("a", "t2")) == "invalidParam");

  bench.member.row.buckets["sp-settings"].pairs["default-template"] = "t3";
  CHECK(template_of("a", request("a", "t2")) == "t2");
  CHECK(template_of("b", request("b", "gold")) == "t3");
  CHECK(bench.shown("b")["tags"]["qc"].text_or_empty() == "gold");
  CHECK(template_of("c", R"({"name":"c","size":4096})") == "t3");
  CHECK(template_of("d", R"({"name":"d","size":4096,"template":"t3","tags":{"qc":"t2"}})") == "t3");
  CHECK(template_of("e", R"({"name":"e","size":4096,"replication":2})") == "t2");
  CHECK(template_of("f", R"({"name":"f","baseOn":"a","tags":{"qc":"t3"}})") == "t2");

  bench.member.row.buckets["sp-settings"].pairs["default-template"] = "gone";
  CHECK(bench.error("POST", "VolumeCreate", request("g", "gold")) == "objectDoesNotExist");
  bench.careful = true;
  CHECK(bench.error("POST", "VolumeCreate", request("g", "t2")) == "invalidParam");
}
