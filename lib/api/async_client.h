// AsyncClient: the control API for tasks. A command has one over api::Client, and the simulator has
// one that loses requests. Thread rule: one thread. On a reactor, no task is done inside the call
// that starts it. A client that blocks returns tasks that are done.
#pragma once
#include "api/call.h"
#include "platform/base/task.h"

namespace sp::api {

class AsyncClient {
 public:
  virtual ~AsyncClient() = default;
  // The "data" of the answer. Code::timed_out: a change may have been made.
  virtual Task<Result<Value>> send(EncodedCall call) = 0;

  template <class Request>
  Task<Result<AnswerOf<Request>>> call(Request request) {
    return decoded<AnswerOf<Request>>(&Request::call, send(encode_call(std::move(request))));
  }

 private:
  template <class Answer>
  static Task<Result<Answer>> decoded(const CallInfo* call, Task<Result<Value>> data) {
    co_await data;
    co_return decode_answer<Answer>(*call, data.take());
  }
};

}  // namespace sp::api
