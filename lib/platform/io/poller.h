// Poller: a device queue that the reactor looks at itself, without an interrupt or a system call.
//
// In every turn the reactor reaps each Poller. It rings each one before it enters the kernel, so a
// batch of commands is rung once, and before the sends of that turn leave. With nothing to do and
// commands open, it polls until `spin` has passed since its last event. Then it sleeps and looks
// again after 50 us, 100 us and so on, up to 1 ms. With no command open it does not wake for a
// Poller. Real host only. Thread rule: the reactor's thread.
#pragma once
#include <memory>

#include "platform/io/clock.h"

namespace sp::io {

class Poller {
 public:
  // Whether reap() would find something. It is asked in a tight loop, and calls nobody.
  virtual bool has_completions() const = 0;
  // Takes the completions that are there, and runs their callbacks. Called only after
  // has_completions() said yes. It may end its own or another Polling.
  virtual void reap() = 0;
  // Tells the device of the commands that were queued since the last call. Mostly there are none.
  // It calls nobody.
  virtual void ring() = 0;
  // Whether a command is under way that no interrupt will announce.
  virtual bool has_open_commands() const = 0;
  // The reactor has nothing to do. Whatever its `spin`, it polls until the time that this returns.
  virtual int64_t expects_until_ns() { return 0; }
  // The reactor stops polling, and sleeps unless this posts work. It may end its own Polling, as
  // ring() may.
  virtual void before_sleep() {}

 protected:
  ~Poller() = default;
};

// The reactor serves a Poller while this lives. It must not outlive the reactor.
class Polling {
 public:
  virtual ~Polling() = default;
};

class PollingReactor {
 public:
  [[nodiscard]] virtual std::unique_ptr<Polling> poll(Poller& poller) = 0;
  // How long the reactor polls after its last event, or spin_automatic, which is negative. Commands
  // should use interrupts unless it is above 0.
  virtual Duration spin() const = 0;

 protected:
  ~PollingReactor() = default;
};

}  // namespace sp::io
