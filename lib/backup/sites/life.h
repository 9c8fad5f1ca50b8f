// Life: a member of what hands out completions that may come after it is gone. Those that went
// through guard() do nothing then. Thread rule: one reactor.
#pragma once
#include <functional>
#include <memory>
#include <utility>

#include "platform/base/result.h"

namespace sp::sites {

using Done = std::function<void(const Status&)>;
template <class T>
using Gives = std::function<void(Result<T>)>;

class Life {
 public:
  Life() = default;
  Life(const Life&) = delete;
  Life& operator=(const Life&) = delete;

  template <class Function>
  auto guard(Function function) const {
    return [alive = std::weak_ptr<char>(alive_),
            function = std::move(function)](auto&&... arguments) mutable {
      if (!alive.expired()) function(std::forward<decltype(arguments)>(arguments)...);
    };
  }

 private:
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

template <class T>
Status status_of(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

}  // namespace sp::sites
