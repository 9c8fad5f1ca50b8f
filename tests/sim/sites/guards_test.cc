// What the receiver refuses of a sender that says what is not so.
#include <fmt/format.h>

#include "backup/stream/catalogue.h"
#include "rig.h"

namespace sp::sites::test {
namespace {

using replicate::Head;

struct Guarded : Rig {
  explicit Guarded(const std::string& lines = "accept = gold backups\nmin-delete-delay = 7d") {
    set_site("berlin", lines);
    create("a", 4);
    write("a", 0, 4, 1);
    REQUIRE(call("VolumeSnapshot/a", R"({"name":"secret"})").ok());
    point = "berlin:a@" + take("vm=1", {"a"});
    REQUIRE(run().status().ok());
  }
  std::string identity(const std::string& name) { return api::identity_of(map(), *find(name)); }
  Head head(const std::string& name) {
    return {.snapshot = fmt::format("{}.vv.{}", looker.home->id(), ++heads),
            .name = name,
            .template_name = "work",
            .size_bytes = 4 * block};
  }
  // The code of the refusal; "ok".
  static std::string word(const Result<api::Value>& answer) {
    return answer.ok() ? "ok" : std::string(code_name(answer.error().code()));
  }
  std::string say(const std::string& json) { return word(wait(caller->link().ask(json))); }
  std::string ask(const char* verb, const std::string& snapshot, const std::string& more = "") {
    return word(wait(caller->ask(verb, snapshot, more)));
  }
  std::string stream(const Head& of, bool whole = true) {
    auto answer = caller->link().ask(R"({"verb":"receive"})");
    replicate::Encoder encoder;
    const auto begin = encoder.begin(of), end = encoder.end();
    auto sink = caller->link().sink(caller->link().last_question());
    sink->write(begin, whole ? Bytes(end) : Bytes(), [](const Status&) {});
    sink.reset();
    return word(wait(std::move(answer)));
  }
  std::string name(const Head& of) {
    return say(fmt::format(R"({{"verb":"name","snapshots":["{}"]}})", of.snapshot));
  }
  std::string bring(const Head& of) {
    const std::string streamed = stream(of);
    const std::string outcome = streamed == "ok" ? name(of) : streamed;
    settle();
    return outcome;
  }
  int64_t date_of(const std::string& name) { return row_of(map(), *find(name)).delete_at_s; }

