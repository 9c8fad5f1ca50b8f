// What the tasks of actors wait for: the time of the world, and calls of the control API.
// Cancelling a task does not stop its call. Thread rule: the world's.
#pragma once
#include "api/call.h"
#include "platform/io/waits.h"
#include "sim/cluster/cluster.h"

namespace sp::sim {

Management::Call call_of(const api::EncodedCall& call);
template <class Request>
Management::Call call_of(Request request) {
  return call_of(encode_call(std::move(request)));  // unqualified: a call may overload it
}
// The typed answer of a call that has succeeded.
template <class Request>
api::AnswerOf<Request> data_of(const Management::Answer& answer) {
  return api::decode<api::AnswerOf<Request>>(answer.data).value();
}

Task<Management::Answer> call_api(Cluster& cluster, Management::Call call);  // as administrate()
Task<> world_delay(Cluster& cluster, io::Duration length);

}  // namespace sp::sim
