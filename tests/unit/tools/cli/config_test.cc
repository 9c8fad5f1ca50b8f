#include "tools/cli/config.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <fstream>

using namespace sp;
using namespace sp::cli;

namespace {

constexpr std::string_view three_nodes = R"(
[cluster]
name = "demo"
id = "00000000deadbeef"
key_file = "/etc/sp/key"

[api]
token_file = "/etc/sp/token"
port = 8100
keep_deleted = "90m"

[node.1]
name = "alpha"
address = "10.0.0.1"
mgmt = true
wait_for_room = "90s"
[node.1.server.1]
disks = ["/dev/nvme0n1", "memory:/dev/shm/a"]
[node.1.server.2]
port = 5000
disks = []

[node.2]
name = "beta"
address = "fd00::2"
fault_set = "rack-b"
api_port = 81
mgmt = true

[node.3]
name = "gamma"
address = "10.0.0.3"
voting = false
beacon_port = 4800
state_dir = "/srv/sp"
)";

std::string faults_of(std::string_view text) {
  const auto parsed = parse_config(text, "sp.toml");
  return parsed.ok() ? "" : parsed.error().message();
}

bool contains(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

std::string replaced(std::string text, std::string_view from, std::string_view to) {
  const size_t at = text.find(from);
  REQUIRE(at != std::string::npos);
  return text.replace(at, from.size(), to);
}

struct TemporaryFile {
  std::string path = "/tmp/sp-config-test-XXXXXX";
  explicit TemporaryFile(const std::string& text, mode_t mode) {
    const int fd = mkstemp(path.data());
    REQUIRE(fd >= 0);
    REQUIRE(write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()));
    REQUIRE(fchmod(fd, mode) == 0);
    close(fd);
  }
  ~TemporaryFile() { unlink(path.c_str()); }
};

}  // namespace

TEST_CASE("a configuration is read with its defaults") {
  const auto config = parse_config(three_nodes, "sp.toml");
  REQUIRE_MESSAGE(config.ok(), faults_of(three_nodes));
  CHECK(config->cluster_name == "demo");
  CHECK(config->cluster_id == 0xdeadbeef);
  CHECK(config->keep_deleted == std::chrono::minutes(90));
  REQUIRE(config->nodes.size() == 3);
  const NodeConfig& alpha = config->nodes.at(1);
  CHECK(alpha.beacon_port == 4700);
  CHECK(alpha.api_port == 8100);
  CHECK(alpha.voting);
  CHECK(alpha.servers.at(1).port == 4711);
  CHECK(alpha.servers.at(1).disks == std::vector<std::string>{"/dev/nvme0n1", "memory:/dev/shm/a"});
  CHECK(alpha.servers.at(2).port == 5000);
  CHECK(config->nodes.at(2).api_port == 81);
  CHECK(config->nodes.at(2).fault_set == "rack-b");
  CHECK_FALSE(config->nodes.at(3).voting);
  CHECK(config->nodes.at(3).block_dir == "/dev/storpool");
  CHECK(config->nodes.at(1).wait_for_room == std::chrono::seconds(90));
  CHECK(config->nodes.at(3).wait_for_room == io::Duration::max());
  CHECK(mgmt_addresses(*config) == std::vector<io::Address>{{"10.0.0.1", 8100}, {"fd00::2", 81}});
  CHECK(beacon_addresses(*config, 3) ==
        std::vector<io::Address>{{"10.0.0.3", 4800}, {"10.0.0.1", 4700}, {"fd00::2", 4700}});
}

TEST_CASE("the effective configuration reads back as itself") {
  const auto config = parse_config(three_nodes, "sp.toml");
  REQUIRE(config.ok());
  const std::string shown = show_config(*config);
  const auto again = parse_config(shown, "sp.toml");
  REQUIRE_MESSAGE(again.ok(), shown);
  CHECK(show_config(*again) == shown);
  for (const char* key : {"block_devices", "vhost_dir", "[audit]"}) CHECK(contains(shown, key));
  CHECK(contains(shown, "port = 4711"));
  CHECK(contains(shown, "table_memory = \"67108864\""));
}

