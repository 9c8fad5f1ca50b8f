// Loan: the owner's side of a borrowed Buffer (buffer.h). The memory stays readable for as long as
// the Buffer lives. But the owner may take the content away, and leave anything in its place. So a
// borrower first reads, and then asks whether what it has read counts. Thread rule: the Buffer's.
#pragma once
#include <memory>

#include "platform/base/buffer.h"

namespace sp {

class Loan {
 public:
  virtual ~Loan() = default;
  // False: the memory may have shown something other than the owner's content.
  virtual bool is_intact() const = 0;
  // The present content, in memory of the caller. Empty: the owner has lost it.
  virtual Buffer copy() const = 0;
};

// A borrowed Buffer. Its last copy destroys `loan`.
Buffer lend(Bytes memory, std::unique_ptr<Loan> loan);

// As of the Loan of a borrowed Buffer. One that lend() has not created is always intact.
bool is_loan_intact(const Buffer& borrowed);
Buffer copy_of_loan(const Buffer& borrowed);

}  // namespace sp
