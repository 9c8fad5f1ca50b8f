#include "tools/bench/record_volume.h"

#include <set>

#include "access/client/servers.h"
#include "access/client/statistics.h"
#include "access/client/survey.h"
#include "cluster/map/striping.h"
#include "platform/base/client_id.h"

namespace sp::bench {

Task<Result<Buffer>> RecordVolume::read(uint64_t offset, uint64_t size_bytes) {
  return Task<Result<Buffer>>::from_callback([&](const Resolver<Result<Buffer>>& done) {
    const auto into = std::make_shared<Buffer>(Buffer::allocate(size_bytes));
    device.read(offset, into->mutable_bytes(), [into, done](Status status) {
      if (!status.ok()) return done(std::move(status).error());
      done(std::move(*into));
    });
  });
}

Task<Status> RecordVolume::write(uint64_t offset, Buffer data) {
  return Task<Status>::from_callback([&](const Resolver<Status>& done) {
    const auto from = std::make_shared<Buffer>(std::move(data));
    device.write(offset, from->bytes(), [from, done](Status status) { done(std::move(status)); });
  });
}

Task<Status> RecordVolume::discard(uint64_t offset, uint64_t size_bytes) {
  return Task<Status>::from_callback(
      [&](const Resolver<Status>& done) { device.discard(offset, size_bytes, done); });
}

Task<Result<bool>> RecordVolume::has_content() {
  const auto end = static_cast<uint32_t>((device.size_bytes() + limits::object_bytes - 1) /
                                         limits::object_bytes);
  const auto survey = std::make_shared<client::Survey>(device, 0, end, 0);
  SP_AWAIT_CHECK(
      Task<Status>::from_callback([&](const Resolver<Status>& done) { survey->run(done); }));
  const auto blocks = std::make_shared<client::ObjectBlocks>();
  for (uint32_t object = survey->next(0); object < end; object = survey->next(object + 1)) {
    SP_AWAIT_CHECK(Task<Status>::from_callback([&](const Resolver<Status>& done) {
      device.look_up(object, 0, *blocks,
                     [blocks, done](Status status) { done(std::move(status)); });
    }));
    if (blocks->content.any()) co_return true;
  }
  co_return false;
}

std::vector<ServiceId> RecordVolume::servers_up() const {
  std::vector<ServiceId> up;
  for (const auto& [service, row] : member.map().services) {
    if (service.kind == ServiceKind::server && row.up) up.push_back(service);
  }
  return up;
}

std::vector<DiskId> RecordVolume::disks_of(uint32_t object) const {
  const map::Map& map = member.map();
  const auto volume = map.volumes.find(id);
  if (volume == map.volumes.end()) return {};
  const auto set = map.sets.find(map::striping_of(map, volume->second).set_of(object));
  if (set == map.sets.end()) return {};
  std::set<DiskId> disks(set->second.acting.begin(), set->second.acting.end());
  disks.insert(set->second.target.begin(), set->second.target.end());
  return {disks.begin(), disks.end()};
}

Task<Result<wire::LogsReply>> RecordVolume::ask_logs(ServiceId server,
                                                     std::optional<uint32_t> object) {
  const auto row = member.map().services.find(server);
  if (row == member.map().services.end() || !row->second.up)
    return Error(Code::unreachable, "the server is down");
  const ServiceId self = servers.self().service;
  wire::AskLogs question;
  if (object) question = {id, {client_of(self.node, self.instance), generation}, *object};
  return Task<Result<wire::LogsReply>>::from_callback(
      [&](const Resolver<Result<wire::LogsReply>>& done) {
        client::ask_logs(servers, row->second, question, done);
      });
}

}  // namespace sp::bench
