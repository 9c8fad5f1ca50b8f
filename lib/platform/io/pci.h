// Pci: one process's handle on a PCI function that several processes drive together: its
// registers, its view of memory, its interrupts, and some shared memory with locks.
//
// The function keeps running, and what is mapped stays mapped, as long as any handle exists; the
// death of the process that mapped it changes nothing. Implementations: vfio (nvme/pci_linux.h)
// and the model (nvme/sim_machine.h). Callbacks run on the reactor, never inside a call, and may
// destroy the handle. Thread rule: the reactor's thread.
#pragma once
#include <cstdint>
#include <memory>

#include "platform/base/bytes.h"
#include "platform/base/callback.h"
#include "platform/base/result.h"

namespace sp::io {

class Pci {
 public:
  // What each register of a function reads as once it was pulled out.
  static constexpr uint32_t absent = UINT32_MAX;

  virtual ~Pci() = default;

  // Vendor in the upper half and device in the lower one, or `absent`.
  virtual uint32_t id() const = 0;

  // Registers of BAR 0. The function sees all earlier stores to memory before a write.
  virtual uint32_t read(uint32_t offset) = 0;
  virtual void write(uint32_t offset, uint32_t value) = 0;

  // The function reaches this memory at this I/O address. All in whole pages of 4096 bytes.
  virtual Status map(MutableBytes memory, uint64_t address) = 0;
  // Maps new memory of undefined content. The caller may use it as long as the handle exists.
  virtual Result<MutableBytes> allocate(size_t size_bytes, uint64_t address) = 0;
  // Ends all mappings in the range, whoever made them. Afterwards the function cannot touch them.
  virtual Status unmap(uint64_t address, uint64_t size_bytes) = 0;

  virtual uint32_t vector_count() const = 0;
  // Takes the vector from whoever had it. A handle has at most one.
  virtual Status on_interrupt(uint32_t vector, Callback<void()> raised) = 0;
  // The kernel wants the function back, and waits until all handles are gone.
  virtual Status on_recall(Callback<void()> recalled) = 0;

  // The same memory for all handles; it outlives them. A lent handle may only read it.
  virtual MutableBytes shared() = 0;
  // A handle for another process. It holds this lock until it is destroyed or its process dies.
  virtual Result<std::shared_ptr<Pci>> lend(uint32_t lock) = 0;
  virtual bool is_locked(uint32_t lock) = 0;

  // Blocks for about a millisecond while the function goes on. False where it cannot: a model.
  virtual bool pause() = 0;
};

}  // namespace sp::io