TEST_CASE("direct_writes and local_reads are shown as they are given") {
  const auto with = [](const std::string& line) {
    return parse_config(std::string(three_nodes) + "\n[host]\n" + line, "sp.toml");
  };
  const auto usual = with("direct_writes = 'auto'\nlocal_reads = true");
  REQUIRE(usual.ok());
  CHECK(show_config(*usual) == show_config(*with("")));
  CHECK(contains(show_config(*usual), "direct_writes = \"auto\"\nlocal_reads = true"));
  CHECK(usual->host->shortcuts.direct_writes == DirectWrites::automatic);
  CHECK(with("direct_writes = true")->host->shortcuts.direct_writes == DirectWrites::on);
  CHECK(with("direct_writes = false")->host->shortcuts.direct_writes == DirectWrites::off);
  for (const char* line : {"direct_writes = true", "direct_writes = false", "local_reads = false"})
    CHECK(contains(show_config(*with(line)), line));
  CHECK(contains(with("direct_writes = 'on'").error().message(), R"("auto", true or false)"));
}

TEST_CASE("the reactor is one of three words, and is shown as it was set") {
  const std::string text = std::string(three_nodes) + "\n[host]\nreactor = ";
  const auto config = parse_config(text + "'epoll'", "sp.toml");
  REQUIRE(config.ok());
  CHECK(config->host->reactor == io::ReactorKind::epoll);
  CHECK(config->nodes.at(1).reactor == io::ReactorKind::automatic);
  CHECK(contains(show_config(*config), "reactor = \"epoll\""));
  const auto refused = parse_config(text + "'uring'", "sp.toml");
  REQUIRE_FALSE(refused.ok());
  CHECK(contains(refused.error().message(), R"("auto", "io_uring" or "epoll")"));
}

TEST_CASE("the page is served, and metrics and series have their places, unless it is said") {
  const auto plain = parse_config(three_nodes, "sp.toml");
  CHECK(plain->web);
  CHECK(plain->nodes.at(2).stat_port == 9781);
  CHECK(plain->second_series.text() == "127.0.0.1:9782");
  CHECK(plain->minute_series.text() == "127.0.0.1:9783");
  const std::string text = replaced(std::string(three_nodes), "[api]", "[api]\nweb = false") +
                           "stat_port = 7\n[monitoring]\nstat_port = 8\nminute_series = ";
  const auto given = parse_config(text + "\"[fd00::9]:9\"", "sp.toml");
  REQUIRE(given.ok());
  const auto again = parse_config(show_config(*given), "sp.toml");
  REQUIRE(again.ok());
  CHECK_FALSE(again->web);
  CHECK(again->nodes.at(2).stat_port == 8);
  CHECK(again->nodes.at(3).stat_port == 7);
  CHECK(again->minute_series == io::Address{"fd00::9", 9});
  for (const char* wrong : {"\"db:9\"", "\"10.0.0.1\"", "\"/run/x\"", "9", "\"127.0.0.1:9782\""})
    CHECK(contains(faults_of(text + wrong), "minute_series must be"));
}

TEST_CASE("what a disk's table may take in memory is a size, and not next to nothing") {
  const auto with = [](const std::string& value) {
    return std::string(three_nodes) +
           "\n[node.1.server.9]\ndisks = [\"/x\"]\ntable_memory = " + value;
  };
  const auto config = parse_config(with("\"1.5G\""), "sp.toml");
  REQUIRE(config.ok());
  CHECK(config->nodes.at(1).servers.at(9).table_memory == 3ull << 29);
  for (const char* wrong : {"\"1k\"", "\"much\"", "64"})
    CHECK(contains(faults_of(with(wrong)), "table_memory must be a"));
}

