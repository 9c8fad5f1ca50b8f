// One member of a system, whose links lead to a script.
#include <fmt/format.h>

#include "cluster/map/departure_rules.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/http/member_links.h"
#include "mgmt/planning/forms.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"
#include "token_bench.h"

namespace sp::mgmt::test {

namespace {

using namespace std::chrono_literals;

constexpr ClusterId id_of_b = 0xb0b, id_of_c = 0xc0c;

// Not what the management services say to each other by themselves.
bool is_call(const MemberQuestion& question) {
  return !question.is_brief && question.request.path.find("SpSystemStep/") == std::string::npos;
}

template <class T>
std::string packed(const T& value) {
  return Packed<T>{value}.to_text();
}

struct ScriptedLinks : MemberLinks {
  struct Open {
    MemberQuestion question;
    std::function<void(MemberAnswer)> done;
    bool is_stopped = false;
  };
  uint64_t ask(MemberQuestion question, std::function<void(MemberAnswer)> done) override {
    if (is_call(question)) calls.push_back(question);
    const std::string& path = question.request.path;
    ++(question.is_periodic ? periodic : single)[path.substr(path.rfind('/') + 1)];
    open[++last] = {std::move(question), std::move(done)};
    return last;
  }
  void stop(uint64_t number) override { open.at(number).is_stopped = true; }

  void answer_all() {
    for (auto at = open.begin(); at != open.end();) {
      const Open& one = at->second;
      const auto answer = one.is_stopped ? MemberAnswer{MemberAnswer::Outcome::lost, 0, "stopped"}
                                         : script(one.question);
      if (answer)
        open.extract(at++).mapped().done(*answer);
      else
        ++at;
    }
  }

  std::function<std::optional<MemberAnswer>(const MemberQuestion&)> script;  // nothing: it hangs
  std::map<uint64_t, Open> open;
  std::vector<MemberQuestion> calls;
  std::map<std::string, int> periodic, single;  // counts, by the last part of the path
  uint64_t last = 0;
};

MemberAnswer member_says(std::string_view error = "") {
  if (error.empty())
    return {MemberAnswer::Outcome::answered, 200,
            R"({"generation":1,"data":{"summary":{"severity":"ok"}}})"};
  const ErrorKind& kind = *error_kind(error);
  return {MemberAnswer::Outcome::answered, kind.http_status, error_body(kind, "as scripted")};
}

struct SystemBench : TokenBench {
  explicit SystemBench(
      const std::shared_ptr<ScriptedLinks>& links_in = std::make_shared<ScriptedLinks>())
      : TokenBench({.links = links_in}), links(links_in), self(member.row.cluster.id) {
    links->script = [](const MemberQuestion&) { return member_says(); };
    tells_changes = true;
    member.changed = [this] {
      api->follow_names(std::exchange(changes, {}));
      api->map_changed();
    };
    const auto active = map::MemberState::active;
    change({{self, {self, "a", 1, active, 1, 1}},
            {id_of_b,
             {id_of_b, "b", 2, active, 2, 2, false, false, {1, "10.0.0.2:81 10.0.0.1:81", ""}}},
            {id_of_c, {id_of_c, "c", 3, active, 3, 3, false, false, {1, "10.0.1.1:81", ""}}}});
    pump();
    pass(1s);
  }
  void change(const map::MemberList& next) {
    agree(map::change_between(list(), next));
    member.changed();
  }
  const map::MemberList& list() const { return member.row.system_members; }
  void pump() {
    timer.arm(10ms, [this] {
      links->answer_all();
      pump();
    });
  }
  void pass(io::Duration time) {
    (void)world.run_until([] { return false; }, time);
  }
  Request from_b(const std::string& role, const std::string& line, const std::string& json = "") {
    Request request = request_of("", line, json);
    request.member = {id_of_b, 2, 1, role, "", "ann", true};
    return request;
  }

