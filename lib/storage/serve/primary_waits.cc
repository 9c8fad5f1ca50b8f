// What a leadership waits for, in words, and what it has open.
#include <algorithm>

#include "platform/base/client_id.h"
#include "storage/serve/primary.h"

namespace sp::serve {

namespace {

constexpr auto told_after = std::chrono::seconds(1);  // what is younger is ordinary work

}  // namespace

std::optional<Wait> Primary::wait_to_answer() const {
  if (!leads()) return Wait::leadership;
  if (holds_reads()) return Wait::command;
  return std::nullopt;
}

std::string Primary::waits_for() const {
  if (phase_ != Phase::active && context_.now() - began_ <= told_after) return "";
  const std::string of_set = set_waits_for();
  if (!of_set.empty() || parked_.empty() || context_.now() - parked_.front().since <= told_after)
    return of_set;
  return wait_text(parked_.front().wait, "");
}

std::string Primary::set_waits_for() const {
  switch (phase_) {
    case Phase::collecting:
    case Phase::equalizing: {
      std::string text;
      for (const Copy& copy : copies_) {
        const bool done =
            phase_ == Phase::collecting ? copy.begin == Begin::agreed : copy.trouble.empty();
        if (done) continue;
        text += (text.empty() ? "activation: disk " : ", disk ") + std::to_string(copy.disk);
        text += copy.trouble.empty() ? " does not answer" : " (" + copy.trouble + ")";
      }
      return text.empty() ? "activation" : text;
    }
    case Phase::asking:
      return waits_for_state() ? "activation: disk " + std::to_string(disk_.id) +
                                     ": its copy of the agreed state is being written"
                               : "activation: the beacons have not agreed to it";
    default: break;
  }
  if (superseded_) return "the map: a copy knows a newer epoch";
  if (parked_.empty() && undecided_.empty()) return "";
  if (!may_decide()) {
    std::string missing;
    for (const auto* list : {&row_.base, &row_.target}) {
      for (const DiskId id : *list) {
        const std::string name = std::to_string(id);
        if (std::find(row_.acting.begin(), row_.acting.end(), id) != row_.acting.end()) continue;
        if ((", " + missing + ",").find(", " + name + ",") != std::string::npos) continue;
        missing += (missing.empty() ? "" : ", ") + name;
      }
    }
    if (missing.empty()) return "min_copies: the placement group has too few disks";
    return "min_copies: disks " + missing + " are missing";
  }
  if (context_.now() >= context_.member.lease_until()) return "a lease";
  for (const Copy& copy : copies_) {
    if (copy.counted && !copy.trouble.empty())
      return "disk " + std::to_string(copy.disk) + ": " + copy.trouble;
  }
  return overdue();
}

// Who lets the oldest write wait.
std::string Primary::overdue() const {
  if (undecided_.empty() || context_.now() - undecided_.front()->since <= told_after) return "";
  const Write& oldest = *undecided_.front();
  std::string text = "write " + std::to_string(oldest.prepare.record.version.sequence()) + ":";
  for (const Copy& copy : copies_) {
    if (copy.counted && (oldest.acked & copy.bit()) == 0)
      text += " disk " + std::to_string(copy.disk) + " has not acknowledged it,";
  }
  if (text.back() == ':') text += " all copies have it, and it is not decided,";
  text.pop_back();
  return text;
}

void Primary::add_requests(wire::RequestNews& news) const {
  if (parked_.empty() && undecided_.empty()) return;
  const io::Instant now = context_.now();
  const std::string why = set_waits_for();
  for (const ClientRequest& request : parked_) {
    wire::OpenRequest* const row = add_request(news, request, now);
    if (row == nullptr) continue;
    row->disk = disk_.id;
    row->waits_for = wait_text(request.wait, why);
  }
  for (const Write* write : undecided_) {
    wire::OpenRequest* const row = news.add((now - write->since).count());
    if (row == nullptr) continue;
    const wire::CopyRecord& record = write->prepare.record;
    const bool own = record.attachment.client == servers_client;
    row->kind = record.discard ? wire::RequestKind::discard : wire::RequestKind::write;
    if (own) row->kind = wire::RequestKind::upkeep;
    row->client = own ? 0 : record.attachment.client;
    const VolumeId layer = map::layer_of_holes(record.object.volume);
    row->volume = map::writer_of(context_.map(), layer);
    if (layer == record.object.volume)
      set_range(*row, record.object, record.first_block, record.block_count);
    row->disk = disk_.id;
    for (const Copy& copy : copies_)
      if (copy.counted && (write->acked & copy.bit()) == 0) row->peers.push_back(copy.disk);
    row->waits_for = why.empty() ? "its copies" : why;
  }
}

std::string Primary::open_work() const {
  std::string text = upkeep_->open_work();
  const auto add = [&text](size_t count, const char* what) {
    if (count > 0) text += (text.empty() ? "" : ", ") + std::to_string(count) + " " + what;
  };
  add(undecided_.size(), "undecided writes");
  add(parked_.size(), "requests that wait");
  add(open_commands_, "commands");
  add(writes_.in_use() - undecided_.size(), "records of writes that nobody gave back");
  return text;
}

}  // namespace sp::serve
