// The types of the callbacks through which this module reports an outcome. Thread rule: one
// reactor.
#pragma once
#include <functional>

#include "platform/base/result.h"

namespace sp::sites {

using Done = std::function<void(const Status&)>;
template <class T>
using Gives = std::function<void(Result<T>)>;

template <class T>
Status status_of(const Result<T>& result) {
  return result.ok() ? Status() : Status(result.error());
}

}  // namespace sp::sites