TEST_CASE("the threads and sockets of sp-block are read, shown and checked") {
  const auto with = [](const std::string& keys) {
    std::string text(three_nodes);
    const std::string section = "[node.1]\n";
    return text.insert(text.find(section) + section.size(), keys + "\n");
  };
  const auto node = [&with](const std::string& keys) {
    const auto config = parse_config(with(keys), "sp.toml");
    REQUIRE(config.ok());
    return parse_config(show_config(*config), "sp.toml")->nodes.at(1);
  };
  CHECK(node("block_threads = 16").block_threads == 16);
  CHECK(node("block_threads = 2").block_poll.count() == io::spin_automatic.count());
  CHECK(node("block_poll = '0'").block_poll.count() == 0);
  CHECK(node("block_cpus = '2-4, 8'").block_cpus == std::vector<uint32_t>{2, 3, 4, 8});
  CHECK(node("block_cpus = '0'").block_poll.count() == 50);
  CHECK(node("block_cpus = '0'\nblock_poll = '0'").block_poll.count() == 0);
  CHECK(node("vhost_dir = '/run/v/'").vhost_dir == "/run/v");
  CHECK_FALSE(node("vhost_group = 'kvm'\nblock_devices = false").block_devices);
  for (const std::string wrong : {"5-2", "1,1", "0-16", "1,", "a", "-1", "8192"})
    CHECK(contains(faults_of(with("block_cpus = '" + wrong + "'")), "block_cpus must be a list"));
  CHECK(contains(faults_of(with("block_threads = 17")), "1 to 16"));
  CHECK(contains(faults_of(with("block_threads = 3\nblock_cpus = '1-2'")), "1 to 2"));
  CHECK(node("block_way = 'nbd'").block_way == "nbd");
  CHECK(node("block_way = 'auto'").block_way.empty());
  CHECK(contains(faults_of(with("block_way = 'loop'")), "ublk"));
  CHECK(contains(faults_of(with("block_devices = false")), "unless vhost_group"));
  CHECK(contains(faults_of(with("vhost_dir = '/dev/storpool'")), "other than block_dir"));
  const std::string server = "\n[node.1.server.9]\ndisks = ['/x']\ncpu = 4";
  CHECK(contains(faults_of(with("block_cpus = '3-5'") + server), "CPU 4 of server 9"));
}

TEST_CASE("a server with a cpu spins unless it is told not to, and has that cpu alone") {
  const auto with = [](const std::string& keys) {
    return std::string(three_nodes) + "\n[node.1.server.9]\ndisks = [\"/x\"]\n" + keys;
  };
  const auto server = [&with](const std::string& keys) {
    const auto config = parse_config(with(keys), "sp.toml");
    REQUIRE(config.ok());
    return parse_config(show_config(*config), "sp.toml")->nodes.at(1).servers.at(9);
  };
  CHECK_FALSE(server("").cpu.has_value());
  CHECK(server("").spin.count() == io::spin_automatic.count());
  CHECK(server("spin = \"0\"").spin.count() == 0);
  CHECK(server("").sums_memory == 2100u << 20);
  CHECK(server("").packing);
  CHECK_FALSE(server("packing = false\n").packing);
  CHECK(server("sums_memory = \"0\"").sums_memory == 0);
  CHECK(server("cpu = 0").cpu.value_or(1) == 0);
  CHECK(server("cpu = 4").spin.count() == 200);
  CHECK(server("cpu = 4\nspin = \"0\"").spin.count() == 0);
  CHECK(server("spin = \"1ms\"").spin.count() == 1000);
  for (const char* wrong : {"cpu = -1", "cpu = 8192", "cpu = \"4\""})
    CHECK(contains(faults_of(with(wrong)), "cpu must be the number of a CPU"));
  for (const char* wrong : {"spin = \"11ms\"", "spin = \"200\"", "spin = 200"})
    CHECK(contains(faults_of(with(wrong)), "spin must be a"));
  const std::string other = "\n[node.1.server.10]\ndisks = [\"/y\"]\ncpu = 4\nspin = \"0\"";
  CHECK(contains(faults_of(with("cpu = 4" + other)), "both have cpu 4"));
  CHECK(parse_config(with("cpu = 4\nspin = \"0\"" + other), "sp.toml").ok());
}

TEST_CASE("how often disks are verified is an hour to a year, or never") {
  const auto with = [](const std::string& value) {
    return std::string(three_nodes) +
           "\n[node.1.server.9]\ndisks = [\"/x\"]\nscrub_period = " + value;
  };
  const auto period = [&with](const std::string& value) {
    return parse_config(with(value), "sp.toml")->nodes.at(1).servers.at(9).scrub_period;
  };
  CHECK(period("\"30d\"") == std::chrono::hours(30 * 24));
  CHECK(period("\"0\"") == io::Duration::zero());
  for (const char* wrong : {"\"5s\"", "\"400d\"", "\"often\""})
    CHECK(contains(faults_of(with(wrong)), "scrub_period must be a duration"));
}

