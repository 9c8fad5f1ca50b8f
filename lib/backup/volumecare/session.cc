#include "backup/volumecare/session.h"

#include "backup/volumecare/requests.h"
#include "backup/volumecare/times.h"

namespace sp::keeper {

Task<Status> Session::send(api::EncodedCall change) {
  SP_AWAIT_CHECK(keep_lock());
  SP_AWAIT_CHECK(client.send(std::move(change)));
  co_return {};
}

// Two within a second may choose one name.
Task<Result<care::Take>> Session::take_now(const View* view, const care::Entity* entity,
                                           care::Tags more, int64_t delete_after_s) {
  constexpr size_t tries_max = 20;
  const int64_t now_s = view->now.host_s;
  for (size_t n = 1;; ++n) {
    const std::string label = care::second_label(now_s) + (n == 1 ? "" : "-" + std::to_string(n));
    care::Take take = care::take_of(view->estate, *entity, label, now_s);
    SP_AWAIT_VALUE(const Status taken, change(take_point(take, more, delete_after_s)));
    if (taken.ok()) co_return take;
    if (taken.error().code() != Code::exists || n == tries_max) co_return taken.error();
  }
}

}  // namespace sp::keeper
