// How early content gets its order: the lists that a primary sends, and the content that a new
// primary inherits. See serve/grants.h.
#include <algorithm>
#include <set>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/primary.h"
#include "storage/serve/trace.h"

namespace sp::serve {

void Primary::tell_orders() {
  if (std::exchange(orders_untold_, 0) == 0) return;
  for (Copy& copy : copies_) pump(copy);
}

// The list has all writes from its first to its last that the copy has not acknowledged.
void Primary::send_orders(Copy& copy, const Place& place, std::vector<wire::Order> orders) {
  auto replied = [weak = weak_from_this(), sent = copy.mark(),
                  range = std::pair(orders.front().version, orders.back().version)](
                     const Result<wire::PrepareReply>& reply) {
    if (const auto self = weak.lock()) self->orders_replied(sent, range, reply);
  };
  copy.told = decided_to_;
  const wire::OrderList list{set(), copy.disk, epoch(), decided_to_, std::move(orders)};
  if (place.local != nullptr)
    return place.local->replica(context_.host, set()).order(list, std::move(replied));
  context_.peers.request(place.server, wire::MessageType::order_list, encode(list), {},
                         [replied, &context = context_, disk = copy.disk,
                          server = place.server](const Result<wire::Message>& message) {
                           if (!message.ok()) return replied(message.error());
                           auto reply = wire::decode<wire::PrepareReply>(
                               message->body, context.peers.protocol(server));
                           if (!reply) return replied(Error(Code::damaged, "a malformed reply"));
                           if (reply->ok) context.note_space(disk, reply->fill, reply->blocks_free);
                           replied(std::move(*reply));
                         });
}

void Primary::orders_replied(Copy::Mark sent, std::pair<Version, Version> range,
                             const Result<wire::PrepareReply>& reply) {
  if (!reply.ok() || !reply->ok) return prepared(sent, range.first, reply);
  Copy& copy = copies_.at(sent.place);
  if (phase_ == Phase::stopped || copy.round != sent.round) return;
  copy.trouble.clear();
  const Version missing = reply->version;
  for (Write* const write : undecided_) {
    const Version version = write->prepare.record.version;
    if (version < range.first) continue;
    if (version > range.second) break;
    if (missing.is_zero() || version < missing) {
      copy.acked_to = std::max(copy.acked_to, version);
      write->note_acked(copy.place, context_.now());
      end_count(*write, copy.bit());
      trace(context_.host, "ordered afterwards on copy", write->prepare.record, copy.disk);
    } else if (version == missing || write->loaded) {
      // The later ones are probably missing, too. Finding out would take a round trip for each.
      ++context_.counters.direct_writes_forwarded;
      write->has_early &= ~copy.bit();
    }
  }
  if (!missing.is_zero()) {
    SP_PROBE(serve_order_finds_no_content);
    copy.rewind();
    pump(copy);
  }
  advance();
}

// Takes out the early content whose order or end is among the records. A copy that still holds such
// content lacks that record, and gives the content up when it gets the record.
void Primary::keep_inherited_only(std::map<Version, Write*>& records) {
  const auto first_early = records.lower_bound(early_version_first);
  if (first_early == records.end()) return;
  std::set<store::OperationId> ordered;
  std::set<GrantNumber> ended;
  for (auto at = records.begin(); at != first_early; ++at) {
    const store::WriteRecord record = to_store(at->second->prepare.record);
    if (!SP_PLANTED_BUG(inherited_ordered_twice)) ordered.insert(record.operation);
    if (!SP_PLANTED_BUG(inherited_after_its_end)) ended.insert(record.ended_grant());
  }
  for (auto at = first_early; at != records.end();) {
    const bool is_settled = ordered.contains(to_store(at->second->prepare.record).operation) ||
                            ended.contains(grant_of(at->first));
    if (is_settled || SP_PLANTED_BUG(inherited_forgotten)) {
      writes_.release(at->second);
      at = records.erase(at);
    } else {
      SP_PROBE(serve_early_content_inherited);
      ++at;
    }
  }
}

// Inherited content is at the end of undecided_, and every acting copy has it by now.
void Primary::order_inherited() {
  if (!may_decide() && !SP_PLANTED_BUG(inherited_below_min_copies) &&
      !SP_PLANTED_BUG(inherited_before_activation)) {
    SP_PROBE(serve_inherited_content_waits);
    return;
  }
  const auto first = std::find_if(undecided_.begin(), undecided_.end(), [](const Write* write) {
    return is_early(write->prepare.record.version);
  });
  if (SP_PLANTED_BUG(inherited_out_of_order)) std::reverse(first, undecided_.end());
  for (auto at = first; at != undecided_.end(); ++at) {
    Write& write = **at;
    wire::CopyRecord& record = write.prepare.record;
    write.early = std::exchange(record.version, next_version());
    write.has_early = copies_.counted();
    write.acked = write.failed = 0;
    write.loading = false;
    write.since = context_.now();
    operations_.add(record.attachment, record.operation, record.version);
    trace(context_.host, "ordered as inherited", record);
  }
  direct_to_ = inherited_to_ = Version(epoch(), sequence_);
  // There are joiners only if min_copies was lowered. They wait for early versions, which are gone.
  for (const DiskId disk : row_.recovering)
    upkeep_->copy_failed(disk, "inherited writes were ordered");
  for (Copy& copy : copies_) {
    copy.acked_to = {};
    copy.rewind();
    pump(copy);
  }
}

}  // namespace sp::serve
