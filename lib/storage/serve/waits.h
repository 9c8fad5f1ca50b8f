// Wait: all reasons for which a request waits at a primary before it is ordered or answered.
// sp-status(8) explains their texts. Pure.
#pragma once
#include <cstdint>
#include <string>

namespace sp::serve {

enum class Wait : uint8_t {
  // Of the whole set.
  activation,
  leadership,
  min_copies,
  // Of any request.
  command,
  epoch_check,
  decision,
  state_copy,
  metadata,
  direct_write,
  // Of reads.
  second_copy,
  move,
  read_again,
  // Of writes.
  window,
  new_writer,
  cut,
  rest_of_block,
  space,
};

// It follows the words "waits for". `of_set`: what the whole set waits for, or empty.
std::string wait_text(Wait wait, const std::string& of_set);

}  // namespace sp::serve