  std::shared_ptr<ScriptedLinks> links;
  ClusterId self;
  io::Timer timer{host.host().reactor};
};

// The other members answer as if they had the same list. Those that are added are named "m4" and so
// on, and have these numbers as ids.
struct SettledBench : SystemBench {
  explicit SettledBench(uint64_t members) {
    map::MemberList next = list();
    for (uint64_t i = 4; next.size() < members; ++i) {
      if (i == self) continue;
      next[i] = {i, fmt::format("m{}", i), i, map::MemberState::active, i, i};
      next[i].contact = {1, fmt::format("10.0.{}.1:81", i), ""};
    }
    links->script = [this](const MemberQuestion& question) -> std::optional<MemberAnswer> {
      if (hanging.contains(question.cluster) || (holds_calls && is_call(question)))
        return std::nullopt;
      return MemberAnswer{MemberAnswer::Outcome::answered, 200,
                          fmt::format(R"({{"generation":1,"data":{}}})", data_for(question))};
    };
    change(next);
    pass(3s);
  }

  std::string data_for(const MemberQuestion& question) {
    const std::string& path = question.request.path;
    const Value json = is_call(question) ? Value() : *parse_json(question.request.json);
    if (question.is_brief)
      return fmt::format(R"({{"checksum":"{}","summary":{{}}}})",
                         hex_text(map::checksum_of(list())));
    if (path.ends_with("/share")) {
      map::DirectoryShare& share = shares[question.cluster];
      share.epoch = map::directory_epoch(member.row);
      share.revision += !json["change"].is_null();
      return fmt::format(R"({{"share":"{}"}})", packed(share));
    }
    if (path.ends_with("/entries"))
      return fmt::format(R"({{"entries":"{}"}})", packed(entries[*read_hex(json["key"])]));
    if (path.ends_with("/has"))
      return R"({"epoch":"0000000000000000","index":1,"answers":[{"state":"here","id":"x","owner":""}]})";
    if (path.ends_with("/guests")) return "[]";
    if (path.ends_with("/departure")) return about_departure;
    return fmt::format(R"({{"rows":"{}","next":0}})", packed(std::map<uint64_t, uint64_t>()));
  }

  // The name of each error, or an empty text, is counted in `ended`.
  void begin(const std::string& token, const std::string& line, int count = 1) {
    for (int i = 0; i < count; ++i)
      api->handle(request_of(token, line),
                  [this](const Response& response) { ++ended[error_name_in(response)]; });
  }
  // A name in the directory, whose registrars all answer.
  std::string name_in(ClusterId owner) {
    for (int i = 0;; ++i) {
      std::string name = fmt::format("v{}-{}", owner, i);
      const map::DirectoryKey key = map::directory_key(name);
      if (std::ranges::any_of(map::registrars_of(map::directory_members(member.row), key),
                              [this](ClusterId id) { return id == self || hanging.contains(id); }))
        continue;
      entries[key] = {{key, owner, 1}};
      return name;
    }
  }
  bool shows_unreachable() {
    return to_json(done(first, "GET SpSystem")).find("unreachable") != std::string::npos;
  }

