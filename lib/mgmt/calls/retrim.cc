// DiskRetrim: the server of a disk tells its drive of all free space (store/discarder.h).
// DiskPack: it defragments the disk (upkeep/pack_pace.h).
#include <fmt/format.h>

#include "access/client/servers.h"
#include "cluster/wire/usage_messages.h"
#include "mgmt/calls/arguments.h"

namespace sp::mgmt {

namespace {

Status check_work_begun(DiskId disk, wire::MessageType work, const Result<wire::Message>& message) {
  if (!message.ok()) {
    const bool is_older = message.error().code() == Code::refused;
    return error_named(is_older ? names::not_supported : names::try_again,
                       fmt::format("disk {}: {}", disk, message.error().message()));
  }
  const auto reply = wire::decode<wire::RetrimReply>(message->body);
  if (!reply || !reply->is_held)
    return Error(Code::transient, fmt::format("disk {} is not at its server now", disk));
  if (!reply->has_begun && work == wire::MessageType::pack)
    return error_named(names::not_supported,
                       "packing needs feature level 10; sp-upgrade(7) says how to raise it");
  if (!reply->has_begun)
    return error_named(names::not_supported,
                       fmt::format("disk {} takes no discards: it is a file, or its drive has no "
                                   "use for them; there is nothing to do",
                                   disk));
  return {};
}

Reply start_disk_work(Context& context, wire::MessageType work) {
  SP_CO_TRY(const DiskId id, disk_named(context.map(), context.argument(0)));
  SP_CO_CHECK(check_no_members(context));
  const map::Service* const server = context.map().server_of(id);
  if (server == nullptr || !context.map().disk_serves(id))
    co_return Error(Code::refused, fmt::format("disk {} is not up; 'sp-disk list' says why", id));
  const auto& servers = context.core().options.servers;
  if (servers == nullptr)
    co_return error_named(names::not_supported, "this service has no connections to servers");
  SP_CO_CHECK(context.check_may_wait());
  auto answer = Task<Result<wire::Message>>::from_callback([&](auto done) {
    servers->request(*server, 0, {work, 0, wire::encode(wire::Retrim{id}), {}}, done);
  });
  // Through Context::wait, so that the request counts as one that waits.
  answer.when_done([core = &context.core()] { core->check_conditions(); });
  SP_AWAIT_CHECK(context.wait([&answer] { return answer.is_done(); }, limits::api_confirm_timeout));
  if (!answer.is_done())
    co_return Error(Code::timed_out, fmt::format("the server of disk {} is silent", id));
  SP_CO_CHECK(check_work_begun(id, work, answer.value()));
  co_return context.ok();
}

Reply disk_pack(Context& context) { return start_disk_work(context, wire::MessageType::pack); }
Reply disk_retrim(Context& context) { return start_disk_work(context, wire::MessageType::retrim); }

}  // namespace

CallRows retrim_calls() {
  return {{{"POST", "DiskPack/{disk}", "Make the server start to defragment the disk.",
            needs(Role::operator_)},
           disk_pack},
          {{"POST", "DiskRetrim/{disk}",
            "Make the server start to discard all free space of the disk.", needs(Role::operator_)},
           disk_retrim}};
}

}  // namespace sp::mgmt