TEST_CASE("all faults of a configuration are reported at once, with their lines") {
  const std::string faults = faults_of(R"([cluster]
name = "de mo"
id = "12"
[node.1]
name = 7
adress = "10.0.0.1"
beacon_port = 70000
[node.99]
[node.2.server.13]
)");
  for (const char* part :
       {"sp.toml:2: cluster.name", "sp.toml:3: cluster.id must be 16 hex digits",
        "sp.toml:1: cluster.key_file is missing", "sp.toml:5: node.1.name",
        "sp.toml:6: node.1.adress is not a known key (did you mean 'address'?)",
        "sp.toml:7: node.1.beacon_port", "sp.toml:8: [node.99] must end in a number, 1 to 63",
        "[node.2.server.13] must end in a number, 1 to 12"})
    CHECK_MESSAGE(contains(faults, part), part << " is not in\n" << faults);
}

TEST_CASE("what cannot work together is refused") {
  const std::string good(three_nodes);
  CHECK(contains(faults_of(replaced(good, "\"gamma\"", "\"alpha\"")), "name of another node"));
  CHECK(contains(faults_of(replaced(good, "port = 5000", "port = 4700")), "given twice"));
  CHECK(contains(faults_of(replaced(good, "memory:/dev/shm/a", "/dev/nvme0n1")), "twice"));
  CHECK(contains(faults_of(replaced(good, "memory:/dev/shm/a", "nvme:S1/1\", \"nvme:S1:1/1")),
                 "twice"));
  CHECK(contains(faults_of(replaced(good, "memory:/dev/shm/a", "nvme:S1/0")), "nvme:SERIAL"));
  CHECK(contains(faults_of(replaced(good, "memory:/dev/shm/a", "model:a")), "model:/PATH"));
  CHECK(contains(faults_of(replaced(good, "10.0.0.1", "alpha.example")), "not a host name"));
  CHECK(contains(faults_of(replaced(good, "/dev/nvme0n1", "nvme0n1")), "absolute paths"));
  CHECK(
      contains(faults_of("[cluster]\nname = \"x\"\nid = \"0000000000000001\"\nkey_file = "
                         "\"/k\"\n[node.1]\nname = \"a\"\naddress = \"1.2.3.4\"\nvoting = false\n"),
               "no node is voting"));
  CHECK(contains(faults_of("[cluster\n"), "sp.toml:1"));
  CHECK(contains(faults_of(""), "[cluster] is missing"));
}

TEST_CASE("hostile configurations give errors, not crashes") {
  std::string nested;
  for (int i = 0; i < 5000; ++i) nested += "a = [";
  for (const std::string& text :
       {std::string("a = ") + std::string(2000, '['), nested, std::string("\0\x01\xff", 3),
        std::string("[node]\n1 = 3"), std::string("node = 4"),
        std::string("[cluster]\nid = [[1]]\nname={}\n"), std::string("[: x]\n"),
        std::string("[[=]]\n"), std::string("[a.:]\n"), std::string("k\u0153 = 1\n")})
    CHECK_FALSE(parse_config(text, "x").ok());
}

TEST_CASE("which node this is comes from the option, then SP_NODE, then the host name") {
  auto config = *parse_config(three_nodes, "sp.toml");
  unsetenv("SP_NODE");
  CHECK(own_node(config, 2)->name == "beta");
  CHECK(contains(own_node(config, 9).error().message(), "node 9 (--node) is not in sp.toml"));
  setenv("SP_NODE", "3", 1);
  CHECK(own_node(config, 0)->name == "gamma");
  CHECK(own_node(config, 1)->name == "alpha");
  setenv("SP_NODE", "beta", 1);
  CHECK(own_node(config, 0)->id == 2);
  setenv("SP_NODE", "65539", 1);  // 3 in the low 16 bits
  CHECK_FALSE(own_node(config, 0).ok());
  unsetenv("SP_NODE");
  CHECK(contains(own_node(config, 0).error().message(), "--node N or SP_NODE"));
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  config.nodes.at(3).name = host;
  CHECK(own_node(config, 0)->id == 3);
}

TEST_CASE("a host with a domain is the node of its short name, unless two could be meant") {
  auto config = *parse_config(three_nodes, "sp.toml");
  const auto id = [&](const char* host) {
    const auto node = node_named(config, host);
    return node.ok() ? node->id : 0;
  };
  CHECK(id("beta.example.org") == 2);
  CHECK(id("BETA.example.org") == 2);
  config.nodes.at(1).name = "alpha.example.org";
  CHECK(id("alpha") == 1);
  CHECK(id("alpha.other.org") == 0);  // another host
  config.nodes.at(2).name = "alpha";
  CHECK(id("alpha") == 2);
  CHECK(id("alpha.example.org") == 1);
  CHECK(id("alpha.other.org") == 2);
  config.nodes.at(2).name = "alpha.other.org";
  CHECK(id("alpha") == 0);
  CHECK(contains(node_named(config, "alpha").error().message(), "nodes 1 and 2 of sp.toml"));
}

