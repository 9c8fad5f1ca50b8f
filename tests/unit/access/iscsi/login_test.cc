#include <doctest/doctest.h>

#include "unit/access/iscsi/rig.h"

namespace sp::iscsi::test {
namespace {

using namespace std::chrono_literals;

struct Guarded : Target {
  Guarded() { view.hosts[host_name] = {{}, "user", "secret of host", "array", "secret of array"}; }
};

std::string proof(wire::Hash hash, const std::string& identifier, std::string_view secret,
                  const std::string& challenge) {
  const auto octet = static_cast<uint8_t>(std::stoi(identifier));
  return "0x" + to_hex(wire::digest(hash, {struct_bytes(octet), as_bytes(secret),
                                           parse_binary(challenge).value()}));
}

// It asks for the next stage all the time, as libiscsi does.
Pdu challenge_for(Initiator& host, const std::string& algorithms) {
  Pairs first = host.names();
  first.emplace_back("AuthMethod", "None,CHAP");
  const Pdu method = host.login_step(0x81, first);
  CHECK(method.key("AuthMethod") == "CHAP");
  CHECK(method[field::flags] == 0);
  return host.login_step(0x81, {{"CHAP_A", algorithms}});
}

Pairs response_to(const Pdu& challenge, wire::Hash hash = wire::Hash::md5) {
  return {
      {"CHAP_N", "user"},
      {"CHAP_R", proof(hash, challenge.key("CHAP_I"), "secret of host", challenge.key("CHAP_C"))}};
}

// All of the answer, and in how many parts it came.
std::pair<std::string, size_t> ask_targets(Initiator& host, const std::string& value) {
  Header request = host.request(Opcode::text_request, flag::final);
  host.send(request, text_of({{"SendTargets", value}}));
  std::string text;
  for (size_t parts = 1;; ++parts) {
    const Pdu answer = host.next();
    REQUIRE(answer.header.opcode() == Opcode::text_response);
    text += answer.data;
    if (answer.header.has(flag::final)) return {text, parts};
    CHECK(answer.header.has(flag::continued));
    request.set(field::transfer_tag, answer[field::transfer_tag]);
    host.send(request.set(field::cmd_sn, host.cmd_sn++));
  }
}

TEST_CASE("a login goes through both stages, with names in any case") {
  Target target;
  Initiator host(target);
  const Pdu first = host.login_step(0x81, {{"InitiatorName", "IQN.2026-01.Test:A"},
                                           {"TargetName", "iqn.2026-01.SP:vol"},
                                           {"AuthMethod", "CHAP,None"}});
  CHECK(first[field::flags] == 0x81);
  CHECK(first.key("AuthMethod") == "None");
  CHECK(first.key("TargetPortalGroupTag") == "3");
  CHECK(first[field::tsih] == 0);
  const Pdu second = host.login_step(0x04, {{"MaxConnections", "4"}});
  CHECK(second[field::flags] == 0x04);
  CHECK(second.key("MaxRecvDataSegmentLength") == "1048576");
  CHECK(target.front->sessions().empty());
  const Pdu last = host.login_step(0x87, {});
  CHECK(last[field::flags] == 0x87);
  CHECK(last[field::stat_sn] == first[field::stat_sn] + 2);
  CHECK(last[field::max_cmd_sn] == host.cmd_sn + 127);
  const auto sessions = target.front->sessions();
  REQUIRE(sessions.size() == 1);
  CHECK(sessions[0].host == host_name);
  CHECK(sessions[0].volume == 7);
  CHECK(sessions[0].number == last[field::tsih]);
}

TEST_CASE("the text of a login is continued both ways") {
  Target target;
  Initiator host(target);
  Pairs pairs = host.names();
  for (int i = 0; i < 600; ++i) pairs.emplace_back("X-" + std::to_string(i), "1");
  const std::string text = text_of(pairs);
  host.send(host.login_header(0x44), text.substr(0, 20));
  CHECK(host.next().data.empty());
  host.send(host.login_header(0x87), text.substr(20));
  const Pdu first = host.next();
  CHECK(first[field::flags] == 0x44);
  const Pdu rest = host.login_step(0x87, {});
  CHECK(rest[field::flags] == 0x87);
  CHECK(Pdu{{}, first.data + rest.data}.key("X-599") == "NotUnderstood");
}

TEST_CASE("a malformed login is refused with its reason") {
  Target target;
  const auto status_of = [&](Field field, uint32_t value, const std::string& text) {
    Initiator host(target);
    host.send(host.login_header(0x87).set(field, value), text);
    const uint32_t status = host.next().status();
    CHECK(host.ends());
    return status;
  };
  const std::string who = text_of({{"InitiatorName", host_name}});
  const std::string names = who + text_of({{"TargetName", volume_name}});
  CHECK(status_of({0, 1}, 0x01, "") == 0x020b);
  CHECK(status_of(field::version_min, 1, names) == 0x0205);
  CHECK(status_of(field::tsih, 5, names) == 0x020a);
  for (const uint32_t flags : {0x8f, 0x85, 0x86, 0xc7, 0x08})
    CHECK(status_of(field::flags, flags, names) == 0x0200);
  CHECK(status_of(field::cid, 0, who) == 0x0207);
  CHECK(status_of(field::cid, 0, names + "A") == 0x0200);
  CHECK(status_of(field::cid, 0, names + text_of({{"SessionType", "Odd"}})) == 0x0209);
  CHECK(status_of(field::cid, 0, names + text_of({{"X-a", "1"}, {"X-a", "2"}})) == 0x0200);
  CHECK(status_of(field::cid, 0, text_of({{"InitiatorName", "a\nb"}}) + names) == 0x0200);
  CHECK(status_of(field::cid, 0, who + text_of({{"TargetName", "iqn.none"}})) == 0x0203);
  target.exported().open = false;
  CHECK(status_of(field::cid, 0, names) == 0x0202);
}

TEST_CASE("CHAP proves the host, and the target if the host asks") {
  const std::pair<std::string, wire::Hash> hashes[] = {{"5", wire::Hash::md5},
                                                       {"6", wire::Hash::sha1},
                                                       {"7", wire::Hash::sha256},
                                                       {"8", wire::Hash::sha3_256}};
  Guarded target;
  for (const auto& [number, hash] : hashes) {
    for (const bool mutual : {false, true}) {
      Initiator host(target);
      const Pdu challenge = challenge_for(host, "99," + number + ",5");
      CHECK(challenge.key("CHAP_A") == number);
      Pairs response = response_to(challenge, hash);
      if (mutual) response.insert(response.end(), {{"CHAP_I", "9"}, {"CHAP_C", "0bAQIDBA=="}});
      const Pdu answer = host.login_step(0x81, response);
      CHECK(answer[field::flags] == 0x81);
      CHECK(answer.key("CHAP_N") == (mutual ? "array" : "-"));
      CHECK(answer.key("CHAP_R") ==
            (mutual ? proof(hash, "9", "secret of array", "0x01020304") : "-"));
      CHECK(host.login_step(0x87, {})[field::tsih] != 0);
    }
  }
}

TEST_CASE("a wrong response ends the login, and gets no proof of the target") {
  Guarded target;
  Initiator host(target), earlier(target);
  const Pairs replayed = response_to(challenge_for(earlier, "5"));
  const Pdu challenge = challenge_for(host, "5");
  Pairs response = response_to(challenge);
  response.insert(response.end(), {{"CHAP_I", "1"}, {"CHAP_C", "0x0102"}});
  SUBCASE("of another challenge") { response[1] = replayed[1]; }
  SUBCASE("cut short") { response[1].second.resize(10); }
  SUBCASE("missing") { response.erase(response.begin() + 1); }
  SUBCASE("of another user") { response[0].second = "root"; }
  SUBCASE("with the challenge reflected") { response[3].second = challenge.key("CHAP_C"); }
  SUBCASE("with half a challenge") { response.pop_back(); }
  SUBCASE("mutual without a secret") { target.view.hosts[host_name].target_secret = ""; }
  const Pdu answer = host.login_step(0x81, response);
  CHECK(answer.status() == 0x0201);
  CHECK(answer.data.empty());
  CHECK(host.ends());
}

TEST_CASE("a host that has a secret finds no way round CHAP") {
  Guarded target;
  Initiator host(target);
  Pairs names = host.names();
  Pdu answer;
  SUBCASE("by the second stage") { answer = host.login(); }
  SUBCASE("by no method") { answer = host.login_step(0x83, names); }
  SUBCASE("by None") {
    names.emplace_back("AuthMethod", "None");
    answer = host.login_step(0x81, names);
  }
  SUBCASE("by capitals") {
    host.name = "IQN.2026-01.TEST:A";
    answer = host.login();
  }
  SUBCASE("by discovery") {
    host.target_name = "";
    answer = host.login();
  }
  SUBCASE("by an unknown hash") { answer = challenge_for(host, "99"); }
  SUBCASE("by going on without a response") {
    challenge_for(host, "5");
    CHECK(host.login_step(0x83, {})[field::flags] == 0);
    answer = host.login_step(0x87, {});
  }
  SUBCASE("by another name at first") {
    host.name = "iqn.2026-01.test:free";
    CHECK(host.login_step(0x81, host.names()).status() == 0);
    answer = host.login_step(0x87, names);
  }
  CHECK(answer.status() / 0x100 == 2);
  CHECK(target.front->sessions().empty());
}

TEST_CASE("a session ends when its host loses its right, or gets a secret") {
  Target target;
  Initiator host(target);
  host.login();
  SUBCASE("right") { target.exported().open = false; }
  SUBCASE("secret") { target.view.hosts[host_name] = {{}, "user", "secret"}; }
  target.front->view_changed();
  CHECK(target.front->sessions().empty());
  CHECK(host.ends());
}

TEST_CASE("a login is sent to the owner's own portal") {
  Target target;
  const Pdu at_owner = Initiator(target, group_port).login();
  CHECK(at_owner.status() == 0x0101);
  CHECK(at_owner.key("TargetAddress") == "10.0.0.1:3260,3");
  target.withdraw(2);
  for (const uint16_t port : {own_port, group_port})
    CHECK(Initiator(target, port).login().key("TargetAddress") == "10.0.0.2:3260,3");
}

TEST_CASE("a redirect comes before CHAP, and the word that there is no such target after it") {
  Guarded target;
  Initiator host(target, group_port), guessing(target, group_port);
  Pairs first = host.names();
  first.emplace_back("AuthMethod", "CHAP");
  CHECK(host.login_step(0x81, first).status() == 0x0101);
  guessing.target_name += "2";
  const Pdu challenge = challenge_for(guessing, "5");
  CHECK(guessing.login_step(0x81, response_to(challenge)).status() == 0x0203);
}

TEST_CASE("an owner that holds only the group's address serves there") {
  Target target;
  target.group().portals[0].holder = 0;
  CHECK(Initiator(target, group_port).login()[field::tsih] != 0);
}

TEST_CASE("a login waits for an owner, and is then told to try again") {
  Target target;
  target.withdraw(0);
  CHECK(Initiator(target).login().status() == 0x0301);
  target.withdraw(1);
  CHECK(Initiator(target).login().status() == 0x0301);
  Initiator host(target);
  host.send(host.login_header(0x87), text_of(host.names()));
  CHECK(host.quiet());
  target.serve();
  CHECK(target.front->sessions().size() == 1);
  CHECK(host.next()[field::tsih] != 0);
}

TEST_CASE("discovery names what the host may use, at the group's addresses") {
  Target target;
  target.group().exports[2] = {8, 2, "iqn.2026-01.sp:hidden"};
  Initiator host(target);
  host.target_name = "";
  REQUIRE(host.login().status() == 0);
  CHECK(target.front->sessions().empty());
  const std::string name = text_of({{"TargetName", volume_name}});
  CHECK(ask_targets(host, "All").first == name + text_of({{"TargetAddress", "10.0.0.1:3261,3"}}));
  CHECK(ask_targets(host, "iqn.2026-01.sp:hidden").first.empty());
  target.group().portals.pop_back();
  target.group().portals[1].address.host = "fd00::2";
  CHECK(ask_targets(host, volume_name).first ==
        name +
            text_of({{"TargetAddress", "10.0.0.1:3260,3"}, {"TargetAddress", "[fd00::2]:3260,3"}}));
  target.group().portals[0].address.host = "0.0.0.0";
  target.group().portals[1].address.host = "::";
  CHECK(ask_targets(host, "All").first == name);
  host.send(host.read_request(0, 1));
  CHECK(host.next().header.opcode() == Opcode::reject);
  CHECK(host.ends());
}

TEST_CASE("a long answer to SendTargets is continued, and so is a request") {
  Target target;
  for (uint32_t i = 2; i <= 100; ++i)
    target.group().exports[i] = {i + 10, i,   "iqn.2026-01.sp:" + std::to_string(i), {}, 0,
                                 false,  true};
  Initiator host(target);
  host.target_name = "";
  host.login({{"MaxRecvDataSegmentLength", "512"}});
  const auto answer = ask_targets(host, "All");
  CHECK(parse_keys(answer.first).value().size() == 200);
  CHECK(answer.second == (answer.first.size() + 511) / 512);

  Header request = host.request(Opcode::text_request, flag::continued);
  host.send(request, "SendTar");
  request.set(field::transfer_tag, host.next()[field::transfer_tag]).set(field::flags, flag::final);
  host.send(request.set(field::cmd_sn, host.cmd_sn++), text_of({{"gets", volume_name}}));
  CHECK(host.next().key("TargetName") == volume_name);
  host.send(request.set(field::cmd_sn, host.cmd_sn++));
  CHECK(host.next().header.opcode() == Opcode::reject);
}

TEST_CASE("a normal session learns only of its own target") {
  Target target;
  target.group().exports[2] = {8, 2, "iqn.2026-01.sp:two", {}, 0, false, true};
  Initiator host(target);
  host.login();
  CHECK(parse_keys(ask_targets(host, "").first).value().size() == 2);
  CHECK(ask_targets(host, "All").first == text_of({{"SendTargets", "Reject"}}));
}

TEST_CASE("strangers get 8 KiB, 30 seconds and 256 connections") {
  Target target;
  Initiator member(target), wordy(target), lengthy(target);
  member.login();
  wordy.send(wordy.login_header(0x44), std::string(8192, 'x'));
  CHECK(wordy.next().status() == 0);
  wordy.send(wordy.login_header(0x44), "x");
  CHECK(wordy.next().status() == 0x0200);
  lengthy.send_bytes(as_text(lengthy.login_header(0x87).set(field::data_size, 8193).bytes()));
  CHECK(lengthy.ends());
  CHECK(wordy.ends());

  std::deque<Initiator> crowd;
  for (int i = 0; i < 257; ++i) crowd.emplace_back(target);
  target.world.run_for(5s);
  CHECK(std::ranges::count(crowd, true, &Initiator::closed) == 1);
  CHECK(crowd.back().closed);
  Initiator late(target);
  late.isid = 2;
  CHECK(late.login()[field::tsih] != 0);
  CHECK(crowd.front().closed);
  target.world.run_for(26s);
  CHECK(std::ranges::count(crowd, true, &Initiator::closed) == 257);
  CHECK(!member.closed);
}

}  // namespace
}  // namespace sp::iscsi::test
