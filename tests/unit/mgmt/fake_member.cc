#include "fake_member.h"

#include "consensus/state/apply.h"
#include "platform/base/assert.h"
#include "platform/base/versions.h"

namespace sp::mgmt::test {

using namespace std::chrono_literals;

void FakeMember::later(std::function<void()> work, bool hold) {
  if (hold)
    held_.push_back(std::move(work));
  else
    host_.reactor.post([work = std::move(work)] { work(); });
}

void FakeMember::release() {
  SP_ASSERT(!held_.empty());
  auto work = std::move(held_.front());
  held_.pop_front();
  work();
}

void FakeMember::command(const map::Command& command, Callback<void(Result<uint64_t>)> done) {
  commands.push_back(command);
  auto shared = std::make_shared<Callback<void(Result<uint64_t>)>>(std::move(done));
  later(
      [this, command, shared] {
        Status status = refuse_next ? Status(*refuse_next) : apply(command);
        refuse_next.reset();
        ++row.index;
        if (changed) changed();
        if (status.ok())
          shared->call_once(row.index);
        else
          shared->call_once(status.error());
      },
      hold_commands);
}

void FakeMember::confirm(uint64_t index, io::Duration, Callback<void(Status)> done) {
  confirmed.push_back(index);
  auto shared = std::make_shared<Callback<void(Status)>>(std::move(done));
  later([this, shared] { shared->call_once(confirm_result); }, hold_confirms);
}

void FakeMember::reports(Callback<void(Result<std::vector<member::ServiceReport>>)> done) {
  auto shared =
      std::make_shared<Callback<void(Result<std::vector<member::ServiceReport>>)>>(std::move(done));
  later(
      [this, shared] {
        if (is_connected)
          shared->call_once(report_list);
        else
          shared->call_once(Error(Code::unreachable, "no leader"));
      },
      false);
}

VolumeId FakeMember::named(const std::string& name) const {
  for (const auto& [id, volume] : row.volumes) {
    if (volume.name == name) return id;
  }
  return 0;
}

Status apply_really(map::Map& map, const map::Command& command) {
  state::Draft::VolumeNames names;
  for (const auto& [id, volume] : map.volumes) names[volume.name] = id;
  state::Draft draft(map, names);
  Status status = state::apply(draft, command);
  if (!status.ok()) draft.roll_back();
  return status;
}

Status FakeMember::apply(const map::Command& command) {
  if (const auto status = other_rules ? other_rules(command) : std::nullopt) return *status;
  const auto open_before = row.cuts;
  SP_CHECK(apply_really(row, command));
  for (const auto& [id, cut] : row.cuts)
    if (!open_before.contains(id) && cuts != Cuts::left_open) close_cut({id, cuts == Cuts::taken});
  return {};
}

void FakeMember::close_cut(const map::CloseCut& command) {
  host_.reactor.post([this, command] {
    if (!apply_really(row, command).ok()) return;  // its volume is gone
    ++row.index;
    if (changed) changed();
  });
}

map::Map sample_map() {
  map::Map map;
  map.index = 100;
  map.cluster = {.id = 0xdeadbeef12345678,
                 .name = "demo",
                 .volume_last = 2,
                 .active_mgmt = ServiceId{ServiceKind::mgmt, 1, 1}};
  map.cluster.feature_level = feature_level_least;
  map.cluster.group_last = 2;  // some tests add a second one by hand
  for (NodeId node = 1; node <= 3; ++node) {
    map.nodes[node] = {.id = node,
                       .name = "node" + std::to_string(node),
                       .fault_set = node == 3 ? "rack-b" : "rack-a",
                       .up = true};
    for (const auto kind : {ServiceKind::server, ServiceKind::mgmt, ServiceKind::client}) {
      const ServiceId id{kind, node, 1};
      map.services[id] = {.id = id,
                          .up = true,
                          .start_id = 7,
                          .address = "10.0.0." + std::to_string(node) + ":81",
                          .version = "0.1.0",
                          .started_ms = 1'700'000'000'000};
    }
    for (DiskId disk = node * 100; disk < node * 100 + 2; ++disk) {
      map.disks[disk] = {.id = disk,
                         .server = {ServiceKind::server, node, 1},
                         .up = true,
                         .uuid = disk,
                         .capacity_bytes = 1ull << 40,
                         .device = "/dev/nvme0n1",
                         .model = "M",
                         .serial = "S",
                         .description = "slot 1"};
    }
  }
  map.placement_groups["ssd"] = {"ssd", {100, 101, 200, 201, 300, 301}};
  map.templates["t3"] = {.name = "t3", .place_all = "ssd", .group = 1};
  map.groups[1] = {.id = 1, .template_name = "t3", .set_count = 4};
  for (uint16_t i = 0; i < 4; ++i) {
    const std::vector<DiskId> disks{static_cast<DiskId>(100 + i % 2),
                                    static_cast<DiskId>(200 + i / 2), 300};
    map.sets[{1, i}] = {.id = {1, i},
                        .activated = true,
                        .acting = disks,
                        .recovering = {},
                        .base = disks,
                        .target = disks};
  }
  map.volumes[1] = {.id = 1,
                    .name = "alpha",
                    .size_bytes = 1ull << 30,
                    .template_name = "t3",
                    .group = 1,
                    .root = 1,
                    .created_ms = 1'700'000'000'000,
                    .tags = {{"vm", "7"}}};
  map.volumes[2] = {.id = 2,
                    .name = "beta",
                    .size_bytes = 4096,
                    .template_name = "t3",
                    .group = 1,
                    .root = 2,
                    .limits = {.iops = 500}};
  map.attachments[{1, 2}] = {.volume = 1,
                             .client = 2,
                             .state = map::AttachmentState::ready,
                             .generation = 5,
                             .position = 3,
                             .device = "/dev/storpool/alpha"};
  map.buckets["conf"] = {"conf", 4, {{"a", "1"}, {"path/to", "2"}}};
  return map;
}

Bench::Bench() : host(world.add_host("mgmt", "10.0.0.1")), member(host.host()) {
  member.row = sample_map();
  stored = std::make_shared<FakeUsage>(host.host());
  api = Api::make(host.host(), member, {{ServiceKind::mgmt, 1, 1}, "secret-token", 7, stored});
  member.changed = [this] { api->map_changed(); };
}

std::shared_ptr<std::optional<Response>> Bench::start(const std::string& method,
                                                      const std::string& path,
                                                      const std::string& json) {
  auto answer = std::make_shared<std::optional<Response>>();
  api->handle({method, "/ctrl/1.0/" + path, json, "secret-token", "", careful},
              [answer](Response response) { *answer = std::move(response); });
  return answer;
}

}  // namespace sp::mgmt::test
