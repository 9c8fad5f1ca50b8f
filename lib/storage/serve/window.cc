#include "storage/serve/window.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "platform/base/limits.h"

namespace sp::serve {

bool Window::turn_over() {
  constexpr uint32_t turns = 8;
  turns_ = (turns_ + 1) % turns;
  // 0 1 1 0 1 0 0 1 (Thue and Morse): what comes and goes in step with the turns hits both alike.
  trying_ = std::popcount(turns_) % 2 == 1;
  return turns_ == 0;
}

void Window::decide(const std::vector<Served>& clients) {
  if (clients.empty()) return;
  double mean = 0;
  for (const Served& client : clients) mean += client.as_it_is + client.tried;
  mean /= static_cast<double>(clients.size());
  double gain = 0, weights = 0;
  for (const Served& client : clients) {
    constexpr double few = 32, most = 0.3;  // few requests say little, as do starts and ends
    const double times = std::log((client.tried + few) / (client.as_it_is + few));
    const double weight = 1 / (client.as_it_is + client.tried + mean / 16);
    gain += weight * std::clamp(times, -most, most);
    weights += weight;
  }
  seen_ += gain / weights;
  constexpr double enough = 0.1;  // a single round is mostly chance
  if (std::abs(seen_) < enough) return;
  size_ = seen_ > 0 ? smaller() : std::min(limits::requests_in_service_max, size_ * 2);
  seen_ = 0;
}

}  // namespace sp::serve
