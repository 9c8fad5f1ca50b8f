// A Bench with target services of both protocols on nodes 1 and 2, which report at once what the
// map gives them. "alpha" is attached at client 2, "beta" nowhere.
#pragma once
#include "checks.h"
#include "mgmt/planning/api_names.h"
#include "target_rules.h"

namespace sp::mgmt::test {

struct TargetBench : Bench {
  TargetBench() {
    member.row.cluster.generation_last = 5;
    for (const auto protocol : {map::Protocol::nvmf, map::Protocol::iscsi})
      for (const NodeId node : {1, 2}) start_target(member.row, protocol, node);
    member.changed = [this] {
      if (services_follow) report();
      api->map_changed();
    };
    report();
  }

  void report() {
    member.report_list.clear();
    for (const auto& [id, service] : member.row.services) {
      if (!map::protocol_of(service) || !service.up) continue;
      const ClientId client = client_of(id.node, id.instance);
      member::Report& made = member.report_list.emplace_back(member::ServiceReport{id}).report;
      made.fenced_index = member.row.index;
      made.news.target = news[client];
      for (const auto& [volume, row] : member.row.exports)
        if (row.owner == client) made.news.target.serving.push_back(volume);
    }
  }
  void stop(map::Protocol protocol, NodeId node) {
    const ServiceId id = service_of_client(map::target_client(protocol, node));
    REQUIRE(apply_really(member.row, map::ServiceDown{id, 7}).ok());
    report();
  }
  // Group "nvmf" at 10.1.0.x, or "iscsi" at 10.2.0.x: .10 floats, .1 and .2 are those of the nodes.
  void add_group(const std::string& protocol) {
    const std::string net = protocol == "nvmf" ? "10.1.0." : "10.2.0.";
    post("SpTargetGroupAdd", "{'name':'" + protocol + "','protocol':'" + protocol +
                                 "','addresses':['" + net + "10/24']}");
    for (const std::string node : {"1", "2"})
      post("SpTargetPortalAdd",
           "{'group':'" + protocol + "','address':'" + net + node + "','node':" + node + "}");
  }

  // JSON with ' for ".
  static std::string requoted(std::string json) {
    std::ranges::replace(json, '\'', '"');
    return json;
  }
  Value post(const std::string& path, const std::string& json = "") {
    return data("POST", path, requoted(json));
  }
  // "NAME: TEXT" of its error.
  std::string refusal(const std::string& path, const std::string& json = "") {
    const auto answer = parse_json(call("POST", path, requoted(json)).body);
    REQUIRE(answer.ok());
    const Value& error = (*answer)["error"];
    return error["name"].text_or_empty() + ": " + error["descr"].text_or_empty();
  }

  bool services_follow = true;
  std::map<ClientId, wire::TargetNews> news;  // what they report besides
};

#define CHECK_REFUSED(answer, name, part)              \
  do {                                                 \
    const std::string said = (answer);                 \
    CHECK_MESSAGE(said.starts_with(name ": "), said);  \
    CHECK_MESSAGE(said.find(part) != said.npos, said); \
  } while (false)

}  // namespace sp::mgmt::test
