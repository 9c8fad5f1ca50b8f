// Disks that have lost pages of their slot table (upkeep/table_restorer.h), and what other servers
// ask about copies.
#include "storage/serve/repair.h"
#include "storage/server/server_impl.h"

namespace sp::server {

namespace {

// A drive that keeps losing pages is not worth another attempt.
constexpr uint32_t restorations_max = 3;

bool is_known_as(const map::Map& map, const DiskIdentity& identity) {
  const auto row = map.disks.find(identity.id);
  return row != map.disks.end() && row->second.uuid == identity.uuid && !judge(map, identity);
}

}  // namespace

void ServerImpl::open_device(const std::string& path, bool reads_whole_table,
                             std::function<void(Result<OpenedDisk>)> done) {
  store::Options options = options_.store;
  options.ignore_saved_index |= reads_whole_table;
  if (restorations_[path] < restorations_max && !SP_PLANTED_BUG(serve_gives_up_disk_for_table_page))
    options.tolerates = store::Tolerance::table_pages;
  if (options_.open_disk) return options_.open_disk(host_, path, options, std::move(done));
  open_formatted_disk(host_, path, options, std::move(done));
}

void ServerImpl::take_damaged(const std::string& path, OpenedDisk disk) {
  host_.log.error(
      "disk has lost pages of its slot table",
      {{"path", path}, {"disk", disk.id}, {"why", disk.store->damage()->error.message()}});
  DamagedDisk& damaged = damaged_[path];
  damaged.identity = identity_of(path, disk);
  damaged.restorer =
      std::make_unique<upkeep::TableRestorer>(context_, disk.id, std::move(disk.store));
}

void ServerImpl::restore_tables() {
  for (auto& [path, disk] : damaged_) {
    if (!disk.restorer) continue;
    if (disk.restorer->is_done()) {
      disk.restorer.reset();
      ++restorations_[path];
      retry_at_[path] = context_.now();
      continue;
    }
    const bool is_ours = is_known_as(context_.map(), disk.identity);
    if (is_ours && context_.now() < context_.member.lease_until()) disk.restorer->tick();
    const std::string obstacle =
        is_ours ? disk.restorer->obstacle() : "the cluster does not know this disk";
    std::string why = "lost pages of its slot table are being restored from other copies";
    if (!obstacle.empty()) {
      const Error error(Code::damaged, disk.restorer->damage().message() +
                                           ". The lost pages are not restored: " + obstacle);
      why = why_useless(error, disk.identity.id, path);
    }
    strangers_[path] = {wire::StrangerKind::unknown, 0, 0, path, std::move(why)};
  }
}

void ServerImpl::answer_inspection(const wire::InspectCopy& request,
                                   const Exchange::Answer<wire::InspectCopy>& reply) {
  // The copy may be in the middle of its removal.
  const auto answer = [this, request, reply](wire::InspectCopyReply body, const Buffer&) {
    const map::DiskSet* const row = context_.row(request.set);
    LocalDisk* const disk = context_.disk(request.disk);
    body.is_complete = body.is_complete && row != nullptr && is_in_row(*row, request.disk) &&
                       (disk == nullptr || !disk->replica(host_, request.set).is_changing());
    reply(body, {});
  };
  if (LocalDisk* const disk = context_.disk(request.disk); disk && disk->uuid == request.uuid) {
    return serve::answer_inspection(*disk->store, request,
                                    [answer, keep = disk->shared_from_this()](
                                        const auto& body, const Buffer&) { answer(body, {}); });
  }
  for (const auto& [path, disk] : damaged_)
    if (disk.restorer && disk.identity.id == request.disk && disk.identity.uuid == request.uuid &&
        is_known_as(context_.map(), disk.identity))
      return disk.restorer->answer(request, answer);
  reply({}, {});
}

}  // namespace sp::server
