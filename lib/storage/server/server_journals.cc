// The journals of a server's hard disks (disk/journal_disk.h).
#include <fmt/format.h>

#include "cluster/wire/usage_messages.h"
#include "storage/server/server_impl.h"

namespace sp::server {

namespace {

// After a power loss the drive of the journal may appear later than the hard disk.
constexpr io::Duration missing_journal_pause = std::chrono::seconds(5);
// Each try reads the whole ring.
constexpr io::Duration damaged_journal_pause = std::chrono::seconds(30);

}  // namespace

disk::JournalDisk* ServerImpl::journal(DiskId id) {
  const LocalDisk* const disk = context_.disk(id);
  return disk == nullptr ? nullptr : disk->journal;
}

void ServerImpl::note_journal_missing(const std::string& path, const OpenedDisk& disk) {
  const std::string why = fmt::format(
      "{}. It opens by itself when the right journal is back. If that is lost, "
      "see JOURNAL in sp-recovery(7)",
      disk.broken->message());
  if (strangers_[path].why != why)
    host_.log.error("disk cannot be opened", {{"path", path}, {"disk", disk.id}, {"why", why}});
  strangers_[path] = {wire::StrangerKind::unknown, 0, 0, path, why};
  broken_.erase(disk.id);
  const bool is_damaged = disk.broken->code() == Code::damaged;
  retry_at_[path] = context_.now() + (is_damaged ? damaged_journal_pause : missing_journal_pause);
}

void ServerImpl::care_for_journals() {
  for (const auto& [id, disk] : context_.disks) {
    if (!is_stopping_ && !disk->failed && disk->journal != nullptr &&
        disk->journal->is_worth_resuming())
      disk->journal->resume([](const Status&) {});  // the report says what is wrong
  }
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