TEST_CASE("addresses that other nodes cannot connect to are refused") {
  const std::string good(three_nodes);
  for (const char* any : {"0.0.0.0", "::", "::0", "::ffff:0.0.0.0"}) {
    INFO(any);
    CHECK(contains(faults_of(replaced(good, "10.0.0.1", any)), "every address of a host"));
  }
  for (const char* loopback : {"127.0.0.1", "127.1.2.3", "::1", "0:0:0:0:0:0:0:1"}) {
    INFO(loopback);
    CHECK(contains(faults_of(replaced(good, "10.0.0.1", loopback)), "each host's own"));
  }
  for (const char* fine : {"10.0.0.101", "fd00::1", "::2"}) {
    INFO(fine);
    CHECK(parse_config(replaced(good, "10.0.0.1", fine), "sp.toml").ok());
  }
  const std::string alone =
      "[cluster]\nname = \"x\"\nid = \"0000000000000001\"\nkey_file = \"/k\"\n"
      "[node.1]\nname = \"a\"\naddress = \"0.0.0.0\"\n";
  CHECK(parse_config(alone, "sp.toml").ok());
}

TEST_CASE("files are read as editors save them") {
  auto config = *parse_config(three_nodes, "sp.toml");
  const std::string hex = std::string(62, 'a') + "0F", token = "secret-token";
  const auto utf16 = [](const std::string& text, bool big_endian) {
    std::string out = big_endian ? "\xfe\xff" : "\xff\xfe";
    for (const char c : text) (out += big_endian ? '\0' : c) += big_endian ? c : '\0';
    return out;
  };
  const auto forms = [&](const std::string& text) {
    return std::vector<std::string>{text,
                                    text + "\r\n",
                                    "# of site A\n" + text + " # do not change",
                                    "\xef\xbb\xbf" + text + "\n",
                                    "\t" + text + " \t\n",
                                    "\r\n\n  " + text + "\nsecond line\n",
                                    utf16(text + "\r\n", false),
                                    utf16("\n" + text, true)};
  };
  for (const std::string& form : forms(hex)) {
    const TemporaryFile file(form, 0600);
    config.key_file = file.path;
    REQUIRE(load_key(config).ok());
    CHECK((*load_key(config))[31] == std::byte{0x0f});
  }
  for (const std::string& form : forms(token)) {
    const TemporaryFile file(form, 0600);
    config.token_file = file.path;
    REQUIRE(load_token(config).ok());
    CHECK(*load_token(config) == token);
  }
  const std::string toml(three_nodes);
  for (const std::string& form : {"\xef\xbb\xbf" + toml, utf16(toml, false), utf16(toml, true)})
    CHECK(load_config(TemporaryFile(form, 0600).path).ok());
}

TEST_CASE("a comment, a heading or pasted output does not become the token") {
  auto config = *parse_config(three_nodes, "sp.toml");
  const auto read = [&config](const std::string& text) {
    const TemporaryFile file(text, 0600);
    config.token_file = file.path;
    const auto token = load_token(config);
    return token.ok() ? *token : "refused";
  };
  for (const char* text :
       {"##########\n# API token\nsecret-token", "#former-token\rsecret-token",
        "[production]\ntoken = \"secret-token\"", "API-token:\n----------\nsecret-token # of May",
        "SP_API_HTTP_PORT=81\nexport SP_AUTH_TOKEN='secret-token'",
        "Authorization: Storpool v1:secret-token"})
    CHECK(read(text) == "secret-token");
  const std::string issued = "sp_12_" + std::string(40, 'a');
  for (const std::string& text :
       {"'" + issued + "'", "TOKEN=" + issued, R"({"token":")" + issued + "\"}",
        "$ sp-token create a --role viewer\n" + issued})
    CHECK(read(text) == issued);
  for (const char* text : {"##########", "SP_AUTH_TOKEN=", "#API-token\nshort", "<your-token>",
                           "#Xy9!abcd\nproduction", "${SP_TOKEN}", R"({"ok":true})"})
    CHECK(read(text) == "refused");
  for (const char* text : {"#Passw0rd-2026\nchanged-2026-12", ";Passw0rd\nticket4711", "$SP_TOKEN2",
                           "$api_token", "$env:TOKEN"})
    CHECK(read(text) == "refused");
  CHECK(read("$ecret-token-1") == "$ecret-token-1");
  CHECK(read("#0123456789abcdef\nfedcba9876543210") == "fedcba9876543210");
  CHECK(read("[site-2026]\ntoken = Passw0rd") == "Passw0rd");
  CHECK(read("#token-of-2026\nPassw0rd") == "Passw0rd");
  CHECK(read("#" + issued) == "refused");
  for (const std::string released :
       {"#Xy9!abcd", "//8AbCdEfg==", "abc=defg#hij", "[Xy9abcd]", "Xy9abcde:", "!@#$%^&*"})
    CHECK(read(released + "\nchanged in May\n") == released);
  for (const char* text : {"\"abcdefgh\"", "TOKEN=abcdefgh"}) CHECK(read(text) == "abcdefgh");
}