  std::map<std::string, int> ended;
  std::set<ClusterId> hanging;
  bool holds_calls = false;
  std::string about_departure = "{}";
  std::map<ClusterId, map::DirectoryShare> shares;
  std::map<map::DirectoryKey, std::vector<map::DirectoryEntry>> entries;
};

}  // namespace

TEST_CASE("the disks do not know of a move while none of them reports") {
  SystemBench bench;
  const auto disks_know = [&bench] {
    Task<bool> answer = ask_state_copies(bench.api->core(), 5);
    bench.pass(100ms);
    return answer.value();
  };
  bench.member.report_list.clear();
  CHECK_FALSE(disks_know());
  wire::DiskNews& disk = bench.member.report_list.emplace_back().report.news.disks.emplace_back();
  disk.disk = bench.member.row.disks.begin()->first;
  disk.state_index = 5;
  CHECK_FALSE(disks_know());
  disk.state_index = 6;
  CHECK(disks_know());
}

TEST_CASE("a cluster that is in no system shows nothing of one") {
  TokenBench bench({.links = std::make_shared<ScriptedLinks>()});
  CHECK(bench.done(bench.first, "GET SpStatus")["system"].is_null());
  CHECK(to_json(bench.done(bench.first, "GET ClustersList")) == R"({"clusters":[]})");
  CHECK(bench.done(bench.first, "GET AllClusters/VolumesList")["clusters"].elements().size() == 1);
  CHECK(bench.outcome(bench.first, "GET AllClusters/Volume/none") == "objectDoesNotExist");
  CHECK(bench.outcome(bench.first, "POST SpSystemLeave/b") == "objectDoesNotExist");
}

TEST_CASE("a call is passed on with its role and tenant, and without its token") {
  SystemBench bench;
  const std::string acme = bench.tenant("acme");
  bench.done(acme, "POST RemoteCommand/b/MultiCluster/VolumeCreate", bench.volume("v"));
  REQUIRE(bench.links->calls.size() == 1);
  const Request& sent = bench.links->calls[0].request;
  CHECK(sent.path == "/ctrl/1.0/MultiCluster/VolumeCreate");
  CHECK(sent.token.empty());
  const MemberClaim claim = read_claim(claim_text(*sent.member));
  CHECK(std::tie(claim.cluster, claim.membership, claim.own_membership) ==
        std::tuple(bench.self, 1u, 2u));
  CHECK(claim.role + " " + claim.tenant + " " + claim.token_name == "volumes acme acme");
  CHECK(!claim.is_proven);
  CHECK(bench.member.row.volumes.empty());

  const std::string hypervisor = bench.token("hv", "'role':'host','node':1");
  bench.done(hypervisor, "GET RemoteCommand/b/VolumesList");
  const MemberClaim of_host = read_claim(claim_text(*bench.links->calls.back().request.member));
  CHECK((of_host.role == "host" && of_host.host_token != 0));
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/d/VolumesList") == "objectDoesNotExist");
  for (const char* here : {"", "RemoteCommand/a/"})
    bench.done(bench.first, std::string("GET ") + here + "VolumesList");
  bench.done(bench.first, "GET MultiCluster/DisksList");
  CHECK(bench.links->calls.size() == 2);
}

TEST_CASE("the call of another member is judged by the role and the tenant that it states") {
  SystemBench bench;
  CHECK(bench.outcome(bench.from_b("volumes", "POST VolumeCreate", bench.volume("v"))) == "ok");
  CHECK(bench.outcome(bench.from_b("viewer", "POST VolumeDelete/v")) == "forbidden");
  CHECK(bench.said.starts_with("token 'ann@b'"));
  for (const char* role : {"", "host", "unknown"})
    CHECK(bench.outcome(bench.from_b(role, "GET VolumesList")) == "forbidden");
  CHECK(bench.outcome(bench.from_b("admin", "POST SpSystemNews")) == "operationRefused");
  CHECK(bench.outcome(bench.from_b("admin", "GET RemoteCommand/c/VolumesList")) ==
        "objectDoesNotExist");
  Request of_tenant = bench.from_b("volumes", "GET Volume/v");
  of_tenant.member->tenant = "acme";
  CHECK(bench.outcome(of_tenant) == "forbidden");
  bench.tenant("acme");
  CHECK(bench.outcome(of_tenant) == "objectDoesNotExist");
}

TEST_CASE("a tenant can acquire its volume, and delete it while it moves") {
  SystemBench bench;
  const std::string acme = bench.tenant("acme");
  bench.done(acme, "POST VolumeCreate", bench.volume("v"));
  Request acquire = bench.from_b("volumes", "POST AtOwner/VolumeAcquire/v");
  acquire.member->tenant = "acme";
  CHECK(bench.outcome(acquire) != "forbidden");
  CHECK(bench.said.find("node key") != std::string::npos);

  bench.agree(map::BeginDeparture{{.id = 5, .to = id_of_b, .volumes = {bench.row("v").id}}});
  CHECK(bench.outcome(acme, "POST VolumeDelete/v") == "ok");
}

TEST_CASE("a tenant uses the hosts of another member only through that member") {
  SystemBench bench;
  const std::string acme = bench.tenant("acme", ",'nodes':'all'");
  bench.done(acme, "POST VolumeCreate", bench.volume("v"));
  bench.agree(map::AddGuests{{{id_of_b, 1}}});
  const ClientId guest = map::number_of(bench.member.row, {id_of_b, 1});
  CHECK(bench.outcome(acme, "POST VolumesReassign",
                      fmt::format("[{{'volume':'v','rw':[{}]}}]", guest)) == "forbidden");
  CHECK(bench.outcome(acme, "POST VolumesReassign", "[{'volume':'v','rw':[1]}]") == "ok");
}

TEST_CASE("a member needs its key and both memberships, and is refused once it is marked") {
  SystemBench bench;
  const Request good = bench.from_b("admin", "GET VolumesList");
  for (int wrong = 0; wrong < 4; ++wrong) {
    Request request = good;
    request.token = bench.first;
    MemberClaim& claim = *request.member;
    claim.is_proven = wrong != 0;
    claim.membership += wrong == 1;
    claim.own_membership += wrong == 2;
    if (wrong == 3) claim = read_claim("no claim");
    CHECK(bench.outcome(request) == "notAuthorized");
  }
  CHECK(bench.outcome(bench.first, "POST SpSystemForget/b") == "operationRefused");
  CHECK(bench.outcome(bench.first, "POST SpSystemForget/b", "{'force':true,'dryRun':true}") ==
        "ok");
  CHECK(bench.outcome(good) == "ok");
  // The script never shows the list, so no epoch records it.
  CHECK(!bench.done(bench.first, "POST SpSystemForget/b", "{'force':true}")["recorded"]
             .boolean_or_false());
  CHECK(bench.outcome(good) == "notMember");
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/b/VolumesList") == "objectDoesNotExist");
}

TEST_CASE("a change goes to the next service only if it has done nothing") {
  SystemBench bench;
  MemberAnswer at_first = member_says(names::not_active);
  bench.links->script = [&](const MemberQuestion& question) {
    return is_call(question) && bench.links->calls.size() == 1 ? at_first : member_says();
  };
  const auto ask = [&](const char* line) {
    bench.links->calls.clear();
    const std::string outcome = bench.outcome(bench.first, line);
    return outcome + " " + std::to_string(bench.links->calls.size());
  };
  CHECK(ask("POST RemoteCommand/b/VolumeDelete/v") == "ok 2");
  at_first = {MemberAnswer::Outcome::not_sent};
  CHECK(ask("POST RemoteCommand/b/VolumeDelete/v") == "ok 2");
  at_first = {MemberAnswer::Outcome::lost};
  CHECK(ask("POST RemoteCommand/b/VolumeDelete/v") == "timeout 1");
  CHECK(ask("GET RemoteCommand/b/VolumesList") == "ok 2");
  at_first = member_says(names::does_not_exist);
  CHECK(ask("POST RemoteCommand/b/VolumeDelete/v") == "objectDoesNotExist 1");
}

TEST_CASE("when a network fails, a request to a member waits only once for that network") {
  for (const int active : {1, 2, 3}) {
    for (const int failing : {1, 2}) {
      CAPTURE(active);
      CAPTURE(failing);
      SystemBench bench;
      map::MemberList list = bench.list();
      list.at(id_of_b).contact = {
          2, "10.1.0.1:81 10.2.0.1:81 10.1.0.2:81 10.2.0.2:81 10.1.0.3:81 10.2.0.3:81", ""};
      int dead = 3 - failing;
      std::map<std::string, int> in_vain;  // by the path of the request
      bench.links->script = [&](const MemberQuestion& question) {
        if (question.cluster != id_of_b) return member_says();
        if (question.address.starts_with(fmt::format("10.{}.", dead))) {
          ++in_vain[question.request.path];
          return MemberAnswer{MemberAnswer::Outcome::not_sent};
        }
        const bool is_active = question.address.ends_with(fmt::format(".{}:81", active));
        return member_says(is_active ? "" : names::not_active);
      };
      bench.change(list);
      bench.pass(3s);
      dead = failing;
      in_vain.clear();
      bench.pass(10s);
      REQUIRE_FALSE(in_vain.empty());
      for (const auto& request : in_vain) CHECK_MESSAGE(request.second == 1, request.first);
      CHECK(bench.outcome(bench.first, "GET RemoteCommand/b/VolumesList") == "ok");
    }
  }
}

TEST_CASE("a member that hangs holds few requests, for five seconds, and harms no other") {
  SystemBench bench;
  const std::string acme = bench.tenant("acme");
  bool hangs = true;
  bench.links->script = [&](const MemberQuestion& question) -> std::optional<MemberAnswer> {
    if (hangs && question.cluster == id_of_c) return std::nullopt;
    return member_says();
  };
  std::map<std::string, uint32_t> errors;
  for (int i = 0; i < 40; ++i) {
    const char* const line =
        i == 0 ? "POST RemoteCommand/c/VolumeDelete/v" : "GET RemoteCommand/c/VolumesList";
    bench.api->handle(bench.request_of(bench.first, line), [&errors](const Response& response) {
      ++errors[(*parse_json(response.body))["error"]["name"].text_or_empty()];
    });
  }
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/b/VolumesList") == "ok");
  CHECK(bench.outcome(acme, "GET RemoteCommand/b/VolumesList") == "ok");
  CHECK(errors == decltype(errors){{"tooManyRequests", 40 - passed_per_member_max}});
  bench.pass(5500ms);
  CHECK(errors["timeout"] == 1);
  CHECK(errors["clusterUnreachable"] == passed_per_member_max - 1);

  bench.links->calls.clear();
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/c/VolumesList") == "clusterUnreachable");
  const std::string status = to_json(bench.done(bench.first, "GET SpStatus"));
  CHECK(status.find("MEMBER-UNREACHABLE") != std::string::npos);
  CHECK(bench.links->calls.empty());
  const Value all = bench.done(bench.first, "GET AllClusters/VolumesList")["clusters"];
  REQUIRE(all.elements().size() == 3);
  CHECK(all.elements()[0]["response"]["data"].array() != nullptr);
  CHECK(all.elements()[2]["error"]["name"].text_or_empty() == "clusterUnreachable");
  CHECK(bench.outcome(bench.first, "POST SpSystemLeave/b") == "clusterUnreachable");

  hangs = false;
  bench.pass(3s);
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/c/VolumesList") == "ok");
  const std::string later = to_json(bench.done(bench.first, "GET SpStatus"));
  CHECK(later.find("MEMBER-UNREACHABLE") == std::string::npos);
}

TEST_CASE("news and the repeated question to a registrar are periodic, and calls are not") {
  SettledBench bench(4);
  bench.links->periodic = bench.links->single = {};
  bench.pass(10s);
  bench.done(bench.first, "GET RemoteCommand/b/VolumesList");
  CHECK(bench.links->periodic["SpSystemNews"] >= 3 * 4);
  CHECK(bench.links->periodic["share"] >= 3 * 4);
  CHECK(bench.links->single == std::map<std::string, int>{{"VolumesList", 1}});
}

TEST_CASE("a change of members needs no new connection to the members that stay") {
  SettledBench bench(8);
  bench.links->periodic = bench.links->single = {};
  bench.change(map::marked(bench.list(), bench.self, id_of_c, true));
  bench.pass(3s);
  REQUIRE(bench.shares[id_of_b].revision == 2);
  CHECK(bench.links->single.empty());
}

TEST_CASE("a member of the largest system asks few questions at rest, and all are periodic") {
  SettledBench bench(map::system_members_max);
  bench.links->periodic = bench.links->single = {};
  const uint64_t before = bench.links->last;
  constexpr uint64_t seconds = 65;
  for (uint64_t i = 0; i < seconds; ++i) {
    bench.pass(1s);
    REQUIRE_FALSE(bench.shows_unreachable());
  }
  CHECK(bench.links->last - before < 14 * seconds);
  CHECK(bench.links->periodic["SpSystemNews"] >= 6 * 63);
  CHECK(bench.links->single.empty());
}

TEST_CASE("in the largest system, a call may take long, but fails in five seconds of silence") {
  SettledBench bench(map::system_members_max);
  bench.holds_calls = true;
  bench.begin(bench.first, "GET RemoteCommand/b/VolumesList");
  bench.pass(20s);
  CHECK(bench.ended.empty());
  bench.hanging = {id_of_b, id_of_c, 4};
  bench.begin(bench.first, "GET RemoteCommand/c/VolumesList");
  bench.pass(2500ms);
  CHECK(bench.ended.empty());
  bench.pass(2550ms);
  CHECK(bench.ended["clusterUnreachable"] >= 1);
  bench.pass(450ms);  // the other member may have answered just before it hung
  CHECK(bench.ended["clusterUnreachable"] == 2);

  // No call has asked for the third one.
  bench.pass(8s);
  bench.links->calls.clear();
  for (const std::string name : {"b", "c", "m4"})
    CHECK(bench.outcome(bench.first, "GET RemoteCommand/" + name + "/VolumesList") ==
          "clusterUnreachable");
  CHECK(bench.links->calls.empty());
  bench.hanging.clear();
  bench.pass(100ms);
  CHECK_FALSE(bench.shows_unreachable());
}

TEST_CASE("in the largest system, a member tells the others once that the next one is late") {
  SettledBench bench(map::system_members_max);
  const auto after = bench.list().upper_bound(bench.self);
  const ClusterId next = (after != bench.list().end() ? after : bench.list().begin())->first;
  std::multiset<ClusterId> told;
  bench.links->script = [&, script = bench.links->script](const MemberQuestion& question) {
    if (question.is_brief && read_hex((*parse_json(question.request.json))["late"]) == next)
      told.insert(question.cluster);
    return script(question);
  };
  bench.pass(12s);
  CHECK(told.empty());
  bench.hanging = {next};
  bench.pass(2900ms);
  CHECK_FALSE(bench.shows_unreachable());
  bench.pass(2100ms);
  CHECK(bench.shows_unreachable());
  bench.pass(12s);
  CHECK(told.size() == map::system_members_max - 2);
  CHECK_FALSE(told.contains(next));
}

TEST_CASE(
    "in the largest system, a silent member that nobody reports is unreachable in 13 seconds") {
  SettledBench bench(map::system_members_max);
  constexpr ClusterId silent = 30;
  bench.links->script = [&, script = bench.links->script](const MemberQuestion& question) {
    auto answer = script(question);
    if (question.is_brief && question.cluster == silent) bench.hanging = {silent};
    return answer;
  };
  while (bench.hanging.empty()) bench.pass(10ms);
  REQUIRE_FALSE(bench.shows_unreachable());
  bench.pass(13s);
  CHECK(bench.shows_unreachable());
}

TEST_CASE("a member that is reported late is unreachable only if it does not answer") {
  SettledBench bench(map::system_members_max);
  constexpr ClusterId reported = 30;
  SUBCASE("it answers") {}
  SUBCASE("it hangs") { bench.hanging = {reported}; }
  bench.api->handle(
      bench.from_b("", "POST SpSystemNews", fmt::format(R"({{"late":"{}"}})", hex_text(reported))),
      [](const Response& response) { CHECK(response.status == 200); });
  bench.pass(3900ms);
  CHECK_FALSE(bench.shows_unreachable());
  bench.pass(200ms);
  CHECK(bench.shows_unreachable() == !bench.hanging.empty());
}

TEST_CASE("a member that is reported late has the time to answer from its fourth address") {
  SettledBench bench(map::system_members_max);
  constexpr ClusterId reported = 30;
  map::MemberList next = bench.list();
  next.at(reported).contact = {2, "10.0.30.1:81 10.1.30.1:81 10.2.30.1:81 10.0.30.2:81", ""};
  bench.change(next);
  bench.pass(3s);
  std::map<std::string, io::Instant> first_tried;  // by path and address
  bench.links->script = [&, script = bench.links->script](
                            const MemberQuestion& question) -> std::optional<MemberAnswer> {
    if (!question.address.ends_with(".30.1:81")) return script(question);
    const io::Instant now = bench.world.now();
    const auto tried = first_tried.try_emplace(question.request.path + question.address, now).first;
    if (now - tried->second < 1200ms) return std::nullopt;
    return MemberAnswer{.text = "does not answer"};
  };
  bench.api->handle(
      bench.from_b("", "POST SpSystemNews", fmt::format(R"({{"late":"{}"}})", hex_text(reported))),
      [](const Response& response) { CHECK(response.status == 200); });
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/m30/VolumesList") == "ok");
  CHECK(first_tried.size() >= 6);
}

TEST_CASE("members that hang do not take the places of the calls for another member") {
  for (const bool by_name : {false, true}) {
    for (const bool of_tenant : {false, true}) {
      CAPTURE(by_name);
      CAPTURE(of_tenant);
      SettledBench bench(8);
      const std::string token = of_tenant ? bench.tenant("acme") : bench.first;
      const auto call_for = [&](ClusterId id) {
        return by_name ? "GET MultiCluster/Volume/" + bench.name_in(id)
                       : "GET RemoteCommand/" + bench.list().at(id).name + "/VolumesList";
      };
      bench.hanging = {4, 5};
      for (int round = 0; round < 3; ++round) {
        for (const ClusterId id : bench.hanging) {
          bench.begin(token, call_for(id), 40);
          bench.pass(100ms);
        }
        CHECK(bench.outcome(token, call_for(id_of_b)) == "ok");
        CHECK(bench.api->core().passed <= passed_max + loaded_from);
      }
      bench.pass(6s);
      CHECK(bench.ended["tooManyRequests"] + bench.ended["clusterUnreachable"] == 3 * 2 * 40);
      CHECK(bench.api->core().passed == 0);
      CHECK(bench.api->core().shared<PassedRequests>().of_tenants == 0);
    }
  }
}

TEST_CASE("24 calls at once for the volumes of one member succeed") {
  SettledBench bench(8);
  bench.begin(bench.first, "POST MultiCluster/VolumeFreeze/" + bench.name_in(id_of_b), 24);
  bench.pass(1s);
  CHECK(bench.ended == std::map<std::string, int>{{"", 24}});
}

TEST_CASE("an arrival ends only when its source says that it does not know the move") {
  SettledBench bench(4);
  bench.hanging = {id_of_c};
  auto& arrivals = bench.member.row.arrivals;
  for (const ClusterId source : {id_of_b, id_of_c})
    arrivals[source] = {.id = source, .from = source, .is_in_doubt = true};
  const auto is_expected = [&](map::MoveId id) {
    return std::ranges::none_of(bench.member.commands, [id](const map::Command& command) {
      return command.is<map::EndArrival>() && command.get<map::EndArrival>().id == id;
    });
  };
  bench.pass(1500ms);
  CHECK(is_expected(id_of_b));
  const auto& jobs = bench.api->core().shared<JobRunner>().jobs();
  const auto job =
      std::ranges::find_if(jobs, [](const Job& one) { return one.spec().name == "arrivals"; });
  CHECK(job->last_failure().message == malformed_step().message());
  bench.pass(10s);
  bench.about_departure = R"({"known":false})";
  bench.pass(1500ms);
  CHECK_FALSE(is_expected(id_of_b));
  CHECK(is_expected(id_of_c));
}

TEST_CASE("a service that was stopped for a while takes no other member for unreachable") {
  SystemBench bench;
  bench.host.pause(8s);
  bench.pass(7990ms);
  bench.links->script = [](const MemberQuestion& question) -> std::optional<MemberAnswer> {
    if (question.is_brief) return std::nullopt;
    return member_says();
  };
  bench.pass(100ms);
  CHECK(bench.outcome(bench.first, "GET RemoteCommand/b/VolumesList") == "ok");
}

TEST_CASE("a cluster that is told that it has departed is in no system any more") {
  SystemBench bench;
  bench.links->script = [](const MemberQuestion&) { return member_says(names::not_member); };
  bench.pass(3s);
  CHECK(bench.done(bench.first, "GET SpSystem")["members"].elements().empty());
  CHECK(bench.outcome(bench.from_b("admin", "GET VolumesList")) == "notAuthorized");
}

TEST_CASE("malformed cards and member lists are refused") {
  SystemBench bench;
  const std::string good = list_json(bench.list());
  CHECK(*read_list(*parse_json(good)) == bench.list());
  for (const auto& [from, to] : {std::pair("\"name\":\"b\"", "\"name\":\"c\""),
                                 {"\"name\":\"b\"", "\"name\":\"b/c\""},
                                 {"active", "asleep"},
                                 {"10.0.1.1:81", "/run/socket"},
                                 {"\"publicKeys\":\"\"", "\"publicKeys\":\"1=00\""},
                                 {"0000000000000002", "2"},
                                 {"sp-members-1", "sp-card-1"}}) {
    std::string text = good;
    text.replace(text.find(from), std::string_view(from).size(), to);
    CHECK_MESSAGE(!read_list(*parse_json(text)).ok(), text);
  }
  CHECK(bench.outcome(bench.first, "POST SpSystemAdd", "{'card':[]}") == "invalidParam");
  CHECK(bench.outcome(bench.first, "POST SpSystemJoin", "{'invitation':1}") == "invalidParam");
  map::ChangeSystem late = map::change_between(bench.list(), bench.list());
  ++late.before;
  CHECK(bench.try_to_agree(late).error().code() == Code::stale);
}

TEST_CASE("a node that may have volumes of other members attached is removed only by force") {
  StateBench bench;
  bench.agree(state::test::put_node(5));
  bench.agree(state::test::put_node(6));
  bench.member.row.visits[{5, 7}] = {5, 7, 1024, "a", "k"};
  bench.member.row.forwards[{3, 6}].client = 6;
  CHECK_EQ(bench.error("POST", "SpNodeRemove/5"), "operationRefused");
  CHECK(mentions(bench.call("POST", "SpNodeRemove/6"), "volumes of other members"));
  bench.post("SpNodeRemove/5", R"({"force":true})");
  CHECK_FALSE(bench.member.row.nodes.contains(5));
}

TEST_CASE_FIXTURE(SystemBench, "the level is not raised while another member could not follow") {
  std::optional<MemberAnswer> of_c;
  links->script = [&of_c](const MemberQuestion& question) {
    const bool is_asked = question.request.path.ends_with("/level");
    return is_asked && question.cluster == id_of_c ? of_c : member_says();
  };
  SUBCASE("it does not know the question, as 0.4.0") { of_c = member_says(names::refused); }
  SUBCASE("it is silent") { of_c = MemberAnswer{MemberAnswer::Outcome::lost, 0, "no route"}; }
  CHECK_NE(outcome(first, "POST SpFeatureLevelRaise", "{'level':12}"), "ok");
  CHECK_NE(said.find("would lock out"), std::string::npos);
  CHECK_NE(said.find("cluster 'c'"), std::string::npos);
  CHECK_EQ(said.find("cluster 'b'"), std::string::npos);
  CHECK_EQ(member.row.cluster.feature_level, 11);
  of_c = member_says();
  pass(30s);
  done(first, "POST SpFeatureLevelRaise", "{'level':12}");
  CHECK_EQ(member.row.cluster.feature_level, 12);
}

TEST_CASE_FIXTURE(SystemBench, "a member says that it can follow once all its services are new") {
  const auto can_follow = [this](int level) {
    return outcome(from_b("", "POST SpSystemStep/level", fmt::format("{{'level':{}}}", level)));
  };
  CHECK_EQ(can_follow(12), "ok");
  CHECK_EQ(can_follow(Versions().feature_level_newest + 1), "operationRefused");
  member.row.services.at({ServiceKind::client, 2, 1}).version = "0.4.0";
  CHECK_EQ(can_follow(11), "ok");
  CHECK_EQ(can_follow(12), "operationRefused");
  CHECK_NE(said.find("node 2 runs a service of version 0.4.0"), std::string::npos);
}

}  // namespace sp::mgmt::test
