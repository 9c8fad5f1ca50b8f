// DiskRetrim: the server of a disk tells its drive of all free space (store/discarder.h).
#include <fmt/format.h>

#include "access/client/servers.h"
#include "api/fields.h"
#include "cluster/wire/usage_messages.h"
#include "mgmt/calls.h"

namespace sp::api {

namespace {

void retrim_answered(Context& context, DiskId disk, const Result<wire::Message>& message) {
  if (!message.ok()) {
    const bool is_older = message.error().code() == Code::refused;
    return context.fail(is_older ? names::not_supported : names::try_again,
                        fmt::format("disk {}: {}", disk, message.error().message()));
  }
  const auto reply = wire::decode<wire::RetrimReply>(message->body);
  if (!reply || !reply->is_held)
    return context.fail(names::try_again, fmt::format("disk {} is not at its server now", disk));
  if (!reply->has_begun)
    return context.fail(names::not_supported,
                        fmt::format("disk {} takes no discards: it is a file, or its drive has no "
                                    "use for them; there is nothing to do",
                                    disk));
  context.reply_ok();
}

void disk_retrim(const ContextPtr& context) {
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
      *server, 0, {wire::MessageType::retrim, 0, encode(wire::Retrim{id}), {}},
      [answer, core = context->core().weak_from_this()](Result<wire::Message> message) {
        answer->emplace(std::move(message));
        if (const auto alive = core.lock(); alive && !alive->closed) alive->look_at_waits();
      });
  context->wait([answer] { return answer->has_value(); }, limits::api_confirm_timeout,
                [raw = context.get(), id, answer](bool over) {
                  if (over) return retrim_answered(*raw, id, **answer);
                  raw->fail(names::timeout, fmt::format("the server of disk {} is silent", id));
                });
}

}  // namespace

CallRows retrim_calls() {
  static constexpr Call rows[] = {
      {"POST", "DiskRetrim/{disk}", disk_retrim,
       "Make the server start to discard all free space of the disk.", needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
