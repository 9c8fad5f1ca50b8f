// The life of a token, and the gate.
#include "mgmt/requests/gate.h"
#include "token_bench.h"

namespace sp::mgmt::test {

using namespace std::chrono_literals;

TEST_CASE("a token ends by its date, its rotation and its revocation") {
  TokenBench bench;
  const auto works = [&](const std::string& token) {
    return bench.outcome(token, "GET VolumesList") == "ok";
  };
  const std::string old = bench.token("a", "'role':'viewer','expiresIn':100");
  const auto state = map::encode(bench.member.row, true);
  CHECK(as_text(state).find(old.substr(5)) == std::string::npos);
  CHECK_FALSE(works("sp_1_" + old.substr(5)));
  const std::string next =
      bench.done(bench.first, "POST SpTokenRotate/a", "{'grace':10}")["token"].text_or_empty();
  CHECK(bench.outcome(bench.first, "POST SpTokenRotate/a") == "operationRefused");
  CHECK(works(old));
  bench.world.run_for(11s);
  CHECK_FALSE(works(old));
  CHECK(works(next));
  bench.world.run_for(90s);
  CHECK_FALSE(works(next));
  CHECK(bench.said == "token 'a' has expired");
  bench.done(bench.first, "POST SpTokenUpdate/a", "{'expiresIn':0}");
  CHECK(works(next));
  bench.done(bench.first, "POST SpTokenRevoke/a");
  CHECK(bench.outcome(bench.first, "POST SpTokenUpdate/a", "{'resume':true}") ==
        "operationRefused");
  CHECK(works(bench.token("a", "'role':'viewer'")));
  CHECK_FALSE(works(next));
  bench.member.has_lease = false;
  CHECK(bench.outcome("sp_9_" + old.substr(5), "GET SpStatus") == "noQuorum");
}

TEST_CASE("a token that makes no sense is not created") {
  TokenBench bench;
  bench.tenant("acme");
  for (const std::string members :
       {"'role':'root'", "'role':'host'", "'role':'viewer','node':1",
        "'role':'admin','tenant':'acme'", "'role':'volumes','tenant':''",
        "'role':'viewer','networks':['10.0.0/8']"})
    CHECK(bench.outcome(bench.first, "POST SpTokenCreate", "{'name':'a'," + members + "}") ==
          "invalidParam");
  CHECK(bench.outcome(bench.first, "POST SpTokenCreate", "{'name':'local','role':'admin'}") ==
        "invalidParam");
}

TEST_CASE("a token is bound to its networks and to TLS") {
  TokenBench bench;
  const auto works = [&](const std::string& token, const char* source, bool is_encrypted) {
    Request request = TokenBench::request_of(token, "GET VolumesList");
    request.source = source;
    request.is_encrypted = is_encrypted;
    return bench.outcome(request) == "ok";
  };
  const std::string strict = bench.token("strict", "'role':'viewer'");
  const std::string plain =
      bench.token("plain", "'role':'viewer','plainHttp':true,'networks':['10.1.0.0/16']");
  CHECK(works(strict, "10.1.0.1", true));
  CHECK(works(strict, "127.0.0.1", false));
  CHECK_FALSE(works(strict, "10.1.0.1", false));
  CHECK_FALSE(works(plain, "10.2.0.1", true));
  CHECK(works(bench.first, "10.2.0.1", false));
  bench.member.row.cluster.api_tls_required = true;
  CHECK(works(plain, "::ffff:10.1.0.1", false));
  CHECK(works(bench.first, "10.2.0.1", true));
  CHECK_FALSE(works(bench.first, "10.2.0.1", false));
  CHECK_FALSE(works(strict, "127.0.0.1", false));
}

TEST_CASE("a token says which rules its requests get") {
  TokenBench bench({.careful_by_default = true});
  bench.done(bench.first, "POST VolumeCreate", TokenBench::volume("a"));
  bench.done(bench.first, "POST VolumesReassign", "[{'volume':'a','rw':[1]}]");
  const auto second_writer = [&](const std::string& rules, bool by_default) {
    const std::string token = bench.token(rules, "'role':'volumes','rules':'" + rules + "'");
    Request request =
        TokenBench::request_of(token, "POST VolumesReassign", "[{'volume':'a','rw':[2]}]");
    request.by_default = by_default;
    return bench.outcome(request);
  };
  CHECK(second_writer("careful", false) == "operationRefused");
  CHECK(second_writer("default", true) == "operationRefused");
  CHECK(second_writer("driver", true) == "ok");
}

TEST_CASE("administrators do not shut themselves out by accident") {
  const auto gate = std::make_shared<Gate>();
  gate->set_tokens("secret-token", "");
  TokenBench bench({gate});
  CHECK(bench.outcome(bench.first, "POST SpTokenRevoke/first") == "operationRefused");
  const std::string admin = bench.token("boss", "'role':'admin'");
  CHECK(bench.outcome(admin, "POST SpTokenRevoke/first") == "operationRefused");
  gate->set_tokens(admin, "secret-token");
  bench.done(admin, "POST SpTokenRevoke/first");
  CHECK(bench.outcome(bench.first, "GET SpStatus") == "notAuthorized");
  for (const char* json : {"{'expiresIn':60}", "{'networks':['10.0.0.0/8']}"})
    CHECK(bench.outcome(admin, "POST SpTokenUpdate/boss", json) == "operationRefused");
  Request local = TokenBench::request_of("", "POST SpTokenRevoke/boss");
  local.is_local_root = true;
  CHECK(bench.outcome(local) == "operationRefused");
  local.json = R"({"force":true})";
  CHECK(bench.outcome(local) == "ok");
  CHECK(gate->admit({.token = admin}).why == "token 'boss' is revoked");
}

TEST_CASE("the last use of a token is agreed seldom, and its end is announced") {
  const auto gate = std::make_shared<Gate>();
  gate->set_tokens("secret-token", "");
  TokenBench bench({gate});
  const std::string token = bench.token("a", "'role':'viewer','expiresIn':2592000");
  const size_t proposed = bench.member.commands.size();
  for (int i = 0; i < 60; ++i) {
    CHECK(gate->admit({.token = token, .source = "127.0.0.9"}).error.empty());
    bench.world.run_for(1s);
  }
  CHECK(bench.member.commands.size() == proposed + 1);
  map::Token& row = bench.member.row.tokens.at(2);
  CHECK(row.used_from == "127.0.0.9");
  CHECK_FALSE(mentions(bench.call("GET", "SpStatus"), "TOKEN-ENDS"));
  constexpr int64_t four_weeks_ms = int64_t{28} * 86'400'000;
  row.created_ms -= four_weeks_ms;
  row.expires_ms -= four_weeks_ms;
  CHECK(mentions(bench.call("GET", "SpStatus"), "TOKEN-ENDS"));
  row.expires_ms = row.used_ms + 1;
  CHECK(mentions(bench.call("GET", "SpStatus"), "were in use have expired"));
  row.expires_ms -= four_weeks_ms / 2;
  CHECK_FALSE(mentions(bench.call("GET", "SpStatus"), "TOKEN-ENDS"));
}

TEST_CASE("the status names a rotated token whose old secret is still in use") {
  constexpr int64_t hour_ms = 3'600'000;
  const auto gate = std::make_shared<Gate>();
  gate->set_tokens("secret-token", "");
  TokenBench bench({gate});
  bench.token("a", "'role':'viewer'");
  map::Token& row = bench.member.row.tokens.at(2);
  const int64_t now_ms = row.created_ms;
  const auto is_named = [&] { return mentions(bench.call("GET", "SpStatus"), "old secrets"); };
  row.old_until_ms = now_ms + hour_ms;
  CHECK_FALSE(is_named());
  row.old_used_ms = now_ms - hour_ms;
  CHECK(is_named());
  row.used_ms = now_ms;
  CHECK_FALSE(is_named());
  row.old_used_ms = now_ms - 1;
  CHECK(is_named());
  row.old_until_ms = now_ms - 1;
  CHECK(mentions(bench.call("GET", "SpStatus"), "have ended"));  // it was refused
  row.old_used_ms = now_ms - 2;
  CHECK_FALSE(is_named());
  row.used_ms = 0;  // no program has the new secret
  CHECK(is_named());
  row.old_until_ms = 0;  // revoke --old
  CHECK_FALSE(is_named());
}

TEST_CASE("the first token counts without its quotes, and quotes give no other token its rights") {
  Gate gate;
  const std::string issued = "sp_2_" + std::string(40, 'a');
  gate.set_tokens("SP_AUTH_TOKEN='secret-token'", issued);
  CHECK(gate.which("SP_AUTH_TOKEN='secret-token'") == Gate::Token::first);
  CHECK(gate.which("secret-token") == Gate::Token::first);
  CHECK(gate.which("'" + issued + "'") == Gate::Token::wrong);
}

TEST_CASE("guessing is slowed, and an outdated program slows nobody") {
  const auto gate = std::make_shared<Gate>();
  gate->set_tokens("secret-token", "");
  TokenBench bench({gate});
  const std::string strong = bench.token("a", "'role':'viewer'");
  const auto verdict = [&](const std::string& token, const char* source = "127.0.0.9") {
    gate->report(bench.host.host().log, bench.host.host().clock.now());
    return std::string(gate->admit({.token = token, .source = source}).error);
  };
  for (int i = 0; i < 100; ++i) CHECK(verdict("outdated") == "notAuthorized");
  for (int i = 0; i < 9; ++i) CHECK(verdict(std::to_string(i)) == "notAuthorized");
  CHECK(verdict("another") == "tooManyRequests");
  CHECK(verdict("secret-token") == "tooManyRequests");
  CHECK(verdict("secret-token", "127.0.0.8").empty());
  CHECK(verdict(strong).empty());
  bench.world.run_for(1100ms);  // the clock of the host drifts
  CHECK(verdict("another") == "notAuthorized");
  CHECK(verdict("another") == "tooManyRequests");
  bench.world.run_for(61s);
  CHECK(verdict("another") == "notAuthorized");
  CHECK(verdict("secret-token").empty());
}

}  // namespace sp::mgmt::test
