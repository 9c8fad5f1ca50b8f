// What holds for every changing call, tried with the requests of answers.samples. A new call or
// member is covered as soon as it has its sample there.
#include "sample_walk.h"

namespace sp::mgmt::test::repeat {
namespace {

using Texts = SampleWalk::Texts;

// They ask a server, or leave a wish that the bench fulfils at once.
const std::set<std::string_view> acting_outside_map = {"DiskPack",
                                                       "DiskRetrim",
                                                       "SpDiskJournal",
                                                       "SnapshotFromRemote",
                                                       "SnapshotsRemoteUnexport",
                                                       "VolumeFromRemote"};
// Each request means one more.
const std::set<std::string_view> counting_calls = {
    "DiskScrubStart",    "SpDiskRetest",       "SpNodesReload",        "SpPointRevert",
    "SpTokenRotate",     "VolumeBackup",       "VolumeRevert",         "VolumeCreate",
    "VolumeSnapshot",    "VolumesGroupBackup", "VolumesGroupSnapshot", "SpDiskAllowReads",
    "SpSecretKeyRecover"};
// Secrets cannot be read back. The others say how a creation is done.
const std::set<std::string_view> no_settings = {"secret",       "targetSecret", "publicKey",
                                                "validSeconds", "force",        "erase",
                                                "trustContent", "dryRun"};

// False means the same as a missing member.
const std::set<std::string_view> only_flags = {"ownHandles", "fixed"};

// Without the versions of buckets, which rise with each command, and without the answers of
// clients.
std::vector<std::byte> content_of(map::Map map) {
  map.index = 0;
  for (auto& [name, bucket] : map.buckets) bucket.version = 0;
  for (auto& [key, row] : map.attachments)
    if (row.state == map::AttachmentState::requested) row.state = map::AttachmentState::ready;
  return map::encode(map, true);
}

bool is_creation(const Call& call) {
  const std::string_view name = call.name();
  return call.method == "POST" &&
         (name.ends_with("Create") || name.ends_with("Add") || name.ends_with("Snapshot") ||
          call.path.starts_with("KV/Create"));
}

class ChangeWalk : public SampleWalk {
 protected:
  struct Answer {
    Value data;
    std::string error, description;  // empty: a success
    std::string effects;
    std::vector<std::byte> content;  // of the map afterwards
    bool changed() const { return data["changed"].boolean_or_false(); }
  };

  virtual void try_change(const Sample& sample) = 0;

  Answer post(const Sample& sample, const std::string& mode = "", const std::string& role = "file",
              bool careful = true) {
    std::string path = sample.path;
    path.insert(path.find(sample.call->name()), mode);
    auto [response, effects] = run(role, careful, "POST", path, sample.body);
    REQUIRE_MESSAGE(response.status != 0, "no answer to ", path);
    const Value body = json_of(response.body);
    return {body["data"], body["error"]["name"].text_or_empty(),
            body["error"]["descr"].text_or_empty(), effects, content_of(bench_.map())};
  }

  // Runs `work` in the state that the last request has left, and then undoes that.
  void afterwards(const std::function<void()>& work) {
    const ReplayBench::State before = bench_.change_state();
    bench_.keep_changes();
    work();
    bench_.change_state() = before;
  }

  std::vector<std::byte> content() { return content_of(bench_.change_state().map); }

 private:
  Response visit(const Sample& sample) override {
    const bool is_dry = sample.body.find(R"("dryRun":true)") != std::string::npos;
    if (sample.method == "POST" && !is_dry) try_change(sample);
    if (sample.verb != "keep") return {};
    return run("file", true, sample.method, sample.path, sample.body).response;
  }
};

class Agreement : public ChangeWalk {
 public:
  std::set<const Call*> seen_changing;

 private:
  void try_change(const Sample& sample) override {
    if (scene_ != "common") {
      if (sample.call->rule.scope != Scope::cluster) dry_and_real(sample, "tenant", true);
      dry_and_real(sample, "file", false);
    }
    if (!dry_and_real(sample, "file", true).error.empty()) return;
    afterwards([&] {
      INFO("repeated");
      const Answer again = dry_and_real(sample, "file", true);
      const bool counts =
          counting_calls.contains(sample.call->name()) ||
          acting_outside_map.contains(sample.call->name()) ||
          sample.body.find("sizeAdd") != std::string::npos ||
          sample.body.find(R"("ro":[2],"force":true)") != std::string::npos;  // it fences again
      if (!counts) CHECK_FALSE(again.changed());
    });
  }

