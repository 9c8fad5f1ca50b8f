// Direct writes at a copy: early content from clients, and its order from the primary.
#include "platform/base/probe.h"
#include "storage/serve/records.h"
#include "storage/serve/replica.h"
#include "storage/serve/trace.h"

namespace sp::serve {

namespace {

// Only the first failure of a list counts: the store refuses the orders after it.
void note_outcome(wire::PrepareReply& reply, Version version, const Status& status) {
  if (status.ok() || !reply.version.is_zero()) return;
  reply.version = version;
  reply.ok = status.error().code() == Code::not_found;
  reply.no_space = status.error().code() == Code::no_space;
  reply.text = status.error().message();
}

}  // namespace

void Replica::open_grant(const wire::OpenGrant& request) {
  if (is_current(request.epoch)) grants_.open(request);
}

void Replica::take_early(const wire::DirectWrite& request, const Buffer& data,
                         Callback<void(wire::DataStatus)> done) {
  const wire::WriteRequest& write = request.write;
  CopyGrants::Open* const grant = grants_.covering(request);
  const bool is_of_epoch = is_current(write.epoch) || SP_PLANTED_BUG(early_of_any_epoch);
  if (!is_of_epoch || grant == nullptr || !store_.takes_early(set_)) {
    SP_PROBE(serve_early_content_refused);
    return done(wire::DataStatus::not_ready);
  }
  if (request.early <= grant->newest) {
    SP_PROBE(serve_early_content_after_its_order);
    return done(wire::DataStatus::busy);
  }
  grant->newest = request.early;
  const wire::CopyRecord record{.set = set_,
                                .version = request.early,
                                .object = {grant->told.layer, write.object.index},
                                .first_block = write.first_block,
                                .block_count = write.block_count,
                                .attachment = write.attachment,
                                .operation = write.operation};
  trace(host_, "early on copy", record, disk_);
  auto* const call = early_calls_.take();
  *call = std::move(done);
  if (SP_PLANTED_BUG(early_answered_undurable))
    std::exchange(*call, [](wire::DataStatus) {})(wire::DataStatus::ok);
  ++working_;
  store_.prepare(to_store(record), write.crcs, data, 0, [this, call](const Status& status) {
    auto answer = std::move(*call);
    early_calls_.release(call);
    --working_;
    answer(status.ok() ? wire::DataStatus::ok : wire::DataStatus::not_ready);
    ended();
  });
}

void Replica::order(const wire::OrderList& request,
                    Callback<void(const wire::PrepareReply&)> done) {
  wire::PrepareReply reply{.ok = is_current(request.epoch), .set = set_, .epoch = promised_};
  if (!reply.ok) reply.text = refusal(request.epoch);
  if (!reply.ok || request.orders.empty()) return done(reply);
  note_decided(request.decided_to);
  const Version first = request.orders.front().version;
  PrepareCall* const call = begin_call(reply, first, std::move(done));
  call->orders_open = request.orders.size();
  for (const wire::Order& order : request.orders) {
    grants_.ordered(order.early);
    store_.order(set_, order.early, order.version,
                 [this, call, first, version = order.version](const Status& status) {
                   note_outcome(call->reply, version, status);
                   if (--call->orders_open == 0) end_call(call, first);
                 });
  }
}

}  // namespace sp::serve
