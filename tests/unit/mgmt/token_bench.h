// A StateBench that is asked with tokens. Its JSON texts have ' for ".
#pragma once
#include <algorithm>

#include "mgmt/planning/api_names.h"
#include "state_bench.h"

namespace sp::mgmt::test {

struct TokenBench : StateBench {
  explicit TokenBench(Access access = {}) : StateBench(feature_level_least, std::move(access)) {
    member.changed = [this] {
      api->follow_names({});
      api->map_changed();
    };
    for (const NodeId node : {1, 2, 3})
      agree(state::test::service_up({ServiceKind::client, node, 1}, 7));
  }

  static Request request_of(const std::string& token, const std::string& line,
                            std::string json = "") {
    std::ranges::replace(json, '\'', '"');
    const size_t space = line.find(' ');
    return {line.substr(0, space), std::string(path_prefix) + line.substr(space + 1), json, token};
  }
  bool tells_changes = false;
  Value answer(const Request& request) {
    if (!tells_changes) api->follow_names({});  // a test may have changed the map by itself
    std::optional<Response> response;
    api->handle(request, [&response](Response given) { response = std::move(given); });
    REQUIRE(world.run_until([&] { return response.has_value(); }, std::chrono::minutes(10)));
    return *parse_json(response->body);
  }
  // "ok", or the name of the error.
  std::string outcome(const Request& request) {
    const Value error = answer(request)["error"];
    said = error["descr"].text_or_empty();
    return error.is_null() ? "ok" : error["name"].text_or_empty();
  }
  std::string outcome(const std::string& token, const std::string& line,
                      const std::string& json = "") {
    return outcome(request_of(token, line, json));
  }
  Value done(const std::string& token, const std::string& line, const std::string& json = "") {
    const Value all = answer(request_of(token, line, json));
    REQUIRE_MESSAGE(all["error"].is_null(), line, ": ", to_json(all));
    return all["data"];
  }
  std::string token(const std::string& name, const std::string& members) {
    return done(first, "POST SpTokenCreate", "{'name':'" + name + "'," + members + "}")["token"]
        .text_or_empty();
  }
  // Creates the tenant, and returns a token of it.
  std::string tenant(const std::string& name, const std::string& members = "") {
    done(first, "POST SpTenantCreate", "{'name':'" + name + "'" + members + "}");
    return token(name, "'role':'volumes','tenant':'" + name + "'");
  }
  static std::string volume(const std::string& name, const std::string& members = "") {
    return "{'name':'" + name + "','template':'t','size':4096" + members + "}";
  }
  const map::Volume& row(const std::string& name) {
    return member.row.volumes.at(member.named(name));
  }

  const std::string first = "secret-token";
  std::string said;  // by the last error
};

}  // namespace sp::mgmt::test
