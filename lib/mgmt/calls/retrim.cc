// DiskRetrim: the server of a disk tells its drive of all free space (store/discarder.h).
// DiskPack: it defragments the disk (upkeep/pack_pace.h).
#include <fmt/format.h>

#include "access/client/servers.h"
#include "api/fields.h"
#include "cluster/wire/usage_messages.h"
#include "mgmt/calls.h"

namespace sp::api {

namespace {

void disk_work_answered(Context& context, DiskId disk, wire::MessageType work,
                        const Result<wire::Message>& message) {
  if (!message.ok()) {
    const bool is_older = message.error().code() == Code::refused;
    return context.fail(is_older ? names::not_supported : names::try_again,
                        fmt::format("disk {}: {}", disk, message.error().message()));
  }
  const auto reply = wire::decode<wire::RetrimReply>(message->body);
  if (!reply || !reply->is_held)
    return context.fail(names::try_again, fmt::format("disk {} is not at its server now", disk));
  if (!reply->has_begun && work == wire::MessageType::pack)
    return context.fail(names::not_supported,
                        "packing needs feature level 10; sp-upgrade(7) says how to raise it");
  if (!reply->has_begun)
    return context.fail(names::not_supported,
                        fmt::format("disk {} takes no discards: it is a file, or its drive has no "
                                    "use for them; there is nothing to do",
                                    disk));
  context.reply_ok();
}

template <wire::MessageType work>
void start_disk_work(const ContextPtr& context) {
  const map::Disk* const disk = disk_argument(*context);
  if (disk == nullptr) return;
  Fields fields(context->json());
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  const DiskId id = disk->id;
  const map::Service* const server = context->map().server_of(id);
  if (server == nullptr || !context->map().disk_serves(id))
    return context->fail(names::refused,
                         fmt::format("disk {} is not up; 'sp-disk list' says why", id));
  const auto& servers = context->core().options.servers;
  if (servers == nullptr)
    return context->fail(names::not_supported, "this service has no connections to servers");
  // The Context holds the connections, so they must not hold it: the wait does.
  if (!context->may_wait()) return;
  const auto answer = std::make_shared<std::optional<Result<wire::Message>>>();
  servers->request(
      *server, 0, {work, 0, encode(wire::Retrim{id}), {}},
      [answer, core = context->core().weak_from_this()](Result<wire::Message> message) {
        answer->emplace(std::move(message));
        if (const auto alive = core.lock(); alive && !alive->closed) alive->look_at_waits();
      });
  context->wait([answer] { return answer->has_value(); }, limits::api_confirm_timeout,
                [raw = context.get(), id, answer](bool over) {
                  if (over) return disk_work_answered(*raw, id, work, **answer);
                  raw->fail(names::timeout, fmt::format("the server of disk {} is silent", id));
                });
}

}  // namespace

CallRows retrim_calls() {
  static constexpr Call rows[] = {
      {"POST", "DiskPack/{disk}", start_disk_work<wire::MessageType::pack>,
       "Make the server start to defragment the disk.", needs(Role::operator_)},
      {"POST", "DiskRetrim/{disk}", start_disk_work<wire::MessageType::retrim>,
       "Make the server start to discard all free space of the disk.", needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
