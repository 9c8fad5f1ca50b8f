#include "tools/compat/conf.h"

#include <doctest/doctest.h>

using namespace sp;

namespace {

cli::Config four_nodes() {
  cli::Config config{.cluster_name = "berlin", .cluster_id = 33};
  config.nodes[1] = {.id = 1, .name = "alpha.example.org", .address = "10.0.0.1"};
  config.nodes[2] = {.id = 2, .name = "beta", .address = "10.0.0.2", .mgmt = true};
  config.nodes[3] = {.id = 3, .name = "twin.east", .address = "10.0.0.3", .mgmt = true};
  config.nodes[4] = {.id = 4, .name = "twin.west", .address = "10.0.0.4"};
  return config;
}

compat::Settings settings_of(std::string_view text, const std::string& host) {
  compat::Settings settings;
  REQUIRE(compat::read_conf(text, "f", host, settings).ok());
  return settings;
}

}  // namespace

TEST_CASE("a host's section lies over the common lines, with any ends of lines") {
  for (const std::string end : {"\n", "\r\n", "\r"}) {
    std::string text;
    for (const char* line :
         {"# c", "A=1", " B = x=y ", "; c", "L=a\\", "b", "[one]", "A=2", "[ two ]", "A=3", "C="})
      text += line + end;
    CHECK(compat::settings_text(settings_of(text, "one"), false) == "A=2\nB=x=y\nL=ab\n");
    CHECK(compat::settings_text(settings_of(text, "two"), false) == "A=3\nB=x=y\nC=\nL=ab\n");
    CHECK(settings_of(text, "other").at("A") == "1");
  }
}

TEST_CASE("a comment behind a value or a section is no part of it") {
  const std::string text = "A=1  # this host \\\nT=#a#b\nE= # none\n[one]\t# rack 2\nB=2\n";
  CHECK(compat::settings_text(settings_of(text, "one"), false) == "A=1\nB=2\nE=\nT=#a#b\n");
}

TEST_CASE("quotes around a value are no part of it, and the warning does not tell the value") {
  compat::Settings settings;
  std::vector<std::string> warnings;
  const char* const text = "A=\"secret\"\nB='b c'\nC=\"c\nD=\"d\" \"e\"\n[other]\nE=\"e\"\n";
  REQUIRE(compat::read_conf(text, "f", "h", settings, &warnings).ok());
  CHECK(compat::settings_text(settings, false) == "A=secret\nB=b c\nC=\"c\nD=\"d\" \"e\"\n");
  REQUIRE(warnings.size() == 2);
  CHECK(warnings[0].starts_with("f:1: remove the quotes around the value of A"));
  CHECK(warnings[0].find("secret") == std::string::npos);
  CHECK_FALSE(compat::conf_of(four_nodes(), "'token'", "beta").ok());
  CHECK(compat::conf_of(four_nodes(), "'token", "beta").ok());
}

TEST_CASE("nothing in storpool.conf becomes a command of the shell that reads it") {
  CHECK(compat::settings_text({{"A", "it's $(x)"}}, true) == "A='it'\\''s $(x)'\n");
  for (const char* wrong : {"A=1\n$(x)=secret", "A=1\nsecret", "A=1\n1A=secret", "A=1\n[secret"}) {
    compat::Settings settings;
    const Status read = compat::read_conf(wrong, "f", "h", settings);
    REQUIRE_FALSE(read.ok());
    CHECK(read.error().message().starts_with("f:2: "));
    CHECK(read.error().message().find("secret") == std::string::npos);
  }
}

TEST_CASE("each host finds its number, and the nearest management service") {
  const std::string text = *compat::conf_of(four_nodes(), "token", "beta.example.org");
  CHECK(text.starts_with(compat::made_mark));
  CHECK(compat::settings_text(settings_of(text, "alpha"), false) ==
        "SP_API_HTTP_HOST=10.0.0.2\nSP_API_HTTP_PORT=81\nSP_AUTH_TOKEN=token\n"
        "SP_CLUSTER_ID=11.b\nSP_CLUSTER_NAME=berlin\nSP_OURID=1\n");
  CHECK(settings_of(text, "alpha.example.org").at("SP_OURID") == "1");
  CHECK(settings_of(text, "beta.example.org").at("SP_OURID") == "2");
  CHECK(settings_of(text, "twin.east").at("SP_API_HTTP_HOST") == "10.0.0.3");
  CHECK_FALSE(settings_of(text, "twin").contains("SP_OURID"));
}

TEST_CASE("with a floating address all hosts ask there") {
  cli::Config config = four_nodes();
  config.floating_address = "10.0.0.100";
  for (const char* host : {"alpha", "beta", "stranger"})
    CHECK(settings_of(*compat::conf_of(config, "t", ""), host).at("SP_API_HTTP_HOST") ==
          "10.0.0.100");
}

TEST_CASE("no storpool.conf is made that its readers would misread") {
  cli::Config config = four_nodes();
  CHECK_FALSE(compat::conf_of(config, "token\\", "").ok());
  config.nodes[2].mgmt = config.nodes[3].mgmt = false;
  CHECK_FALSE(compat::conf_of(config, "token", "").ok());
}