  Answer dry_and_real(const Sample& sample, const std::string& role, bool careful) {
    INFO(role, std::string(careful ? " careful" : " driver"));
    const std::vector<std::byte> before = content();
    const Answer dry = post(sample, "DryRun/", role, careful);
    CHECK(dry.content == before);
    CHECK_MESSAGE((dry.effects.empty() || dry.error == names::forbidden), dry.effects);
    CHECK(dry.data["dryRun"].boolean_or_false() == dry.error.empty());
    CHECK(dry.data["token"].is_null());
    Answer real = post(sample, "", role, careful);
    // A dry run asks neither servers nor clients.
    const bool is_outside = acting_outside_map.contains(sample.call->name());
    if (dry.error.empty() && (is_outside || !bench_.change_state().services_respond)) return real;
    CHECK(dry.error == real.error);
    CHECK(dry.description == real.description);
    if (!real.error.empty()) return real;
    CHECK(real.data["changed"].is_null() == !careful);
    CHECK(dry.changed() == (real.content != before));
    if (careful) CHECK(real.changed() == dry.changed());
    if (dry.changed()) seen_changing.insert(sample.call);
    return real;
  }
};

// Other values that may be valid: those that the member has in any sample, and some near ones.
class OtherValues {
 public:
  OtherValues() {
    for (const std::string& line : SampleWalk::lines_without_comments("answers.samples"))
      if (const auto body = parse_json(SampleWalk::sample_of(line).body); body.ok())
        for (const auto& [key, value] : body->members()) known_[key].insert(to_json(value));
  }

  // `body` with one other value in one of its members.
  std::vector<std::pair<std::string, std::string>> variants(const std::string& text) {
    std::vector<std::pair<std::string, std::string>> all;
    Value body = text.empty() ? Value() : SampleWalk::json_of(text);
    if (body.object() != nullptr) add_variants(body, body, all);
    return all;
  }

 private:
  void add_variants(const Value& body, Value& object,
                    std::vector<std::pair<std::string, std::string>>& all) {
    for (auto& [key, member] : *object.object()) {
      if (no_settings.contains(key)) continue;
      if (member.object() != nullptr) {
        add_variants(body, member, all);
        continue;
      }
      const Value original = member;
      for (const std::string& other : others_of(key, original)) {
        member = SampleWalk::json_of(other);
        all.emplace_back(key, to_json(body));
      }
      member = original;
    }
  }

  std::set<std::string> others_of(const std::string& key, const Value& value) {
    std::set<std::string> others = known_[key];
    if (value.boolean() != nullptr) others = {"true", "false"};
    if (value.integer() != nullptr)
      for (const int64_t number : {*value.integer() * 2, *value.integer() / 2})
        others.insert(std::to_string(number));
    if (value.text() != nullptr) others.insert(to_json(Value(*value.text() + "2")));
    // These mean that the member is not given.
    for (const std::string& none : Texts{to_json(value), "\"\"", "[]"}) others.erase(none);
    return others;
  }

  std::map<std::string, std::set<std::string>> known_;
};

class Comparisons : public ChangeWalk {
 public:
  std::set<const Call*> seen_existing;
  size_t differences_seen = 0;

 private:
  void try_change(const Sample& sample) override {
    if (!is_creation(*sample.call)) return;
    const Answer created = post(sample);
    if (!created.error.empty()) return;
    std::vector<Sample> others;
    for (const auto& [key, body] : values_.variants(sample.body)) {
      Sample other = sample;
      other.body = body;
      const Answer answer = post(other);
      if (answer.error.empty() && answer.content != created.content && !only_flags.contains(key))
        others.push_back(other);
    }
    CHECK(post(sample, "ExistOk/").content == created.content);
    afterwards([&] {
      if (post(sample, "DryRun/").changed()) return;  // it has no name
      check_repetition(sample, created);
      for (const Sample& other : others) check_differs(other);
    });
  }

  void check_repetition(const Sample& sample, const Answer& created) {
    const std::vector<std::byte> before = content();
    for (const char* const mode : {"DryRun/ExistOk/", "ExistOk/"}) {
      const Answer again = post(sample, mode);
      CHECK(again.description == "");
      CHECK(to_json(again.data["changed"]) == "false");
      CHECK(again.content == before);
      if (again.data["dryRun"].is_null())
        CHECK(to_json(again.data["globalId"]) == to_json(created.data["globalId"]));
    }
    seen_existing.insert(sample.call);
  }

  // It may name another object, which is then created.
  void check_differs(const Sample& other) {
    INFO(other.body);
    const Answer answer = post(other, "ExistOk/");
    CHECK((!answer.error.empty() || answer.changed()));
    if (answer.description.find("exists already, and") != std::string::npos) ++differences_seen;
  }

  OtherValues values_;
};

class ReadingBack : public ChangeWalk {
 public:
  ReadingBack() {
    for (const Call& call : calls())
      if (call.method == "GET" && call.path.find('{') == call.path.npos &&
          call.name() != "SpStateSave" && !call.name().starts_with("SpAudit"))
        lists_.emplace_back(call.path);
    lists_.emplace_back("KV/List/conf");
  }

