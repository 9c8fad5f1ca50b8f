// SampleWalk: goes through answers.samples, and gives each request to a test in the state that the
// lines before it have left. The top of that file explains its lines.
#pragma once
#include <fstream>
#include <sstream>

#include "mgmt/service/dispatch.h"
#include "replay_bench.h"
#include "source_tree.h"

namespace sp::mgmt::test {

class SampleWalk {
 public:
  using Texts = std::vector<std::string>;
  struct Sample {
    std::string verb, method, path, body;
    const Call* call = nullptr;
  };

  virtual ~SampleWalk() = default;

  static std::filesystem::path folder() { return sp::test::source_tree() / "tests/unit/mgmt"; }
  static Value json_of(std::string_view text) { return parse_json(text).value(); }

  static Texts lines_without_comments(const std::string& name) {
    std::ifstream file(folder() / name);
    REQUIRE_MESSAGE(file.is_open(), name);
    Texts lines;
    for (std::string line; std::getline(file, line);)
      if (!line.empty() && !line.starts_with('#')) lines.push_back(line);
    return lines;
  }

  // Of a scene or an event, `method` is the name and `path` is the number.
  static Sample sample_of(std::string line) {
    if (const size_t at = line.find("$KEY"); at != line.npos)
      line.replace(at, 4, ReplayBench::key_of(9).public_key().text());
    std::istringstream words(line);
    Sample sample;
    std::getline(words >> sample.verb >> sample.method >> sample.path >> std::ws, sample.body);
    sample.call = call_of({sample.method, std::string(path_prefix) + sample.path});
    return sample;
  }

  void walk() {
    for (const std::string& line : lines_without_comments("answers.samples")) {
      CAPTURE(line);
      run_line(sample_of(line));
    }
  }

 protected:
  // For "keep", the last request that it runs is the one whose changes stay. Returns its response.
  virtual Response visit(const Sample& sample) = 0;

  ReplayBench::Outcome run(const std::string& role, bool careful, std::string_view method,
                           const std::string& path, const std::string& body) {
    return bench_.run({.method = std::string(method),
                       .path = std::string(path_prefix) + path,
                       .json = body,
                       .token = tokens_.at(role),
                       .careful = careful,
                       .is_encrypted = true});
  }

  ReplayBench bench_;
  std::string scene_ = "common";

 private:
  void run_line(const Sample& sample) {
    if (sample.verb == "scene") return begin_scene(sample.method);
    if (sample.verb == "event") return run_event(sample.method, std::atoi(sample.path.c_str()));
    REQUIRE_MESSAGE(sample.call != nullptr, "there is no such call");
    REQUIRE((sample.verb == "vary" || sample.verb == "once" || sample.verb == "keep"));
    const Response response = visit(sample);
    if (sample.verb != "keep") return;
    CHECK_MESSAGE(response.status == 200, response.body);
    bench_.keep_changes();
    if (sample.path == "SpTokenCreate")
      tokens_[json_of(sample.body)["name"].text_or_empty()] =
          json_of(response.body)["data"]["token"].text_or_empty();
  }

  void begin_scene(const std::string& name) {
    if (!common_) common_ = bench_.change_state();
    bench_.change_state() = *common_;
    scene_ = name;
  }

  void run_event(const std::string& name, int number) {
    ReplayBench::State& state = bench_.change_state();
    if (name == "node-down")
      REQUIRE(apply_really(state.map, map::NodeDown{static_cast<NodeId>(number)}).ok());
    else if (name == "name-seen-elsewhere")
      state.map.shadows["v"] = {"v", static_cast<ClusterId>(number)};
    else if (name == "services-hang")
      state.services_respond = false;
    else
      FAIL("there is no such event");
  }

  std::optional<ReplayBench::State> common_;  // each scene starts from it
  std::map<std::string, std::string> tokens_{{"file", "secret-token"}};
};

}  // namespace sp::mgmt::test
