// What several tests of the API look at.
#pragma once
#include <doctest/doctest.h>

#include <string_view>

#include "fake_member.h"
#include "mgmt/planning/api_names.h"

namespace sp::mgmt::test {

inline bool mentions(const Response& response, std::string_view part) {
  return response.body.find(part) != std::string::npos;
}

// The newest command that was proposed, which is one of this kind.
template <class T>
const T& last_command(const Bench& bench) {
  REQUIRE_FALSE(bench.member.commands.empty());
  const T* command = bench.member.commands.back().template get_if<T>();
  REQUIRE(command != nullptr);
  return *command;
}

}  // namespace sp::mgmt::test
