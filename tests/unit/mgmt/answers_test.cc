// The answers, refusals and commands of all calls, against the digests in answers.digests.
// answers.samples has the requests, and says how others are derived from them.
//
//   SP_ANSWERS_TRANSCRIPT=FILE  writes each request and its outcome. To see why a digest has
//                               changed, compare the files from before and after your change.
//   SP_ANSWERS_WRITE=1          rewrites the digests
#include "sample_walk.h"

namespace sp::mgmt::test::answers {
namespace {

using Texts = SampleWalk::Texts;

// Values of other types, and those of the same type that are likely to be out of range.
std::vector<Value> replacements(const Value& value) {
  std::string list = R"([null,true,7,"nosuch",[],{})";
  if (value.boolean() != nullptr) list += ",false";
  if (value.integer() != nullptr)
    list += fmt::format(R"(,-1,0,1.5,70000,9223372036854775807,"{}")", *value.integer());
  if (value.text() != nullptr) list += fmt::format(R"(,"","a b/c","{:x<300}")", "");
  return SampleWalk::json_of(list + "]").elements();
}

// Adds `body` with each single fault at or below `part`, which is changed only meanwhile.
void add_faulty_bodies(const Value& body, Value& part, Texts& bodies) {
  const Value original = part;
  const auto add = [&] {
    bodies.push_back(to_json(body));
    part = original;
  };
  for (const Value& replacement : replacements(original)) {
    part = replacement;
    add();
  }
  if (!original.elements().empty()) {
    part.array()->push_back(original.elements().front());
    add();
    add_faulty_bodies(body, part.array()->back(), bodies);
  }
  if (original.object() == nullptr) return;
  part.object()->emplace_back("unknown", SampleWalk::json_of("1"));
  add();
  // This one shows the order of the faults.
  for (auto& [key, member] : *part.object()) member = SampleWalk::json_of("[[]]");
  add();
  for (size_t i = 0; i < original.members().size(); ++i) {
    part.object()->erase(part.object()->begin() + static_cast<ptrdiff_t>(i));
    add();
    add_faulty_bodies(body, part.object()->at(i).second, bodies);
  }
}

// The path with each of its arguments replaced by a name and a number that do not exist.
Texts paths_of_missing_objects(const Call& call, const std::string& path) {
  Texts paths;
  std::istringstream pattern{std::string(call.path)};
  size_t begin = 0;
  for (std::string part; std::getline(pattern, part, '/');) {
    const size_t end = std::min(path.find('/', begin), path.size());
    if (part.starts_with('{'))
      for (const char* missing : {"nosuch", "59"})
        paths.push_back(path.substr(0, begin) + missing + path.substr(end));
    begin = end + 1;
  }
  return paths;
}

std::string title_of(const Call& call) { return fmt::format("{} {}", call.method, call.path); }

class Recorder : public SampleWalk {
 public:
  Recorder() {
    if (const char* file = std::getenv("SP_ANSWERS_TRANSCRIPT")) transcript_.open(file);
  }

  // Empty if the call has no sample.
  std::string digest_line(const Call& call) {
    const Digest& digest = digests_[&call];
    if (digest.requests == 0) return "";
    return fmt::format("{}\t{}\t{}\t{:016x}", title_of(call), digest.requests, digest.successes,
                       digest.checksum);
  }

 private:
  struct Digest {
    uint64_t requests = 0, successes = 0, checksum = 0;
  };

  Response visit(const Sample& sample) override {
    call_ = sample.call;
    if (sample.verb == "keep") return ask("file", true, sample.path, sample.body);
    ask_as(all_roles_, sample.path, sample.body);
    if (sample.verb == "vary") vary(sample.path, sample.body);
    return {};
  }

  void vary(const std::string& path, const std::string& body) {
    const std::string unknown = R"({"unknown":1})";
    ask_as(all_roles_, path, unknown);
    // The other roles are refused before the body is read, or are treated like one of these.
    Texts roles{"admin"};
    if (call_->rule.least_role == Role::volumes) roles.emplace_back("volumes");
    if (call_->rule.scope != Scope::cluster) roles.emplace_back("tenant");
    if (call_->rule.scope > Scope::tenants) roles.emplace_back("host");
    ask_as(roles, "MultiCluster/" + path, body);
    for (const std::string& missing : paths_of_missing_objects(*call_, path))
      for (const std::string& json : {body, unknown}) ask_as(roles, missing, json);
    Texts bodies{"", "7", "[]", "{}"};
    if (!body.empty()) {
      Value json = json_of(body);
      add_faulty_bodies(json, json, bodies);
    }
    for (const std::string& json : std::set(bodies.begin(), bodies.end()))
      if (json != body) ask_as(roles, path, json);
  }

  void ask_as(const Texts& roles, const std::string& path, const std::string& body) {
    for (const std::string& role : roles)
      for (const bool careful : {true, false}) ask(role, careful, path, body);
  }

  Response ask(const std::string& role, bool careful, const std::string& path,
               const std::string& body) {
    auto [response, effects] = run(role, careful, call_->method, path, body);
    const std::string line = fmt::format("{}\t{} {} {}\t{} {}\t{} {}{}\n", title_of(*call_), scene_,
                                         role, careful ? careful_rules : driver_rules, path, body,
                                         response.status, response.body, effects);
    if (response.status == 0) FAIL_CHECK("no answer: ", line);
    if (transcript_.is_open()) transcript_ << line << std::flush;
    Digest& digest = digests_[call_];
    ++digest.requests;
    if (response.status == 200) ++digest.successes;
    digest.checksum = crc64(std::as_bytes(std::span(line)), digest.checksum);
    return response;
  }

  const Texts all_roles_{"admin", "operator", "volumes", "viewer", "host", "tenant"};
  const Call* call_ = nullptr;  // of the present line
  std::map<const Call*, Digest> digests_;
  std::ofstream transcript_;
};

TEST_CASE("answers: each call answers, refuses and proposes as recorded") {
  Recorder recorder;
  recorder.walk();
  std::set<std::string> digests;
  for (const Call& call : calls()) {
    const std::string digest = recorder.digest_line(call);
    CHECK_MESSAGE(!digest.empty(), "add a line to answers.samples for ", title_of(call));
    digests.insert(digest);
  }
  if (std::getenv("SP_ANSWERS_WRITE") != nullptr) {
    std::ofstream file(SampleWalk::folder() / "answers.digests");
    file << "# Written by answers_test.cc: call, requests, successes, checksum of the outcomes.\n";
    for (const std::string& digest : digests) file << digest << '\n';
  }
  const Texts recorded = SampleWalk::lines_without_comments("answers.digests");
  CHECK(recorded.size() == digests.size());
  for (const std::string& digest : recorded) digests.erase(digest);
  for (const std::string& digest : digests)
    FAIL_CHECK("not as recorded (see the top of this file): ", digest);
}

}  // namespace
}  // namespace sp::mgmt::test::answers
