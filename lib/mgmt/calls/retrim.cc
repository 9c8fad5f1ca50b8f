// DiskRetrim: the server of a disk tells its drive of all free space (store/discarder.h).
// DiskPack: it defragments the disk (upkeep/pack_pace.h).
// SpDiskJournal: it changes the journal of the disk (disk/journal_disk.h).
#include <fmt/format.h>

#include "access/client/servers.h"
#include "api/calls/disks.h"
#include "cluster/wire/usage_messages.h"
#include "mgmt/calls/arguments.h"
#include "platform/io/drive_name.h"

namespace sp::mgmt {

namespace {

Status check_work_begun(DiskId disk, wire::MessageType work, const Result<wire::Message>& message) {
  if (!message.ok())
    return error_named(names::try_again,
                       fmt::format("disk {}: {}", disk, message.error().message()));
  const auto reply = wire::decode<wire::RetrimReply>(message->body);
  if (!reply || !reply->is_held)
    return Error(Code::transient, fmt::format("disk {} is not at its server now", disk));
  if (!reply->has_begun && work == wire::MessageType::pack)
    return error_named(names::try_again, fmt::format("disk {} cannot be packed now", disk));
  if (!reply->has_begun)
    return error_named(names::not_supported,
                       fmt::format("disk {} takes no discards: it is a file, or its drive has no "
                                   "use for them; there is nothing to do",
                                   disk));
  return {};
}

// An error of the message, such as a lost connection, is inside the result.
using Answered = std::optional<Result<wire::Message>>;

// None: the server is silent.
Task<Result<Answered>> ask_server_of(Context& context, DiskId id, wire::Message message) {
  const map::Service* const server = context.map().server_of(id);
  if (server == nullptr || !context.map().disk_serves(id))
    co_return Error(Code::refused, fmt::format("disk {} is not up; 'sp-disk list' says why", id));
  const auto& servers = context.core().options.servers;
  if (servers == nullptr)
    co_return error_named(names::not_supported, "this service has no connections to servers");
  SP_CO_CHECK(context.check_may_wait());
  SP_CO_CHECK(context.begin_outside_map());
  auto answer = Task<Result<wire::Message>>::from_callback(
      [&](auto done) { servers->request(*server, 0, std::move(message), done); });
  // Through Context::wait, so that the request counts as one that waits.
  answer.when_done([core = &context.core()] { core->check_conditions(); });
  SP_AWAIT_CHECK(context.wait([&answer] { return answer.is_done(); }, limits::api_confirm_timeout));
  if (!answer.is_done()) co_return Answered();
  co_return Answered(std::move(answer.value()));
}

Reply start_disk_work(Context& context, wire::MessageType work) {
  SP_CO_TRY(const DiskId id, disk_named(context.map(), context.argument(0)));
  SP_CO_CHECK(check_no_members(context));
  const wire::Message message{work, 0, wire::encode(wire::Retrim{id}), {}};
  SP_AWAIT(const Answered answer, ask_server_of(context, id, message));
  if (!answer) co_return Error(Code::timed_out, fmt::format("the server of disk {} is silent", id));
  SP_CO_CHECK(check_work_begun(id, work, *answer));
  co_return context.ok();
}

// A repeated request finds the change made, or in progress.
Status check_journal_set(DiskId disk, const Answered& answer) {
  const auto reply =
      answer && answer->ok() ? wire::decode<wire::SetJournalReply>((*answer)->body) : std::nullopt;
  if (!reply || reply->is_busy)
    return Error(Code::transient,
                 fmt::format("the journal of disk {} is still being changed, or its server is "
                             "silent: repeat the request",
                             disk));
  if (!reply->is_held)
    return Error(Code::transient, fmt::format("disk {} is not at its server now", disk));
  if (reply->failure.empty()) return {};
  return Error(Code::refused,
               fmt::format("disk {} cannot take this journal: {}. A journal is made with "
                           "'sp-disk-init --as-journal' on the node of the disk, and listed in "
                           "'journals' of that node in sp.toml",
                           disk, reply->failure));
}

Reply disk_journal(Context& context, api::SpDiskJournal request, Fields& faults) {
  SP_CO_TRY(const DiskId id, disk_named(context.map(), request.disk));
  if (request.path.size() > wire::journal_path_bytes_max ||
      request.path.find('\0') != std::string::npos ||
      (!request.path.empty() && !io::file_below(request.path).starts_with('/')))
    faults.fault("path must be an absolute path of at most 255 bytes, or empty");
  SP_CO_CHECK(faults.finish());
  const wire::Message message{
      wire::MessageType::set_journal, 0, wire::encode(wire::SetJournal{id, request.path}), {}};
  SP_AWAIT(const Answered answer, ask_server_of(context, id, message));
  SP_CO_CHECK(check_journal_set(id, answer));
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
           disk_retrim},
          disk_journal};
}

}  // namespace sp::mgmt
