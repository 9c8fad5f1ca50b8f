// Large discards. File systems discard whole disks that were never written, so one question to each
// server finds the objects that need no request (wire/absent_messages.h).
#include <algorithm>

#include "access/client/volume_impl.h"
#include "cluster/wire/absent_messages.h"

namespace sp::client {

void VolumeImpl::ask_absent(const Piece& piece, const Route& to) {
  if (absent_questions_.empty()) {
    host_.reactor.post_last([weak = weak_from_this(), owners = owners_] {
      if (const auto self = still_at(weak, owners)) self->send_absent_questions();
    });
  }
  absent_questions_[to.server->id].push_back(piece.id);
}

void VolumeImpl::send_absent_questions() {
  for (const auto& [service, pieces] : std::exchange(absent_questions_, {})) {
    for (size_t at = 0; at < pieces.size() && !closed_;) {
      const auto ids = std::make_shared<std::vector<uint64_t>>();
      wire::AskAbsent body{
          options_.volume, {client_, options_.generation}, root_, oldest_open_, {}};
      for (; at < pieces.size() && ids->size() < wire::absent_objects_max; at++) {
        const auto piece = pieces_.find(pieces[at]);
        if (piece == pieces_.end()) continue;
        ids->push_back(piece->first);
        body.objects.push_back(piece->second.object.index);
      }
      const auto server = member_->map().services.find(service);
      if (server == member_->map().services.end() || ids->empty()) {
        take_absent(*ids, Error(Code::unreachable, "the server is gone"));
        continue;
      }
      servers_->request(
          server->second, options_.volume, {wire::MessageType::ask_absent, 0, encode(body), {}},
          [weak = weak_from_this(), owners = owners_, ids](const Result<wire::Message>& message) {
            if (const auto self = still_at(weak, owners)) self->take_absent(*ids, message);
          });
    }
  }
}

// Without an answer each piece goes as an ordinary discard.
void VolumeImpl::take_absent(const std::vector<uint64_t>& ids,
                             const Result<wire::Message>& message) {
  std::optional<wire::AbsentReply> reply;
  if (message.ok() && message->type == wire::MessageType::absent_reply)
    reply = wire::decode<wire::AbsentReply>(message->body);
  if (reply) std::ranges::sort(reply->others);
  const uint32_t owners = owners_;
  for (const uint64_t id : ids) {
    const auto found = pieces_.find(id);
    if (found == pieces_.end() || owners != owners_) continue;
    if (reply && !std::ranges::binary_search(reply->others, found->second.object.index))
      finish(found->second, std::nullopt);
    else
      send(found->second);
  }
}

}  // namespace sp::client
