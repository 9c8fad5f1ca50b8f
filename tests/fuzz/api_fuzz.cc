// Fuzz target of the control API: requests, with a line ";" between them. The first line of each is
// "METHOD path", the rest the JSON of the request. Every request is answered once, with JSON that
// parses, and with success or an error that has a name. The replay fails when there is a call to
// which no input got an answer of success.
#include <fmt/format.h>

#include <cstdlib>
#include <set>

#include "api/value.h"
#include "backup/volumecare/site_config.h"
#include "cluster/map/outdated_disks.h"
#include "cluster/map/rooms.h"
#include "cluster/map/system_rules.h"
#include "cluster/wire/memory_key_store.h"
#include "fuzz/parsers.h"
#include "mgmt/requests/api.h"
#include "mgmt/service/dispatch.h"
#include "mgmt/system/links.h"
#include "unit/mgmt/target_rules.h"

namespace {

using namespace sp;
using namespace sp::mgmt;
using sp::test::require;

constexpr size_t requests_max = 16;

std::set<size_t> succeeded;  // by call

// The call that a request which succeeded was one of: that of whose path it has most.
size_t call_of(std::string_view method, std::string_view path) {
  size_t best = 0, best_size = 0;
  for (size_t i = 0; i < calls().size(); ++i) {
    const std::string_view fixed = calls()[i].path.substr(0, calls()[i].path.find('{'));
    if (calls()[i].method != method || !path.starts_with(fixed) || fixed.size() < best_size)
      continue;
    best = i;
    best_size = fixed.size();
  }
  return best;
}

// News and steps come from another member of the system, and have no token.
std::shared_ptr<std::optional<Response>> start(mgmt::test::Bench& bench, const std::string& method,
                                               const std::string& path, const std::string& json) {
  const map::Map& map = bench.member.row;
  const auto peers = map::peers_of(map.system_members, map.cluster.id);
  const bool is_of_member = path == "SpSystemNews" || path.starts_with("SpSystemStep/");
  if (!is_of_member || peers.empty()) return bench.start(method, path, json);
  Request news{.method = method, .path = std::string(path_prefix) + path, .json = json};
  news.member = {.cluster = peers.front()->id,
                 .membership = peers.front()->membership,
                 .own_membership = map.system_members.at(map.cluster.id).membership,
                 .is_proven = true};
  auto answer = std::make_shared<std::optional<Response>>();
  bench.api->handle(std::move(news),
                    [answer](Response response) { *answer = std::move(response); });
  return answer;
}

void request(mgmt::test::Bench& bench, std::string_view input) {
  const size_t line_end = std::min(input.find('\n'), input.size());
  const std::string_view line = input.substr(0, line_end);
  const size_t space = std::min(line.find(' '), line.size());
  const std::string method(line.substr(0, space));
  const std::string path(space < line.size() ? line.substr(space + 1) : "");
  const std::string json(line_end < input.size() ? input.substr(line_end + 1) : "");

  const auto answer = start(bench, method, path, json);
  // As sp-replicate would: what is wished of other sites is done.
  if (!bench.world.run_until([&] { return answer->has_value(); }, std::chrono::seconds(1)) &&
      bench.member.row.buckets.erase(wishes_bucket) != 0)
    bench.api->map_changed();
  bench.world.run_until([&] { return answer->has_value(); }, std::chrono::minutes(10));
  require(answer->has_value());
  const auto value = parse_json((*answer)->body);
  require(value.ok());
  const bool success = (*answer)->status == 200;
  const bool never = (*value)["error"]["name"].text_or_empty() == "notSupported";
  if (success || never) succeeded.insert(call_of(method, path));
  require(success || !(*value)["error"]["name"].text_or_empty().empty());
}

// No other member answers.
class DeadLinks final : public MemberLinks {
 public:
  explicit DeadLinks(io::SimWorld& world) : world_(world) {}
  uint64_t ask(MemberQuestion, std::function<void(MemberAnswer)> done) override {
    world_.at(std::chrono::milliseconds(1), [done = std::move(done)] { done({}); });
    return 1;
  }
  void stop(uint64_t) override {}

 private:
  io::SimWorld& world_;
};

// The secrets are sealed, and no node can open their key until a request gives it back.
std::shared_ptr<wire::KeyStore> lose_secret_key(map::Map& map) {
  const crypto::PublicKey key = crypto::KeyPair(crypto::Key{std::byte{2}}).public_key();
  map.sealings[0].key = key.fingerprint();
  map.secret_keys[key.fingerprint()] = {key.fingerprint(), key.text(), {}};
  auto node_keys = std::make_shared<wire::MemoryKeyStore>();
  node_keys->seeds = {crypto::Key{std::byte{1}}};
  return node_keys;
}

void name_rooms(map::Map& map) {
  map.cluster.feature_level = map::level_of_rooms;
  for (auto& [id, node] : map.nodes) node.room = id == 1 ? "east" : "west";
}

void damage_all_logs(map::Map& map) {
  for (auto& [id, disk] : map.disks) {
    disk.up = false;
    map.services.at(disk.server).start_id = 1;
    map.disk_care[id] = {.disk = id, .outdated_in = 1};
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), std::min<size_t>(size, 65536));
  mgmt::test::Bench bench;
  for (const NodeId node : {1, 2, 3})
    bench.member.row.node_keys[node] = {
        .node = node,
        .key = crypto::KeyPair(crypto::Key{static_cast<std::byte>(node)}).public_key().text()};
  for (const auto protocol : {map::Protocol::iscsi, map::Protocol::nfs})
    for (const NodeId node : {1, 2}) mgmt::test::start_target(bench.member.row, protocol, node);
  for (const auto& [id, service] : bench.member.row.services)
    bench.member.report_list.emplace_back(member::ServiceReport{id}).report.news.requests.is_told =
        true;
  mgmt::ApiOptions options{{ServiceKind::mgmt, 1, 1}, "secret-token", 7, bench.stored};
  options.keep_deleted = std::chrono::hours(1);
  if (input.starts_with("POST SpSecretKeyRecover"))
    options.access.node_keys = lose_secret_key(bench.member.row);
  if (input.starts_with("POST SpOutdatedAccept")) damage_all_logs(bench.member.row);
  if (input.starts_with("GET SpRoomCheckStop")) name_rooms(bench.member.row);
  if (input.starts_with("POST SpServerForget")) {
    const ServiceId spare{ServiceKind::server, 1, 2};
    bench.member.row.services[spare].id = spare;
  }
  if (input.starts_with("GET SpSystem")) {
    bench.member.row.node_keys = {{1, {.node = 1, .key = std::string(128, 'a')}}};
    bench.member.row.shadows["twice"] = {"twice", 0xb0};
    options.access.links = std::make_shared<DeadLinks>(bench.world);
  }
  bench.api = mgmt::Api::make(bench.host.host(), bench.member, std::move(options));
  for (size_t i = 0; i < requests_max && (i == 0 || !input.empty()); ++i) {
    constexpr std::string_view between = "\n;\n";
    const size_t end = std::min(input.find(between), input.size());
    request(bench, input.substr(0, end));
    input.remove_prefix(std::min(end + between.size(), input.size()));
  }
  return 0;
}
// Of replay.cc.
extern int (*fuzz_unreached)();
int (*fuzz_unreached)() = [] {
  int unreached = -1;
  for (size_t i = 0; i < calls().size(); ++i) {
    if (succeeded.contains(i)) continue;
    fmt::print("never succeeded: {} {}\n", calls()[i].method, calls()[i].path);
    unreached = static_cast<int>(i);
  }
  return unreached;
};