  std::string point;
  int heads = 0;
};

std::string as_word(Code code) { return std::string(code_name(code)); }

TEST_CASE("a sender cannot have a point deleted, and a backup only after the delay") {
  Guarded rig;
  CHECK_EQ(rig.ask("expire", rig.identity(rig.point), R"("at":1)"), as_word(Code::refused));
  CHECK_EQ(rig.ask("abandon", rig.identity(rig.point)), "ok");
  CHECK_EQ(rig.ask("delete", rig.identity(rig.point)), as_word(Code::invalid));
  CHECK_EQ(rig.date_of(rig.point), 0);
  const Head backup = rig.head("backup");
  REQUIRE_EQ(rig.bring(backup), "ok");
  const int64_t now_s = rig.looker.home->now_s();
  CHECK_EQ(rig.ask("expire", backup.snapshot, R"("at":-1)"), "ok");
  rig.settle();
  CHECK_GE(rig.date_of("berlin:backup"), now_s + 7 * 86400 - 1);
  CHECK_EQ(rig.ask("expire", backup.snapshot, fmt::format(R"("at":{})", now_s + 9'000'000)), "ok");
  CHECK_EQ(rig.ask("expire", backup.snapshot, R"("at":1)"), "ok");
  rig.settle();
  CHECK_EQ(rig.date_of("berlin:backup"), now_s + 9'000'000);
  rig.set_site("berlin", "accept = *");
  REQUIRE(rig.connect().ok());
  CHECK_EQ(rig.ask("expire", backup.snapshot), as_word(Code::refused));
}

TEST_CASE("late: a backup that is held while its sender lets it expire gets no date") {
  Guarded rig;
  const Head backup = rig.head("backup");
  REQUIRE_EQ(rig.bring(backup), "ok");
  rig.overtaking = {"POST", "SnapshotUpdate/berlin:backup", R"({"tags":{"sp-hold":"audit"}})"};
  CHECK_EQ(rig.ask("expire", backup.snapshot, R"("at":1)"), as_word(Code::stale));
  rig.settle();
  CHECK_EQ(rig.date_of("berlin:backup"), 0);
}

TEST_CASE("late: what has arrived of a stream stays when a user takes it as it is abandoned") {
  Guarded rig;
  const Head half = rig.head("half");
  REQUIRE_EQ(rig.stream(half), "ok");
  rig.settle();
  const VolumeId landing = rig.looker.home->landing(half.snapshot, "berlin")->id;
  rig.overtaking = {"POST", "VolumeUpdate/" + rig.looker.home->path_of(landing),
                    fmt::format(R"({{"rename":"mine","tags":{{"{}":""}}}})", replicate::token_tag)};
  CHECK_EQ(rig.ask("abandon", half.snapshot), as_word(Code::stale));
  CHECK_EQ(rig.ask("abandon", half.snapshot), "ok");
  rig.settle();
  CHECK(rig.find("mine") != nullptr);
}

TEST_CASE("a snapshot that would spoil a point, or is half of one, gets no name") {
  Guarded rig;
  for (const auto& [volume, of, slot] :
       {std::tuple{"a", "1", "p1"}, {"x", "1", "p1"}, {"x", "2", "p1"}, {"x", "2", "p9"}}) {
    Head more = rig.head("more");
    more.tags = rig.find(rig.point)->tags;
    more.tags[care::tag::volume] = volume;
    more.tags[care::tag::of] = of;
    more.tags[care::tag::slot] = slot;
    CHECK_EQ(rig.bring(more), as_word(Code::refused));
  }
  CHECK(rig.find("berlin:more") == nullptr);
}

TEST_CASE("points that two members take in the same second both get their names") {
  Guarded rig("accept = gold\nmembers = second.b third.b");
  const auto part = [&rig](const char* member, const char* volume, const char* slot) {
    Head head = rig.head(fmt::format("{}-{}", volume, slot));
    head.snapshot = fmt::format("{}.vv.{}", member, rig.heads);
    head.tags = rig.find(rig.point)->tags;
    head.tags[care::tag::volume] = volume;
    head.tags[care::tag::slot] = slot;
    return head;
  };
  CHECK_EQ(rig.bring(part("second.b", "x", "p1")), "ok");
  const auto is_received = [](const map::Volume& row) {
    return row.tags.contains(care::tag::from);
  };
  CHECK_EQ(points_in(rig.map(), is_received).size(), 2);
  // It would be taken for the point that is here.
  CHECK_EQ(rig.bring(part("third.b", "a", "p1")), as_word(Code::refused));

  // Both parts have moved to one member, which names them together.
  const Head one = part("second.b", "x", "p2"), other = part("third.b", "y", "p2");
  REQUIRE_EQ(rig.stream(one), "ok");
  REQUIRE_EQ(rig.stream(other), "ok");
  const std::string both =
      fmt::format(R"({{"verb":"name","snapshots":["{}","{}"]}})", one.snapshot, other.snapshot);
  CHECK_EQ(rig.say(both), "ok");
}

TEST_CASE("a sender reaches nothing that is not shared with it") {
  Guarded rig;
  const std::string secret = rig.identity("secret");
  for (const char* verb : {"give", "digest", "kin", "expire"})
    CHECK_EQ(rig.ask(verb, secret), as_word(Code::not_found));
  CHECK_EQ(rig.ask("give", rig.identity(rig.point), fmt::format(R"("base":"{}")", secret)),
           as_word(Code::not_found));
  Head clone = rig.head("clone");
  clone.base = secret;
  CHECK_EQ(rig.bring(clone), as_word(Code::stale));
  const auto holdings = rig.wait(rig.caller->have());
  CHECK(holdings->snapshots == std::set{rig.identity(rig.point)});
}

TEST_CASE("names, identities and the cluster's own tags are the receiver's") {
  Guarded rig;
  Head foreign = rig.head("foreign");
  foreign.snapshot = "other.b.1.1";
  CHECK_EQ(rig.bring(foreign), as_word(Code::refused));
  CHECK_EQ(rig.bring(rig.head("../a")), as_word(Code::invalid));
  Head tagged = rig.head(rig.point.substr(7));
  tagged.tags = {{"sp-hold", "1"}, {"sp-export.oslo", "1"}, {"colour", "red"}};
  const VolumeId before = rig.find(rig.point)->id;
  REQUIRE_EQ(rig.bring(tagged), "ok");
  CHECK_EQ(rig.find(rig.point)->id, before);
  const map::Volume* const beside = rig.find(rig.point + "." + tagged.snapshot);
  REQUIRE(beside != nullptr);
  CHECK(beside->tags ==
        Pairs{{"colour", "red"}, {"sp-from", "berlin"}, {"sp-origin", tagged.snapshot}});
  Head silver = rig.head("silver");
  silver.tags = {{care::tag::slot, "p"}, {care::tag::policy, "silver"}};
  CHECK_EQ(rig.bring(silver), as_word(Code::refused));
}

TEST_CASE("a stream that breaks off, or leaves something out, gets no name") {
  Guarded rig;
  Head half = rig.head("half");
  CHECK_EQ(rig.stream(half, false), as_word(Code::closed));
  CHECK_EQ(rig.name(half), as_word(Code::refused));
  half.start = 2 * block;
  CHECK_EQ(rig.bring(half), as_word(Code::stale));
  CHECK(rig.find("berlin:half") == nullptr);
  CHECK_EQ(rig.landings(), 1);
  CHECK(rig.run().status().ok());
  CHECK_EQ(rig.landings(), 0);
}

TEST_CASE("a flood ends at the bounds, and what is there stays") {
  Guarded rig("accept = *\nsnapshots = 5\nat-once = 2");
  int taken = 0;
  for (int i = 0; i < 8; ++i) taken += rig.bring(rig.head(fmt::format("n{}", i))) == "ok" ? 1 : 0;
  CHECK_EQ(taken, 4);
  Head heavy = rig.head("heavy");
  for (int i = 0; i < 30; ++i) heavy.tags[fmt::format("t{}", i)] = std::string(200, 'x');
  CHECK_EQ(rig.bring(heavy), as_word(Code::refused));

  for (int i = 0; i < 2; ++i) (void)rig.caller->link().ask(R"({"verb":"receive"})");
  CHECK_EQ(rig.say(R"({"verb":"receive"})"), as_word(Code::transient));
  const std::string abandon =
      fmt::format(R"({{"verb":"abandon","snapshot":"{}"}})", heavy.snapshot);
  rig.set_site("berlin", "accept = *");
  REQUIRE(rig.connect().ok());
  REQUIRE_EQ(rig.stream(Head{heavy.snapshot, "n", "", "", "work", block}, false),
             as_word(Code::closed));
  for (int i = 0; i < 200; ++i) (void)rig.caller->link().ask(abandon);
  CHECK_EQ(rig.say(R"({"verb":"have"})"), as_word(Code::closed));
  rig.check_arrived();
}

TEST_CASE("a session ends when its site is changed") {
  Guarded rig;
  rig.set_site("berlin", "");
  rig.cluster.world.run_for(std::chrono::seconds(31));
  CHECK_EQ(rig.say(R"({"verb":"have"})"), as_word(Code::closed));
}

}  // namespace
}  // namespace sp::sites::test
