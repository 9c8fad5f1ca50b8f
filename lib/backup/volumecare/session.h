// Session: how one command of a person changes the cluster, in sp-vcctl or in the management
// service. The client and the Session outlive the tasks. Thread rule: that of the client.
#pragma once
#include <functional>

#include "backup/volumecare/look.h"

namespace sp::keeper {

struct Session {
  api::AsyncClient& client;
  std::function<Task<Status>()> keep_lock;  // runs before each change
  std::function<void(const std::string&)> warn;

  Task<Status> send(api::EncodedCall change);
  template <class Request>
  Task<Status> change(Request request) {
    return send(api::encode_call(std::move(request)));
  }
  // A point outside of the slots, with `more` tags. The view outlives the task.
  Task<Result<care::Take>> take_now(const View* view, const care::Entity* entity, care::Tags more,
                                    int64_t delete_after_s);
};

}  // namespace sp::keeper
