// The journals of a server's hard disks (disk/journal_disk.h).
#include "cluster/wire/usage_messages.h"
#include "storage/server/server_impl.h"

namespace sp::server {

disk::JournalDisk* ServerImpl::journal(DiskId id) {
  const LocalDisk* const disk = context_.disk(id);
  return disk == nullptr ? nullptr : disk->journal;
}

// A journal that only comes late saves a comparison of all objects, so the other copies wait for
// it.
bool ServerImpl::is_journal_given_up(DamagedDisk& disk) {
  if (disk.journal->is_given_up()) return true;
  const bool may_return = disk.journal->lack()->code() != Code::damaged;
  if (may_return && context_.now() < disk.demotes_at && !disk.demoter->is_awaited()) return false;
  disk.journal->give_up_own([](const Status&) {});  // repair() sees how it has ended
  return false;
}

void ServerImpl::set_journal(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::SetJournal>(message.body);
  if (!body) return context_.links.close(from.link);
  const auto reply = [this, link = from.link,
                      request = message.request](const wire::SetJournalReply& said) {
    context_.links.send(link, {wire::MessageType::set_journal_reply, request, encode(said), {}});
  };
  disk::JournalDisk* const journal = this->journal(body->disk);
  if (journal == nullptr || !context_.holds(body->disk) || is_stopping_) return reply({});
  journal->change(body->path, [reply](const Status& status) {
    if (status.ok()) return reply({.is_held = true});
    reply({true, status.error().code() == Code::transient, status.error().message()});
  });
}

// After this, the disks open also if their journals do not come back.
void ServerImpl::suspend_journals(const std::function<void(Status)>& done) {
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed || disk->journal == nullptr) continue;
    ++journals_suspending_;
    disk->journal->suspend([this, done](const Status& status) {
      if (!status.ok())
        host_.log.warning("a disk still needs its journal", {{"why", status.error().message()}});
      if (--journals_suspending_ == 0) done({});
    });
  }
  if (journals_suspending_ == 0) done({});
}

}  // namespace sp::server