  size_t settings_seen = 0;

 private:
  void try_change(const Sample& sample) override {
    const std::string_view name = sample.call->name();
    const bool sets = is_creation(*sample.call) || name.ends_with("Update") ||
                      name.find("Set") != name.npos || name.ends_with("Erasure") ||
                      name == "SpTargetExport";
    if (!sets || sample.verb != "vary") return;
    const Answer first = post(sample);
    if (!first.error.empty()) return;
    ReplayBench::State of_first;
    afterwards([&] { of_first = bench_.change_state(); });
    for (const auto& [key, body] : values_.variants(sample.body)) {
      Sample other = sample;
      other.body = body;
      const Answer answer = post(other);
      if (!answer.error.empty() || answer.content == first.content) continue;
      afterwards([&, &body = body] { CHECK_MESSAGE(is_shown_apart_from(of_first), body); });
      ++settings_seen;
    }
  }

  // The list that has shown the last difference is asked first.
  bool is_shown_apart_from(const ReplayBench::State& other) {
    const ReplayBench::State own = bench_.change_state();
    for (auto list = lists_.begin(); list != lists_.end(); ++list) {
      if (answer_in(own, *list) == answer_in(other, *list)) continue;
      std::rotate(lists_.begin(), list, list + 1);
      return true;
    }
    return false;
  }

  std::string answer_in(const ReplayBench::State& state, const std::string& list) {
    bench_.change_state() = state;
    bench_.change_state().map.index = 1000;
    return run("file", true, "GET", list, "").response.body;
  }

  Texts lists_;
  OtherValues values_;
};

TEST_CASE("repeat: the dry run, the real run and the repetition of each change agree") {
  Agreement test;
  test.walk();
  CHECK(test.seen_changing.size() > 80);
}

TEST_CASE("repeat: each creation accepts what it has created, and sees each other setting") {
  Comparisons test;
  test.walk();
  for (const Call& call : calls())
    if (is_creation(call)) CHECK_MESSAGE(test.seen_existing.contains(&call), call.path);
  CHECK(test.differences_seen > 80);
}

TEST_CASE("repeat: whatever can be set can be read back") {
  ReadingBack test;
  test.walk();
  CHECK(test.settings_seen > 200);
}

TEST_CASE_FIXTURE(TokenBench, "repeat: a clone into another template exists as asked for") {
  done(first, "POST VolumeTemplateCreate", "{'name':'t2','placeAll':'ssd','diskSets':4}");
  done(first, "POST VolumeCreate", volume("image"));
  done(first, "POST VolumeSnapshot/image", "{'name':'s'}");
  const auto clone = [&](const std::string& name, const std::string& template_name) {
    return outcome(first, "POST ExistOk/VolumeCreate",
                   "{'name':'" + name + "','parent':'s','template':'" + template_name + "'}");
  };
  CHECK(clone("c", "t2") == "ok");
  CHECK(clone("c", "t2") == "ok");
  CHECK(clone("c", "t") == "objectExists");
  CHECK(said == "volume 'c' exists already, and template is 't2', not 't'");
  CHECK(clone("image", "t") == "objectExists");
  CHECK(said == "volume 'image' exists already, and it is no clone of 's'");
}

TEST_CASE_FIXTURE(TokenBench, "repeat: a token that has expired does not exist as asked for") {
  const std::string request = "{'name':'ci','role':'viewer','expiresIn':60}";
  done(first, "POST SpTokenCreate", request);
  world.run_for(std::chrono::seconds(30));
  CHECK(outcome(first, "POST ExistOk/SpTokenCreate", request) == "ok");
  world.run_for(std::chrono::seconds(31));
  CHECK(outcome(first, "POST ExistOk/SpTokenCreate", request) == "objectExists");
}

TEST_CASE_FIXTURE(TokenBench, "repeat: a tenant learns nothing of the volume of another") {
  const std::string own = tenant("a"), other = tenant("b");
  done(own, "POST VolumeCreate", volume("v"));
  CHECK(outcome(own, "POST ExistOk/VolumeCreate", volume("v")) == "ok");
  CHECK(outcome(other, "POST ExistOk/VolumeCreate", volume("v")) == "objectExists");
  CHECK(said.find(", and ") == std::string::npos);
}

TEST_CASE_FIXTURE(TokenBench, "repeat: a dry run keeps the quorum, as the leading beacon would") {
  CHECK(outcome(first, "POST DryRun/SpNodeSetVoting/2", "{'voting':false}") == "ok");
  agree(map::NodeDown{3});
  agree(map::NodeDown{4});
  CHECK(outcome(first, "POST DryRun/SpNodeSetVoting/2", "{'voting':false}") == "operationRefused");
}

}  // namespace
}  // namespace sp::mgmt::test::repeat
