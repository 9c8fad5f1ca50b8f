// The workers of tenants: who may add them, and which volumes they get.
#include "mgmt/planning/workers.h"

#include <fmt/format.h>

#include <random>

#include "token_bench.h"

namespace sp::mgmt::test {
namespace {

struct WorkerBench : TokenBench {
  WorkerBench() {
    for (const NodeId node : {1, 2, 3, 4})
      agree(map::EnrolKey{node, std::string(128, static_cast<char>('0' + node)), "", 1});
    mine = tenant("mine");
    theirs = tenant("theirs", ",'nodes':'all'");
    done(first, "POST KV/Create/sp-settings");
    allow("mine", "2");
  }
  void allow(const std::string& name, const std::string& count) {
    done(first, "POST KV/Set/sp-settings", "{'set':{'workers." + name + "':'" + count + "'}}");
  }
  static std::string wish(const std::string& name, char key_digit, const std::string& more = "") {
    return "{'name':'" + name + "','publicKey':'" + std::string(128, key_digit) + "'" + more + "}";
  }
  NodeId join(const std::string& name, char key_digit) {
    const Value answer = done(mine, "POST SpWorkerJoin", wish(name, key_digit));
    return static_cast<NodeId>(answer["id"].integer_or_zero());
  }
  std::string attach(const std::string& caller, const std::string& name, NodeId client) {
    return outcome(caller, "POST VolumesReassign",
                   fmt::format("[{{'volume':'{}','rw':[{}]}}]", name, client));
  }
  std::string mine, theirs;
};

}  // namespace

TEST_CASE_FIXTURE(WorkerBench,
                  "workers: only a tenant that may have them adds them, up to a limit") {
  CHECK(outcome(theirs, "POST SpWorkerJoin", wish("a", 'a')) == "operationRefused");
  CHECK(outcome(theirs, "POST SpWorkerJoin", wish("a", 'a', ",'tenant':'mine'")) == "forbidden");
  CHECK(outcome(mine, "POST KV/Set/sp-settings", "{'set':{'workers.mine':'9'}}") == "forbidden");
  const NodeId number = join("a", 'a');
  CHECK(map::is_host(number));
  CHECK(join("b", 'b') != number);
  CHECK(outcome(mine, "POST SpWorkerJoin", wish("c", 'c')) != "ok");
  CHECK(said.find("may have 2 workers") != std::string::npos);
  CHECK(done(mine, "GET SpWorkersList").elements().size() == 2);
  CHECK(done(theirs, "GET SpWorkersList").elements().empty());
  CHECK(outcome(mine, "GET ServicesList") == "ok");
}

TEST_CASE_FIXTURE(WorkerBench,
                  "workers: one that restarts keeps its number, one that is up its key") {
  const NodeId number = join("a", 'a');
  CHECK(join("a", 'b') == number);
  agree(map::HostUp{number, 7, 1, "10.0.0.9", "0.5.0", 1});
  CHECK(outcome(mine, "POST SpWorkerJoin", wish("a", 'd')) == "operationRefused");
  CHECK(member.row.node_keys.at(number).key == std::string(128, 'b'));
}

TEST_CASE_FIXTURE(WorkerBench, "workers: they get only the volumes of their tenant") {
  const NodeId number = join("a", 'a');
  agree(map::HostUp{number, 7, 1, "10.0.0.9", "0.5.0", 1});
  done(mine, "POST VolumeCreate", volume("own"));
  done(theirs, "POST VolumeCreate", volume("other"));
  CHECK(attach(theirs, "other", number) == "forbidden");
  CHECK(attach(first, "other", number) == "forbidden");
  CHECK(attach(mine, "own", 2) == "forbidden");
  CHECK(attach(mine, "own", number) == "ok");
  CHECK(outcome(mine, "POST SpWorkerRemove", "{'name':'a'}") == "operationRefused");
}

TEST_CASE_FIXTURE(WorkerBench, "workers: a tenant touches no other host, and leaves none behind") {
  done(first, "POST SpHostAdd", wish("a", 'e'));
  CHECK(outcome(mine, "POST SpWorkerRemove", "{'name':'a'}") != "ok");
  join("a", 'a');
  CHECK(member.row.client_hosts.size() == 2);
  done(first, "POST SpTokenRevoke/mine", "{}");
  CHECK(outcome(first, "POST SpTenantDelete/mine", "{}") == "operationRefused");
  CHECK(said.find("still has workers") != std::string::npos);
  done(first, "POST SpWorkerRemove", "{'name':'a','tenant':'mine'}");
  done(first, "POST SpTenantDelete/mine", "{}");
  CHECK(outcome(tenant("mine"), "POST SpWorkerJoin", wish("a", 'a')) == "operationRefused");
}

TEST_CASE("workers: the name of a host belongs to one tenant") {
  std::mt19937 random(107);
  const auto word = [&random] {
    const char* const parts[] = {"a", "_", "worker", "_worker_", "_worker", ".", "-"};
    std::string text;
    for (size_t left = 1 + random() % 3; left > 0; --left) text += parts[random() % 7];
    return text;
  };
  size_t valid_count = 0;
  for (int i = 0; i < 5000; ++i) {
    const WorkerName worker{word(), word()};
    if (!worker.check().ok()) continue;
    ++valid_count;
    const WorkerName parsed = WorkerName::parse(worker.host_name()).value_or(WorkerName());
    CHECK(parsed.tenant == worker.tenant);
    CHECK(parsed.name == worker.name);
  }
  CHECK(valid_count > 500);
}

}  // namespace sp::mgmt::test
