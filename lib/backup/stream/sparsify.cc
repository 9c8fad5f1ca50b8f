#include "backup/stream/sparsify.h"

#include <utility>

namespace sp::replicate {

Sparsifying::Sparsifying(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
                         Callback<void(Status)> done)
    : scan_(host, device, inventory, {}), fill_(host, device), done_(std::move(done)) {
  step();
}

// Only what has a place is handed out, so what is zeros has one.
void Sparsifying::step() {
  scan_.next([this](Result<std::optional<Range>> range) {
    if (!range.ok()) return end(std::move(range).error());
    if (!*range) return end({});
    const Range& found = **range;
    position_ = found.offset + found.size;
    if (found.is_data) return step();
    zeros_bytes_ += found.size;
    fill_.zero(found.offset, found.size);
    fill_.when_ready([this](Status ready) {
      if (!ready.ok()) return end(std::move(ready));
      step();
    });
  });
}

void Sparsifying::end(Status outcome) {
  outcome_ = std::move(outcome);
  fill_.when_done([this](Status done) {
    done_.call_once(outcome_.ok() ? std::move(done) : std::move(outcome_));
  });
}

}  // namespace sp::replicate
