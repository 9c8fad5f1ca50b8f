#include "platform/base/erasure.h"

#include <isa-l/erasure_code.h>

#include <algorithm>
#include <array>
#include <climits>
#include <vector>

#include "platform/base/assert.h"
#include "platform/base/wide_registers.h"

namespace sp::erasure {

namespace {

constexpr size_t table_bytes = 32;  // that ISA-L makes of one coefficient
constexpr size_t width_max = data_max + parity;

// All that one scheme can be asked, 25 KiB at most.
class Scheme {
 public:
  explicit Scheme(size_t k) : k_(k), tables_((parity + (k + parity) * (k + parity)) * row_bytes()) {
    gf_gen_rs_matrix(matrix_.data(), static_cast<int>(k + parity), static_cast<int>(k));
    ec_init_tables(static_cast<int>(k), parity, &matrix_[k * k], tables_.data());
    for (size_t wanted = 0; wanted < k + parity; ++wanted)
      for (size_t other = 0; other < k + parity; ++other)
        if (other != wanted) solve(wanted, other);
  }
  const uint8_t* encoding() const { return tables_.data(); }
  const uint8_t* without(size_t wanted, size_t other) const { return &tables_[at(wanted, other)]; }

 private:
  size_t row_bytes() const { return k_ * table_bytes; }
  size_t at(size_t wanted, size_t other) const {
    return (parity + wanted * (k_ + parity) + other) * row_bytes();
  }
  // The inverse of the rows that are left gives the data, and the wanted row is made of these.
  void solve(size_t wanted, size_t other) {
    std::array<uint8_t, size_t{data_max} * data_max> left{}, inverse{};
    for (size_t column = 0, row = 0; column < k_ + parity; ++column)
      if (column != wanted && column != other)
        std::copy_n(&matrix_[column * k_], k_, &left[row++ * k_]);
    const int singular = gf_invert_matrix(left.data(), inverse.data(), static_cast<int>(k_));
    SP_ASSERT(singular == 0);
    std::array<uint8_t, data_max> factors{};
    for (size_t i = 0; i < k_; ++i)
      for (size_t j = 0; j < k_; ++j)
        factors[i] ^= gf_mul(matrix_[wanted * k_ + j], inverse[j * k_ + i]);
    ec_init_tables(static_cast<int>(k_), 1, factors.data(), &tables_[at(wanted, other)]);
  }

  size_t k_;
  std::array<uint8_t, width_max * data_max> matrix_{};
  std::vector<uint8_t> tables_;
};

const Scheme& scheme_of(size_t k) {
  static const std::array<Scheme, 3> schemes{Scheme(2), Scheme(4), Scheme(8)};
  SP_ASSERT(k == 2 || k == 4 || k == 8);
  return schemes[k / 4];
}

// ISA-L knows no const.
uint8_t* raw(const void* memory) { return static_cast<uint8_t*>(const_cast<void*>(memory)); }

void multiply(const uint8_t* tables, std::span<const Bytes> pieces, size_t k,
              std::span<uint8_t*> results, size_t size_bytes) {
  std::array<uint8_t*, width_max> sources{};
  size_t count = 0;
  for (const Bytes piece : pieces) {
    if (piece.empty()) continue;
    SP_ASSERT_OP(piece.size(), ==, size_bytes);
    sources[count++] = raw(piece.data());
  }
  SP_ASSERT(count == k && size_bytes <= INT_MAX);
  ec_encode_data(static_cast<int>(size_bytes), static_cast<int>(k),
                 static_cast<int>(results.size()), raw(tables), sources.data(), results.data());
  leave_wide_registers();
}

}  // namespace

void encode(std::span<const Bytes> data, MutableBytes p, MutableBytes q) {
  SP_ASSERT_OP(p.size(), ==, q.size());
  std::array results{raw(p.data()), raw(q.data())};
  multiply(scheme_of(data.size()).encoding(), data, data.size(), results, p.size());
}

void compute(std::span<const Bytes> columns, uint32_t wanted, MutableBytes into) {
  const size_t k = columns.size() - parity;
  const Scheme& scheme = scheme_of(k);
  SP_ASSERT(wanted < columns.size() && columns[wanted].empty());
  size_t other = 0;
  while (other < columns.size() && (other == wanted || !columns[other].empty())) ++other;
  SP_ASSERT_OP(other, <, columns.size());
  std::array results{raw(into.data())};
  multiply(scheme.without(wanted, other), columns, k, results, into.size());
}

}  // namespace sp::erasure
