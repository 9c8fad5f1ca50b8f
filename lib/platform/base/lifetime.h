// Lifetime: a member of an object that hands out callbacks which may run after it is destroyed.
// A callback that went through guard() does nothing then. The callback does not keep the object
// alive. Thread rule: one reactor.
#pragma once
#include <memory>
#include <utility>

namespace sp {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  template <class Function>
  auto guard(Function function) const {
    return [alive = std::weak_ptr<char>(alive_),
            function = std::move(function)](auto&&... arguments) mutable {
      if (!alive.expired()) function(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  // For a loop of calls, each of which may destroy the object.
  std::weak_ptr<char> watch() const { return alive_; }

 private:
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp
