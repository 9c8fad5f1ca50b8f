// UnhurriedSender: a Socket that can report the end of a send together with the next event of its
// reactor. A request or a reply then costs one system call and one turn, instead of two.
// The bytes leave at once in any case.
#pragma once

namespace sp::io {

class UnhurriedSender {
 public:
  // Nobody waits for the end of the open send, so its callback may run some milliseconds late.
  virtual void allow_late_end() = 0;
  // Somebody waits for it after all.
  virtual void hurry() = 0;

 protected:
  ~UnhurriedSender() = default;
};

}  // namespace sp::io
