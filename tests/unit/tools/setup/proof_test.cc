// The rules of sp-setup --prove, on made-up results. tests/system/prove_test.sh runs the job.
#include "tools/setup/proof.h"

#include <doctest/doctest.h>
#include <fmt/format.h>

#include <functional>
#include <sstream>

#include "platform/io/random.h"

namespace sp::setup {
namespace {

using Texts = std::vector<std::string>;

// One letter for each node: the room of a server, or 'w' for a witness.
ProofFacts proof_facts(const std::string& shape) {
  ProofFacts facts;
  facts.templates = {{"default", {"all"}, uint64_t{1} << 40}};
  for (const char letter : shape) {
    const auto id = static_cast<NodeId>(facts.nodes.size() + 1);
    const std::string room = letter == 'w' ? "" : fmt::format("secret-{}", letter);
    facts.nodes.push_back({id, room, true, {fmt::format("10.9.9.{}", id)}, {4711}});
    if (letter != 'w')
      facts.disks.push_back({static_cast<DiskId>(id * 100 + 1), id, true, false, true, {"all"}});
  }
  return facts;
}

struct MadeUpLink {
  double mbit = 10000, delay_us = 50, resent = 0;
};

// Does what the shell does.
struct MadeUpProof {
  explicit MadeUpProof(const std::string& shape) : facts(proof_facts(shape)) {}

  void measure_drives() {
    for (std::string steps; !(steps = drive_steps(facts)).empty();) {
      std::istringstream lines(steps);
      for (std::string file, rest; lines >> file && std::getline(lines, rest);) {
        Texts rows;
        for (const ProofFacts::Disk& disk : facts.disks)
          rows.push_back(fmt::format(R"({{"disk":{},"durable_us":{},"durable_mib_per_second":{}}})",
                                     disk.id, write_us(disk.id), rate(disk.id)));
        facts.results[file] = fmt::format(R"({{"disks":[{}]}})", fmt::join(rows, ","));
      }
    }
  }

  void measure_links() {
    for (std::string steps; !(steps = link_steps(facts)).empty();) {
      std::istringstream lines(steps);
      std::set<NodeId> busy;
      NodeId from = 0, to = 0;
      for (std::string file, rest;
           lines >> file >> from >> rest >> to && std::getline(lines, rest);) {
        REQUIRE((busy.insert(from).second && busy.insert(to).second));
        const MadeUpLink one = link(from, to);
        ++link_runs;
        facts.results[file + ".flood"] = fmt::format(
            R"({{"start":{{"a":1,"a":1,"end":2}},"end": {{"sum_received":{{"bits_per_second":{:.1f}}}}}}})",
            one.mbit * 1e6);
        facts.results[file + ".paced"] = fmt::format(
            R"({{"end":{{"streams":[{{"sender":{{"bytes":9600000,"retransmits":{},"min_rtt":{}}}}}]}}}})",
            one.resent, one.delay_us);
      }
    }
  }

  ProofReport run() {
    measure_drives();
    measure_links();
    for (std::string step; !(step = load_steps(facts)).empty();) {
      const auto stopped = static_cast<NodeId>(std::stoi(step));
      if (stopped != 0) stops.push_back(stopped);
      facts.results[fmt::format("stop.{}", stopped)] = "done\n";
      for (const ProofFacts::Node& node : facts.nodes) {
        if (step.find(fmt::format(" {}=", node.id)) != std::string::npos)
          facts.results[fmt::format("load.{}.{}", stopped, node.id)] = check(stopped);
      }
    }
    facts.results.try_emplace("status", R"({"warnings":[{"severity":"note","code":"X"}]})");
    return proof_report(facts);
  }