TEST_CASE("a key that cannot be read is not to be made anew, and what is wrong is named") {
  auto config = *parse_config(three_nodes, "sp.toml");
  const std::string hex(64, 'a');
  for (const auto& row : std::vector<std::pair<std::string, std::string>>{
           {"", "is empty"},
           {" \r\n\n", "is empty"},
           {"\n" + hex.substr(1), "line 2 of "},
           {hex.substr(1), " has 63 hex digits"},
           {"\"" + hex + "\"", " has '\"' at column 1"},
           {hex.substr(32) + " " + hex.substr(32), " has a blank at column 33"},
           {hex + "\xc2\xa0", " has a character that cannot be seen or typed at column 65"}}) {
    CAPTURE(row.first);
    const TemporaryFile file(row.first, 0600);
    config.key_file = config.token_file = file.path;
    const std::string message = load_key(config).error().message();
    CHECK(contains(message, row.second));
    CHECK(contains(message, "copy the file of another node"));
    CHECK_FALSE(contains(message, "openssl"));
  }
}

TEST_CASE("the default rules are the cluster's own, unless the file names one of the two") {
  const auto with = [](const std::string& rules) {
    std::string text(three_nodes);
    return parse_config(
        text.insert(text.find("port = 8100"), "default_rules = \"" + rules + "\"\n"), "sp.toml");
  };
  CHECK_FALSE(parse_config(three_nodes, "sp.toml")->careful_by_default.has_value());
  CHECK(with("careful")->careful_by_default == true);
  CHECK(parse_config(show_config(*with("driver")), "sp.toml")->careful_by_default == false);
  CHECK(contains(with("drivers").error().message(), "\"careful\" or \"driver\""));
}

TEST_CASE("secrets that others may read are refused") {
  auto config = *parse_config(three_nodes, "sp.toml");
  const std::string hex(64, 'a');
  TemporaryFile open_key(hex + "\n", 0644), key(hex + "\n", 0640), short_key("aabb\n", 0600),
      token("secret-token\n", 0600);
  config.key_file = open_key.path;
  CHECK(load_key(config).error().code() == Code::refused);
  config.key_file = short_key.path;
  CHECK(contains(load_key(config).error().message(), "64 hex digits"));
  config.key_file = key.path;
  REQUIRE(load_key(config).ok());
  CHECK((*load_key(config))[31] == std::byte{0xaa});
  config.token_file = token.path;
  CHECK(*load_token(config) == "secret-token");
  config.token_file = "/nonexistent/token";
  CHECK(load_token(config).error().code() == Code::not_found);
  config.token_file = short_key.path;
  CHECK_FALSE(load_token(config).ok());
}

TEST_CASE("a floating address is an address that no node has") {
  const auto with = [](const std::string& address) {
    std::string text(three_nodes);
    return text.insert(text.find("port = 8100"), "floating_address = \"" + address + "\"\n");
  };
  const auto config = parse_config(with("10.0.0.100"), "sp.toml");
  REQUIRE(config.ok());
  CHECK(parse_config(show_config(*config), "")->floating_address == "10.0.0.100");
  for (const char* wrong :
       {"10.0.0.100/24", "api.example.org", "10.0.0.1", "0.0.0.0", "::ffff:10.0.0.1"})
    CHECK(faults_of(with(wrong)).find("floating_address") != std::string::npos);
}
