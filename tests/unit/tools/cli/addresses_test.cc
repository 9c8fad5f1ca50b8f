// other_addresses in sp.toml, and whether they fit the interfaces of a host.
#include <doctest/doctest.h>
#include <fmt/format.h>

#include "tools/cli/interfaces.h"

namespace sp::cli {
namespace {

Result<Config> with_other_addresses(const std::string& list) {
  return parse_config(fmt::format(R"([cluster]
name = "c"
id = "00000000000000c1"
key_file = "/key"
[api]
token_file = "/token"
floating_address = "10.0.0.9"
[node.1]
name = "a"
address = "10.0.0.1"
other_addresses = ["10.0.1.1", "fd00::1"]
[node.2]
name = "b"
address = "10.0.0.2"
mgmt = true
other_addresses = {}
)",
                                  list),
                      "sp.toml");
}

std::vector<Interface> interfaces_at(std::initializer_list<const char*> addresses) {
  std::vector<Interface> interfaces;
  for (const char* address : addresses)
    interfaces.push_back({*map::Network::parse(address), false});
  return interfaces;
}

TEST_CASE("a node may lack a network, and keeps the places of the others") {
  const auto config = with_other_addresses(R"(["", "fd00::2", ""])");
  REQUIRE(config.ok());
  const auto shown = parse_config(show_config(*config), "shown");
  REQUIRE(shown.ok());
  CHECK((shown->nodes.at(2).other_addresses == std::vector<std::string>{"", "fd00::2"}));
  CHECK((mgmt_addresses(*config) == std::vector<io::Address>{{"10.0.0.2", 81}, {"fd00::2", 81}}));
}

TEST_CASE("sp.toml names two rooms at most, and no fault set in both") {
  const auto with = [](const std::string& fault_set, const std::string& room) {
    return with_other_addresses(fmt::format(R"([]
room = "east"
fault_set = "rack1"
[node.3]
name = "c"
address = "10.0.0.3"
room = "west"
fault_set = "{}"
[node.4]
name = "d"
address = "10.0.0.4"
room = "{}")",
                                            fault_set, room));
  };
  const auto config = with("rack2", "west");
  REQUIRE(config.ok());
  CHECK_EQ(parse_config(show_config(*config), "shown")->nodes.at(4).room, "west");
  CHECK_NE(with("rack2", "north").error().message().find("third room"), std::string::npos);
  CHECK_NE(with("rack1", "west").error().message().find("other room too"), std::string::npos);
  CHECK_FALSE(with("rack2", "we st").ok());
}

TEST_CASE("other addresses that cannot work are refused with the reason") {
  const std::pair<std::string, std::string> cases[] = {
      {R"("10.0.1.2")", "a list"},
      {R"([2])", "a list"},
      {R"(["10.0.1.2/24"])", "without prefix"},
      {R"(["host"])", "IP addresses"},
      {R"(["10.0.1.2", "", "", "10.0.4.2"])", "up to three"},
      {R"(["10.0.0.2"])", "given twice"},
      {R"(["", "fd00:0::1"])", "given twice"},
      {R"(["fd00::2"])", "other IP version"},
      {R"(["", "fe80::2"])", "link-local"},
      {R"(["0.0.0.0"])", "not the address of one host"},
      {R"(["127.0.0.2"])", "loopback"},
      {R"(["10.0.0.9"])", "floating_address"}};
  for (const auto& one : cases) {
    CAPTURE(one.first);
    const auto config = with_other_addresses(one.first);
    REQUIRE_FALSE(config.ok());
    CHECK_NE(config.error().message().find(one.second), std::string::npos);
  }
}

TEST_CASE("two networks in one subnet are refused, and a missing address only when it is new") {
  const NodeConfig one = with_other_addresses("[]")->nodes.at(2);
  const NodeConfig two = with_other_addresses(R"(["10.0.1.2"])")->nodes.at(2);
  const auto both = interfaces_at({"10.0.0.2/24", "10.0.1.2/24"});
  const auto first = interfaces_at({"10.0.0.2/24"});
  CHECK(check_subnets(two, both).ok());
  CHECK(check_subnets(two, first).ok());
  CHECK_FALSE(check_subnets(two, interfaces_at({"10.0.0.2/24", "10.0.1.2/23"})).ok());
  CHECK_FALSE(check_subnets(two, interfaces_at({"10.0.0.7/24"})).ok());
  CHECK(check_address_change(one, two, both).ok());
  CHECK(check_address_change(two, two, first).ok());
  CHECK_FALSE(check_address_change(one, two, first).ok());
}

TEST_CASE("a reload does not give a node a link-local address on network 1") {
  const NodeConfig before = with_other_addresses("[]")->nodes.at(2);
  NodeConfig after = before;
  after.address = "fe80::2";
  const Status changed = check_address_change(before, after, interfaces_at({"fe80::2/64"}));
  REQUIRE_FALSE(changed.ok());
  CHECK(changed.error().message().find("link-local") != std::string::npos);
}

TEST_CASE("a node that lists its subnets in another order is refused") {
  Config config = *with_other_addresses(R"(["10.0.1.2"])");
  NodeConfig& node = config.nodes.at(2);
  const auto interfaces = interfaces_at({"10.0.0.2/24", "10.0.1.2/24"});
  CHECK(check_order(config, node, interfaces, 0).ok());
  std::swap(node.address, node.other_addresses.front());
  const Status crossed = check_order(config, node, interfaces, 0);
  REQUIRE_FALSE(crossed.ok());
  CHECK(crossed.error().message().starts_with(
      "node.1 has 10.0.1.1 on network 2, but node.2 has that subnet on network 1"));
  CHECK(check_order(config, node, interfaces, 1).ok());
}

}  // namespace
}  // namespace sp::cli