  ProofFacts facts;
  std::function<double(DiskId)> write_us = [](DiskId) { return 80; };
  std::function<double(DiskId)> rate = [](DiskId) { return 900; };
  std::function<MadeUpLink(NodeId, NodeId)> link = [](NodeId, NodeId) { return MadeUpLink(); };
  std::function<std::string(NodeId)> check = [](NodeId) {
    return R"({"passed":true,"longest_wait_ms":9999})";
  };
  size_t link_runs = 0;
  std::vector<NodeId> stops;
};

bool says(const ProofReport& report, const std::string& text) {
  return report.text.find(text) != std::string::npos;
}

TEST_CASE("a proof stops each node only in a shape that survives it") {
  for (const auto& row : std::vector<std::pair<std::string, size_t>>{
           {"a", 0}, {"aa", 0}, {"aww", 0}, {"aaw", 3}, {"aaa", 3}, {"aabbw", 5}}) {
    MadeUpProof proof(row.first);
    const ProofReport report = proof.run();
    INFO(report.text);
    CHECK(report.has_passed);
    CHECK(proof.stops.size() == row.second);
    CHECK(says(report, "stops   skipped") == (row.second == 0));
    CHECK(proof.link_runs == row.first.size() * (row.first.size() - 1));
    CHECK_FALSE((says(report, "10.9.9") || says(report, "secret")));
  }
}

TEST_CASE("a proof names a slow drive among those of its kind and group, and then stops nothing") {
  MadeUpProof proof("aaaaaa");
  for (size_t i = 3; i < 5; ++i) proof.facts.disks[i].is_flash = false;
  proof.facts.disks[5].groups = {"sata"};
  proof.facts.templates.push_back({"cheap", {"sata"}, uint64_t{1} << 40});
  proof.write_us = [](DiskId disk) {
    return disk == 201 ? 281 : disk == 301 ? 280 : disk > 400 ? 9000 : 80;
  };
  proof.rate = [](DiskId disk) { return disk == 501 ? 49 : disk == 401 ? 150 : 900; };
  CHECK_FALSE(proof.run().has_passed);
  CHECK(
      judge_drives(proof.facts).faults ==
      Texts{"disk 201 of node 2 is slow: a small durable write takes 281 us, and 80 us on similar "
            "disks",
            "disk 501 of node 5 is slow: it writes 49 MiB/s, and similar disks 150 MiB/s"});
  CHECK(proof.stops.empty());
}

TEST_CASE("a proof fails for what it could not measure, and forgives one bad try") {
  MadeUpProof proof("aaa");
  int asked = 0;
  proof.write_us = [&](DiskId disk) {
    return disk == 301 ? 0 : disk == 101 && ++asked == 1 ? 5000 : 80;
  };
  proof.link = [&](NodeId from, NodeId to) {
    if (proof.link_runs == 0) return MadeUpLink{10, 9000, 900};
    return from == 3 && to == 1 ? MadeUpLink{0, 0, 0} : MadeUpLink();
  };
  CHECK_FALSE(proof.run().has_passed);
  CHECK(judge_drives(proof.facts).faults == Texts{"disk 301 of node 3 could not be measured"});
  const Texts faults = judge_links(proof.facts).faults;
  REQUIRE(faults.size() == 1);
  CHECK(faults[0].starts_with("the link from node 3 to node 1 on network 1 could not be measured"));
}

TEST_CASE("a proof names exactly the links of one bad node, whatever the distances are") {
  io::SeededRandom random(5);
  for (int round = 0; round < 30; ++round) {
    const std::string shape = round % 2 == 0 ? "aaa" : "aaabbbw";
    const uint64_t bad = 1 + random.below(3), fault = random.below(3);
    MadeUpProof proof(shape);
    proof.link = [&](NodeId from, NodeId to) {
      const char one = shape[from - 1U], other = shape[to - 1U];
      MadeUpLink link = one == other ? MadeUpLink{25000, 40, 4} : MadeUpLink{2000, 1500, 0};
      if (one == 'w' || other == 'w')
        link = {one == 'w' ? 10.0 : 100.0, one + other == 'a' + 'w' ? 900.0 : 20000.0, 0};
      link.mbit *= 1 + static_cast<double>(random.below(50)) / 100;
      if (from != bad && to != bad) return link;
      if (fault == 0) link.mbit /= 4;
      if (fault == 1) link.delay_us = link.delay_us * 4 + 300;
      if (fault == 2) link.resent = 9;
      return link;
    };
    proof.measure_links();
    const Texts faults = judge_links(proof.facts).faults;
    CHECK(faults.size() == 2 * (shape.size() - 1));
    for (const std::string& text : faults) {
      CHECK(text.find(fmt::format("node {} ", bad)) != std::string::npos);
      CHECK((text.find("loses packets") != std::string::npos) == (fault == 2));
    }
  }
}

TEST_CASE("a load fails a proof by a lost write, a long wait or a missing result") {
  for (const auto& row : std::vector<std::pair<std::string, std::string>>{
           {R"({"passed":false,"faulty":3})", "has lost 3 writes"},
           {R"({"passed":true,"longest_wait_ms":10000})", "had to wait for 10 s"},
           {R"({"passed":true,"longest_wait_ms":null})", "has failed"},
           {R"({"disks":[{"disk":201,"result":"lost"}]})", "found that disk 201 has lost"},
           {R"({"disks":[{"disk":201,"result":"offline"}]})", "could not be verified on disk 201"},
           {"", "has failed"}}) {
    MadeUpProof proof("aaa");
    proof.check = [&, good = proof.check](NodeId stopped) {
      return stopped == 2 ? row.first : good(0);
    };
    const ProofReport report = proof.run();
    CHECK_FALSE(report.has_passed);
    CHECK(says(report, "the load of node 1 while node 2 stopped " + row.second));
    CHECK(proof.stops == std::vector<NodeId>{1, 2});
  }
}

TEST_CASE("a proof reports the codes of findings, and the nodes that would gain by OpenSSL 3.5") {
  MadeUpProof proof("aaa");
  proof.facts.results = {
      {"cipher.1", R"({"vaes":true,"major":3,"minor":5})"},
      {"cipher.2", R"({"vaes":true,"major":3,"minor":4})"},
      {"cipher.3", R"({"vaes":false,"major":3,"minor":0})"},
      {"status", R"({"warnings":[{"severity":"warning","code":"DRIVE-HOT","text":"secret"}]})"}};
  const ProofReport report = proof.run();
  CHECK(says(report, "health  FAIL\n  sp-status reports DRIVE-HOT\n"));
  CHECK(says(report, "VAES: 2\n"));
  CHECK_FALSE(says(report, "secret"));
}

TEST_CASE("the volumes of a proof reach each disk, and leave most of the space free") {
  ProofFacts facts = proof_facts("aaw");
  facts.disks[1].groups = {"other"};
  facts.templates = {{"again", {"all"}, 0},
                     {"default", {"all"}, 800 << 20},
                     {"far", {"other"}, uint64_t{1} << 40}};
  CHECK(volume_steps(facts) ==
        "sp-prove-drives-1 default 41943040\nsp-prove-drives-2 far 1073741824\n"
        "sp-prove-node-1 default 41943040\nsp-prove-node-2 default 41943040\n");
}

}  // namespace
}  // namespace sp::setup
