// Window: how many requests a server has in service for each disk while several clients are active
// (serve/admission.h).
//
// Many make large batches, and keep drives busy that work on many at a time; but where the drives
// have no more to give, the requests of a client that asks little wait behind those of one that
// asks much. What is right depends on the drives and on what is asked. So half as many are tried
// for half of the time, and kept when clients were served better with that. What counts is the time
// that a request of each takes, added up, so those who get little count for more (minimum potential
// delay: Massoulie and Roberts, "Bandwidth sharing", 1999). Else the window doubles. Plain values.
#pragma once
#include <algorithm>
#include <cstdint>
#include <vector>

namespace sp::serve {

class Window {
 public:
  explicit Window(uint32_t first) : size_(first) {}
  uint32_t size() const { return trying_ ? smaller() : size_; }
  // What a client has had since the last decision.
  struct Served {
    uint32_t as_it_is = 0, tried = 0;
  };
  void count(Served& served, uint32_t cost) const {
    (trying_ ? served.tried : served.as_it_is) += cost;
  }
  bool turn_over();  // after equal times; true: decide() is next
  void decide(const std::vector<Served>& clients);

 private:
  uint32_t smaller() const { return std::max(size_ / 2, 1u); }

  uint32_t size_;
  uint32_t turns_ = 0;
  bool trying_ = false;
  double seen_ = 0;  // by how much it was better, since the last change
};

}  // namespace sp::serve
