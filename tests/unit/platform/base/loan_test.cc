#include "platform/base/loan.h"

#include <doctest/doctest.h>

#include <array>

namespace sp {
namespace {

TEST_CASE("a borrowed buffer shows the owner's memory, and its last copy drops the loan") {
  std::array<std::byte, 9> memory{};
  auto loan = std::make_shared<char>();
  const std::weak_ptr<char> is_out = loan;
  Buffer first = Buffer::borrow(Bytes(memory).subspan(1), std::move(loan));
  Buffer second = first;
  CHECK(second.is_borrowed());
  CHECK_EQ(second.size(), 8);
  CHECK(is_loan_intact(second));
  const Buffer copy = copy_of_loan(second);
  CHECK_FALSE(copy.is_borrowed());
  memory[1] = std::byte{7};
  CHECK(second.bytes()[0] == std::byte{7});
  CHECK(copy.bytes()[0] == std::byte{0});
  first = {};
  CHECK_FALSE(is_out.expired());
  second = {};
  CHECK(is_out.expired());
  CHECK_FALSE(second.is_borrowed());
  CHECK_FALSE(Buffer::allocate(0).is_borrowed());
}

TEST_CASE("the lender says whether borrowed memory is intact, and creates its copies") {
  struct Withdrawn final : Loan {
    bool is_intact() const override { return false; }
    Buffer copy() const override { return Buffer::zeroed(3); }
  };
  const std::array<std::byte, 8> memory{};
  const Buffer lent = lend(memory, std::make_unique<Withdrawn>());
  CHECK_FALSE(is_loan_intact(lent));
  CHECK_EQ(copy_of_loan(lent).size(), 3);
}

}  // namespace
}  // namespace sp
